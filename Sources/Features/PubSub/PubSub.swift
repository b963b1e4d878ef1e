// PubSub: who listens to which channels and patterns, and what a message looks like on the wire. Each core keeps the
// subscriptions of its own connections; carrying messages between cores and nodes is Node's business.
