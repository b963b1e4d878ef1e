// CommandSpecs: the one table that describes every command, and what can be told from a request without any data.
//
// It knows no shard, so whoever only checks, routes or describes commands compiles without `Keyspace` and `Commands`.
//
// Reading order:
//   Table/           CommandSpec, declared once per command in Table/Families/, found by name (CommandTable+Find),
//                    read per operation from a flat array (CommandTable+Profile)
//   CommandError     why a command refuses
//   Requests/        the arguments of commands that access control or the proxy must understand too
//   Introspection/   what COMMAND answers, and HELP for every container
