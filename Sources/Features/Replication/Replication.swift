// Replication: primaries and replicas: roles, syncs, the stream of writes, WAIT and FAILOVER.
// A feature: it has one state per core, and answers with actions (see Hooks).
