/// What the owner of a shard has to know of the node's role and of pauses. It is computed for each call, and never stored.
struct NodeMode {
    let isReplica: Bool
    let isImporting: Bool
    /// CLIENT PAUSE or a failover holds the clients.
    let isPaused: Bool
    let isPausedForFailover: Bool
    /// `maxmemory`, also on a replica that ignores it.
    let configuredMaxMemory: Int

    var keepsAllKeys: Bool { isPaused || isImporting }
}
