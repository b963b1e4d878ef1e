// Coordination: how a core gets work done on others. docs/internals/architecture.md follows a request through each way.
//
//   A wave carries a turn's requests to the owners of their keys, one batch each, and brings back the replies (`Wave`, `HopBatch`).
//   A step locks keys on several shards in one order, runs phases at one time, and releases them (`Step`, `Stage`).
//   A loan brings whole shards to one core, which runs scripts and pipelines on them (`ExclusiveState`, `ShardLoan`).
//   A control call runs a closure on other cores, beside the data path (`Message.control`).
//
// It names no type of the rest of Node, which delivers the messages, runs the commands and writes the replies; the tidy test checks
// that. It is a folder and not a module so that the optimiser sees both sides of a hop.
//
//   Order/         which way a connection's next request takes (`Pipeline`); start here
//   Mail/          messages between cores, and the fence that gives them one order
//   Hops/          batches of requests
//   Waves/         how the replies to divided requests are put together
//   Blocks/        the records of a wave's writes, which enter the journal together
//   Steps/         a step, its work, its parts and its stage
//   Locks/         who may touch a shard's keys
//   Lending/       shards that move to one core
//   Time/          the one time of a request on several cores
//   Transactions/  what MULTI has queued and WATCH watches
//   Blocking/      clients that wait for keys on other cores
