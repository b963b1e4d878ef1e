import CacheTables
import ClusterProtocol
import Hooks
import Reactor
import ReplicationProtocol

package typealias ClusterActions = Actions<ClusterMessage, ClusterRequest>

/// What the cores of a cluster node tell each other.
package enum ClusterMessage: Sendable {
    // To any core.
    case routesChanged
    case findOccupiedSlots
    /// For a command that depends on the keys of a slot, or on all for nil.
    case lookForKeys(command: UInt64, slot: Int?)
    case countKeys(slot: Int, PendingClusterReply)
    case listKeys(slot: Int, limit: Int, PendingClusterReply)
    case preparePurge(roleChange: Int)
    case purge(SlotSet, roleChange: Int)
    case cancelPurge
    case raiseVersions

    /// To core 0.
    case bus(BusEvent)
    case invalidateTags(TagInvalidation, PendingClusterReply, ownHost: String)
}

/// What the bus on core 0 hears from cores, the disk thread and other features.
package enum BusEvent: Sendable {
    case occupiedSlots(SlotSet)
    case command(ClusterCommand, PendingClusterReply)
    case foundKeys(command: UInt64, Bool)
    case purgePrepared(roleChange: Int)
    case purged(roleChange: Int)
    case saved(version: Int, DiskError?)
    case importClosed(client: UInt64)
    /// SHUTDOWN FAILOVER. Answered with `ClusterRequest.departed`.
    case depart

    // The answers to requests. None of these adds an action: the next `runBus` draws the conclusions.
    case promoted(roleChange: Int)
    /// The primary's stream, which ends at this offset, names the node that is to take over.
    case handOver(to: String, offset: Int64)
    case writesPaused(offset: Int64)
    case writesSettled(job: String)
    case copy(DataCopy)
    case targetReplied(String)
    case exportFailed(String)
    /// `noteSent` has moved the export to its next stage.
    case exportAdvanced
}

/// What Cluster asks of Node.
package enum ClusterRequest: Equatable {
    /// Take up the routes that were published last.
    case refreshRoutes
    case answer(PendingClusterReply, [UInt8])
    /// Whether replicas are refused a sync. Once they are not, the replication history is final.
    case refuseSync(Bool)
    case follow(host: String, port: UInt16)
    /// Answered with `.promoted`.
    case becomePrimary(roleChange: Int)
    /// Answered with `.writesPaused`.
    case pauseWrites(millis: Int64)
    case resumeWrites
    /// This node has handed over its slots before a stop, or cannot.
    case departed
    /// Answered with `.copy`: what this replica holds, for its restarted primary.
    case describeCopy
    /// Answered with `.writesSettled`, once all cores have the latest routes and every request admitted before has been executed.
    case settleWrites(job: String)
    /// For the connection to the target of a slot migration.
    case export(MigrationAction)
    /// Another member has published a message.
    case deliver(channel: [UInt8], payload: [UInt8], isSharded: Bool)
    /// The bus has taken a core's batch of PUBLISH commands.
    case acknowledgeMessages(batch: UInt64, origin: CoreID)
}

/// What the machine needs to know of the node before each event.
package struct ClusterInputs {
    package static var beyondAllOffsets: Int64 { ClusterMachine.beyondAllOffsets }

    package var moment: Moment
    /// The data has been loaded.
    package var isServing = false
    package var isStopping = false
    /// Set while it is stopping and its files have all of its writes: the offset at which the last one ends.
    package var savedOffset: Int64?
    /// The AOF refuses writes, or makes them wait for a stalled disk.
    package var cannotLog = false
    package var flushCount = 0
    /// Read only while `ClusterState.servesWithoutData` holds.
    package var hasKeys = false
    package var replicationOffset: Int64 = 0
    package var isPrimaryLinkUp = false
    /// Nil on a replica that holds no complete copy.
    package var millisSinceContact: Int64?
    /// See `ReplicationStatus.millisSinceStream`.
    package var millisSinceStream: Int64?
    /// The position of a complete copy that has yet to catch up.
    package var laggingCopy: HistoryPosition?
    /// The data is still what was loaded at the start.
    package var holdsLoadedData = true
    /// The replication position that the loaded files gave.
    package var loadedPosition: HistoryPosition?

    package init(at moment: Moment) { self.moment = moment }
}
