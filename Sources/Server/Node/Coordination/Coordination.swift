// Coordination: the three ways in which a core gets work done on another. docs/internals/architecture.md follows a request through each.
//
//   A wave carries a turn's requests to the owners of their keys, one batch each, and brings back the replies (`Wave`, `HopBatch`).
//   A step locks keys on several shards in one order, runs phases at one time, and releases them (`Step`, `Stage`).
//   A control call runs a closure on other cores, beside the data path (`Message.control`).
//
// It names no type of the rest of Node, which delivers the messages, runs the commands and writes the replies; the tidy test checks
// that. It is a folder and not a module so that the optimiser sees both sides of a hop.
//
//   Mail/          messages between cores, and the fence that gives them one order
//   Hops/          batches of requests
//   Steps/         a step, its work, its parts and its stage
//   Waves/         how the replies to divided requests are put together, and the wave that takes locks
//   Order/         which requests of a connection depend on those that it has in flight
//   Locks/         who may touch a shard's keys
//   Transactions/  what MULTI has queued and WATCH watches
//   Lending/       shards that move to one core while it runs scripts
//   Blocking/      clients that wait for keys on other cores
