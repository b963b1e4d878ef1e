import Hooks

/// What the other features contribute to a report: their lines of INFO, and the numbers that Admin also uses elsewhere.
package struct FeatureInfo: Sendable {
    /// A replica's link to its primary.
    package enum PrimaryLink: Sendable { case up, syncing, down }

    /// In the section `memory`.
    package var scripts = InfoLines()
    package var scriptCacheBytes = 0
    package var evictedScripts = 0
    package var functionBytes = 0

    /// The section `persistence`, after `loading` and `async_loading`.
    package var persistence = InfoLines()
    /// AOF bytes that the kernel has not taken.
    package var aofBufferBytes = 0
    /// Nil while the AOF is off.
    package var aofCommitMethod: String?
    /// What the node has waited long for its disk to do.
    package var diskStalls: [(task: String, seconds: Int, holdsWrites: Bool)] = []
    package var cannotSaveNodesFile = false

    /// The section `replication`.
    package var replication = InfoLines()
    /// Nil on a primary.
    package var primaryLink: PrimaryLink?
    /// The memory of the journal and the spools, for the backlog and the replicas.
    package var replicationBytes = 0
    package var replicationTraffic = (input: 0, output: 0)
    package var replicationBytesPerSecond = (input: 0.0, output: 0.0)
    package var syncCounts = (full: 0, partialAccepted: 0, partialRefused: 0)

    /// In the section `stats`.
    package var tracking = InfoLines()
    /// In the section `coronet`.
    package var caching = InfoLines()
    package var trackingClients = 0

    /// The section `compression`.
    package var compression = InfoLines()
    /// The section `keygroups`; empty without key groups and the hit-ratio curve. It may be long, so it is made only if it is shown.
    package var keyGroups: @Sendable () -> InfoLines = { InfoLines() }
    /// Of the key groups that can evict nothing, the one that is nearest to its `max`.
    package var fullestKeyGroup: @Sendable () -> (name: String, bytes: Int, maxBytes: Int)? = { nil }

    package var subscribedNames = (channels: 0, patterns: 0, shardChannels: 0)
    package var clusterLinks = (count: 0, bytes: 0)
    /// The section `regions`; empty outside a region.
    package var regions = InfoLines()

    package init() {}
}
