// Hooks: what the request path (Node) and the features have in common.
//
// A feature is a module with one state value per core. It never sees a core, a connection or another feature. Node calls it with what
// it needs (the shard, the links, the journal, the time), and it answers with return values and with `Actions`, which Node carries out.
// Where a feature needs them, its methods have these names:
//
//   isInUse               whether the loop has to call `run` and `deadline` at all
//   run(at:)              a bounded slice of background work, once a turn
//   deadline(at:)         when `run` is due without any event; `.past` for now, nil for never
//   beforeFlush           at the end of a turn, before anything leaves the core
//   receive(_:)           a message from the same feature on another core, or on this one
//   clientClosed(_:)      a client has gone
//   apply(_:)             its settings have changed
//   report()              plain values for INFO and the metrics
