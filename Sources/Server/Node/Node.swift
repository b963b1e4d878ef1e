// Node: the assembly. One `Core` per thread joins a ring (Reactor), a shard (Keyspace), the connections that
// were accepted on that core and the machines that connect it to the other cores. Everything in this module
// lives on exactly one core, but for the few types whose first sentence says that they are shared.
//
//   Core/         the loop: one turn is wait, receive, execute, mail, flush, background
//   Connections/  what a core remembers of one client, and the order of its replies
//   Links/        connections to other servers
//   Dispatch/     from a parsed request to the code that answers it
//   Hops/         requests that another core owns: batches, inboxes, replies that come back
//   Ordering/     commands that touch several shards and must look like one: numbers, locks, two steps
//   Transactions/ MULTI and EXEC: takes all keys that way, then has the commands executed
//   Gathering/    reads that several shards answer in part, and their one reply
//   Control/      what asks all cores at once (INFO, CONFIG SET, CLIENT LIST, ...)
//   Clients/      HELLO, CLIENT, MONITOR, pauses, passwords
//   Persistence/  snapshots: SAVE, BGSAVE, loading
//   Replication/  the role, the link to a primary, feeds to replicas, WAIT and FAILOVER
//   PubSub/       subscriptions, and messages between cores
//   Eviction/     what a core does when memory is short
//   Compaction/   and when it is wasted
//   Cluster/      cluster mode's wiring and routing; one node's cores as a cluster (core-ports)
//   Server/       INFO, CONFIG, DEBUG, SLOWLOG, LATENCY, MEMORY, SHUTDOWN
//   Statistics/   counting commands and errors for them
//   Facade/       what NodeProgram and perf/many-cores see of a node
//
// In names `log` is the append-only file. What the operator is to read is reported, through a `logger`.
