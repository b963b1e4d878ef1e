// Replication: primaries and replicas. A feature: it has one `ReplicationState` per core, one `SharedReplication` per node, and
// answers with actions (see Hooks). The wire formats are in ReplicationProtocol.
//
//   Role/      primary or replica, FAILOVER, and the replication ID and offset across restarts
//   Primary/   which sync a replica gets, and the bytes for its connections: a snapshot, then the journal
//   Replica/   the link to the primary: bytes go in; batches to apply and acknowledgements come out
//   Clients/   the commands, WAIT and `sync-replicas`
//
// Node owns the connections. It sends what `fill` has put into a replica's buffer, and it executes the primary's commands on
// an internal connection, the applier.
