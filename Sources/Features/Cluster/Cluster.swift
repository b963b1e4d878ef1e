// Cluster: cluster mode around the pure machine of ClusterProtocol, and the view of one node as a cluster of its cores.
//
//   ClusterState      one core's part, and all that Node calls
//   ClusterContext    what the cores share; opens nodes.conf at the start
//   Routes            the immutable routing table that core 0 publishes and every core follows without a lock
//   Bus/              on core 0: the machine with its links, nodes.conf, and the deletion of lost slots
//   ClusterQuery      CLUSTER in cluster mode
//   SlotKeyJobs       scans of the shard for the keys of certain slots
//   ClusterView       CLUSTER with `core-ports` outside cluster mode
//
// The slot check of each request is Node's. Role changes and the sending of keys are requests to other features.
