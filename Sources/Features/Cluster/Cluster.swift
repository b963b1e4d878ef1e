// Cluster: cluster mode: the bus, nodes.conf and the routing table.
// A feature: it has one state per core, and answers with actions (see Hooks).
