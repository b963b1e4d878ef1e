// Node: the request path. One `Core` per thread joins a ring (Reactor), a shard (Keyspace), the connections that were accepted on that
// core and its mail. Everything here lives on exactly one core, except the few types whose first sentence says that they are shared.
//
//   Loop/         `Core`, with the ring: one turn is wait, receive, execute, mail, background, flush
//   CoreState/    the coordinator, which has a `ShardOwner`, `Clients` and a `CoreBase` as fields
//     Connections/  opening, blocking, answering and closing a connection
//     Limits/       output limits and `maxmemory-clients`
//     Dispatch/     from a parsed request to the code that answers it: admission, permissions, routing
//     Hops/         a core's mail, control calls, and requests that are set aside
//     Waves/        dividing a turn's requests among the cores, running a batch, and putting replies together
//     Steps/        beginning a step, following its `Stage`, and running its phases on this shard
//     Exclusive/    the step in which one core runs scripts on all shards
//     Transactions/ MULTI, EXEC and WATCH
//     Blocking/     clients that wait for keys
//     Scripting/    the script runner
//     Journaling/   a step's block in the journal, replaying, and replies that wait for the AOF
//     Memcached/    Memcached sessions
//     Statistics/   counting commands and errors
//     Features/     what requests and the loop ask of each module of Sources/Features
//   ShardOwner/   the shard with its expiry, eviction, locks and journal blocks; knows no connection
//   Clients/      connections with their buffers, replies and permissions; knows no shard
//   CoreBase/     settings, time, mail and counters; knows neither
//   Coordination/ the types with which cores work together: mail, hops, steps, locks
//   Facade/       what NodeProgram and the measurements may call
