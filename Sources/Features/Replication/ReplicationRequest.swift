import Hooks
import Keyspace
import Links
import ReplicationProtocol

/// What replication asks of Node.
package enum ReplicationRequest {
    // MARK: The core

    /// The next turn has work, so the core must not sleep.
    case runAgain
    /// `ReplicationState.conditions(at:)` or `keepsExpiredKeys` may have changed.
    case refreshConditions
    /// The role has changed, and with it `ReplicationState.maxMemory`.
    case reapplySettings
    /// Whether this core's writes go to the journal for replicas. Asked in an all-shard step only.
    case setJournaling(Bool)
    case setFailoverPause(Bool)
    case publishKeyCount
    /// The value that CONFIG GET and CONFIG REWRITE show for `replicaof`.
    case recordPrimary(String)
    case count(Event)

    // MARK: Clients

    /// Ends a PSYNC without a reply, makes its connection a replica's, and calls `openFeed` unless it is closing.
    case adoptReplica(SyncRequest)
    case closeAfterSending(ClientID)
    /// Sends the replies that waited for `sync-replicas`.
    case releaseReplies(ClientID, unblocks: Bool)

    // MARK: The applier

    /// Opens the applier under the socket ID of a link. One with `isFurther` does not count as a client.
    case openApplier(ClientID, descriptor: Int32, database: DatabaseIndex, isFurther: Bool)
    case closeApplier(ClientID)
    /// Executes these ranges of the link's input as a pipeline.
    case applyCommands([Range<Int>], of: Link, on: ClientID)
    /// Executes this core's records of a phase.
    case applyPhase(ApplyPhase, on: ClientID)
    /// Orders the mail of this turn before everything that clients see of it.
    case fence

    // MARK: Persistence

    /// Begins a snapshot for replicas. Persistence calls `startFeeds` at its point, and `snapshotEnded` at its end.
    case saveSnapshot(SyncTarget)
    case cancelSnapshot(reason: String)
    /// Announces the load of the primary's snapshot. No other snapshot begins until `endLoad`.
    case registerLoad(IncomingSnapshot)
    /// Empties this core's shard and loads its part of that snapshot. Persistence calls `snapshotLoaded` at the end.
    case beginLoad
    case endLoad

    // MARK: Scripting

    /// Calls `sendFunctions` with the function libraries.
    case collectFunctions(for: SyncRequest)

    // MARK: Cluster

    /// Calls `connect(toNode:)` if the cluster has confirmed which node the primary is.
    case confirmPrimary
    /// A Valkey primary that stops has named its successor. All of its stream before that has been applied.
    case handOver(to: String, offset: Int64)
    /// The link to the primary is up.
    case linkEstablished
    /// The promotion that `becomePrimary(change:)` asked for is complete.
    case promoted(change: Int)
    /// The pause that `pauseWritesForCluster` asked for holds, and the stream ends at this offset.
    case writesPaused(offset: Int64)
    /// The answer to `lookForKeys`.
    case keysFound(hasKeys: Bool)

    /// Something that the statistics count.
    package enum Event {
        case promotion
        case primaryCommandFailure
        case outputLimitDisconnection
    }
}
