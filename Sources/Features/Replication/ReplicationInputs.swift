import Configuration
import Hooks
import Keyspace
import Reactor

/// The settings that replication reads.
package struct ReplicationTuning: Sendable {
    var replication: ReplicationSettings
    var databases: Int
    var usesTLS: Bool
    /// `pipeline-order strict`
    var hasStrictOrder: Bool
    /// `client-output-buffer-limit replica`
    var outputLimit: BufferLimits.Limit
    var maxMemory: Int

    package init(
        _ replication: ReplicationSettings = ReplicationSettings(), databases: Int = 16,
        usesTLS: Bool = false,
        hasStrictOrder: Bool = false, outputLimit: BufferLimits.Limit? = nil, maxMemory: Int = 0
    ) {
        (self.replication, self.databases, self.usesTLS) = (replication, databases, usesTLS)
        (self.hasStrictOrder, self.maxMemory) = (hasStrictOrder, maxMemory)
        self.outputLimit = outputLimit ?? BufferLimits.Limit(hardBytes: 0, softBytes: 0, softSeconds: 0)
    }
}

/// The facts about its core on which replication's decisions depend. Node sets them before each call.
package struct ReplicationInputs: Sendable {
    /// Whether client writes wait.
    package enum Pause: Sendable {
        case none
        /// For CLIENT PAUSE, a failover or a slow disk.
        case temporary
        /// The node is saving its last snapshot, so its offset must not move.
        case final
    }

    package var moment: Moment
    package var conditions: Conditions
    package var pause: Pause
    package var isStopping: Bool
    /// The primary's writes wait until compression has made room.
    package var awaitsRoom = false
    /// No snapshot is being saved or loaded. Needed only while `ReplicationState.awaitsSnapshots`, like `usedBytes`.
    package var isPersistenceIdle = false
    /// The memory of all shards.
    package var usedBytes = 0

    package init(moment: Moment, conditions: Conditions = [], pause: Pause = .none, isStopping: Bool = false)
    {
        (self.moment, self.conditions, self.pause, self.isStopping) = (moment, conditions, pause, isStopping)
    }
}

/// The applier has executed everything that it was given.
package struct ApplyOutcome: Sendable {
    let firstError: String?
    /// The database that it has selected.
    let database: DatabaseIndex

    package init(firstError: String?, database: DatabaseIndex) {
        (self.firstError, self.database) = (firstError, database)
    }
}

extension Instant {
    /// Replication keeps its times in milliseconds of the monotonic clock.
    var millis: Int64 { Int64(nanoseconds / 1_000_000) }
}
