// Redis Cluster's protocol, without sockets, files or a clock. The machine lives on one core; the others route requests by an
// immutable `RoutingTable` that it produces.
//
//   Formats/    bus frames, nodes.conf, and the values they carry
//   Machine/    membership, failure detection, elections and slot ownership: events in, actions out
//   Commands/   the CLUSTER subcommands
