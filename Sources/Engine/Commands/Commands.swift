// Commands: what a data command does to one shard. Whoever imports it gets the table of `CommandSpecs` too.
//
// DUMP and RESTORE speak the format of a snapshot, and what a command has changed is written as the append-only file has it:
// so Durability is below this module, and knows no command.
//
// Executed on the core that owns the shard; nothing here reads a clock, the network or randomness. The same
// code serves clients and log replay: (call, shard) -> reply bytes.
//
// Reading order:
//   Call        one command on its way to a shard; Executor switches on its id
//   Bodies/     the functions of the commands that Executor does not call directly
//   Strings/ Bitmaps/ Keys/ Versions/   one family per folder, each command three sentences
//   Effects/    what has become of the shard, as requests to repeat: the log's and the replicas' stream
//   MultiKey/   commands whose data flows between keys, as gather, combine, apply

@_exported import CommandSpecs
