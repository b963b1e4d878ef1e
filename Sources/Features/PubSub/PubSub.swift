// PubSub: channels, patterns and keyspace notifications.
//
//   CorePubSub               one core's subscribers, the commands, and the messages on their way to other cores
//   Subscriptions            who listens to what on one core
//   SubscriptionDirectory    which cores have subscribers; shared
//   NameHash                 the key of both indexes: a channel, or the literal prefix of a pattern
//   Publication              one message, shared by all cores, and its form on the wire
//   KeyNotifications         keyspace events as messages
//
// A message is framed once per core and pattern. Node appends that frame to each subscriber's output, and passes messages on to
// replicas and the cluster bus.
