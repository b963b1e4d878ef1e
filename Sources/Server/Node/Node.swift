// Node: the request path. One `Core` per thread joins a ring (Reactor), a shard (Keyspace), the connections that were accepted on that
// core and its mail. Everything here lives on exactly one core, except the few types whose first sentence says that they are shared.
//
//   Core/         the loop: one turn is wait, receive, execute, mail, background, flush
//   Connections/  what a core remembers of one client, and the order of its replies
//   Clients/      HELLO, CLIENT and pauses
//   Limits/       output limits and `maxmemory-clients`
//   Dispatch/     from a parsed request to the code that answers it: admission, permissions, routing
//   Coordination/ the types with which cores work together: mail, hops, steps, locks
//   Hops/         a core's mail, control calls, and requests that are set aside
//   Waves/        dividing a turn's requests among the cores, running a batch, and putting replies together
//   Steps/        beginning a step, following its `Stage`, and running its phases on this shard
//   Exclusive/    the step in which one core runs scripts on all shards
//   Transactions/ MULTI, EXEC and WATCH
//   Blocking/     clients that wait for keys
//   Scripting/    the script runner
//   Journaling/   from a core's writes to the journal, and replies that wait for the AOF
//   Memcached/    Memcached sessions
//   Statistics/   counting commands and errors
//   Features/     one adapter for each module of Sources/Features
//   Facade/       what NodeProgram and the measurements may call
