// Users, their permissions and the ACL log.
// Pure values: a node publishes them to its cores.
