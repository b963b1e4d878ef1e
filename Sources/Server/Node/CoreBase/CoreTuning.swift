import Bounds
import Buffers
import Cluster
import Commands
import Configuration
import Keyspace
import MemoryBudget
import Persistence
import Wire

/// The settings that a core reads while it works: a copy of its own, replaced as a whole by CONFIG SET. Lives on
/// one core.
package struct CoreTuning: Sendable {
    package var parserLimits = RequestParser.Limits.default
    package var queryBufferLimit = 1 << 30
    var maxClients = 10_000
    var clientReserve = 0
    /// Bytes that the buffers of all of them may take together; 0 for no limit.
    var clientBytesMax = 0
    /// Bytes that all shards may use together; 0 for no limit.
    package var maxMemory = 0
    /// What goes when that is reached, and for how many cycles a turn.
    package var eviction = EvictionRules()
    var evictionCycles = UInt64.max
    var keyGroups = KeyGroupSettings()
    /// How long a request may wait for others; 0: not at all.
    var coalesceMicros: UInt32 = 0
    /// 0: turns are not timed.
    var slowTurnNanos: UInt64 = 0
    /// When it runs before all else on its CPU, if it leaves others some time there.
    var realtime = Settings.Realtime.no
    /// How long a turn works for some before others have their turn.
    var sliceCycles = UInt64.max
    var compaction = CompactionPlan()
    /// False where there is a limit of memory, and what has to go is chosen by its use (`Shard.sharesNumbers`).
    var sharesNumbers = true
    /// The circumstances that every call has.
    var callFlags: CallFlags = []
    var isProtected = true
    var protectsMemcachedPort = true
    /// Clients can ask when a key was last used, which the policy's clock does not tell by itself.
    var marksTime = false
    var migratesConnections = false
    /// Cycles that a millisecond has; the largest number where time goes by turns only.
    var milliCycles = UInt64.max
    /// Cycles from which on a command is worth a second look: a small part of a millisecond, or less if one of the next two is.
    var noteworthyCycles = UInt64.max
    /// Bytes of request and reply from which on a command is passed to `noteTraffic`.
    package var noteworthyBytes = Int.max
    /// Cycles from which on a command enters the slow log; the largest number: never.
    var slowLogCycles = UInt64.max
    /// Cycles from which on a delay enters LATENCY HISTORY; the largest number: never.
    var latencyCycles = UInt64.max
    /// Entries that the slow log keeps.
    var slowLogEntriesMax = 128
    var tracksLatency = true
    package var databases = 16
    /// How long a stopping node waits for replies in flight.
    var shutdownSeconds = 10
    /// Idle clients are closed after so many seconds; 0: never.
    var timeoutSeconds: Int64 = 0
    var outputLimits = BufferLimits.none
    /// `pipeline-order strict`.
    var hasStrictOrder = false
    package var expiresActively = true
    package var snapshots = SnapshotSettings()
    package var allowsDebug = Settings.Admission.no
    package var admitsToProtectedConfigs = Settings.Admission.no
    package var log = AOFSettings()
    package var replication = ReplicationSettings()
    package var access = AccessSettings()
    package var tls = TLSSettings()
    var cluster = ClusterSettings()
    var scripts = ScriptSettings()
    package var caching = CachingSettings()
    package var values = ValueSettings()
    package var region = RegionSettings()
    package var traffic = TrafficSettings()
    var keyEvents: KeyEventClasses = []
    /// Whether replies are measured while they are built.
    var limitsClients: Bool { clientBytesMax > 0 || outputLimits.normal.hardBytes > 0 }

    /// So many bytes of replies wait for those of other cores behind them: beyond that a send of their own is worth it.
    static var heldBackMax: Int { Bound.varied(16 << 10, atLeast: 1) }
    /// A query buffer that begins with so much is lent a buffer of the pool.
    static var inputWorthPooling: Int { Bound.varied(4 << 10, atLeast: 16) }
    /// A connection that has to wait stops receiving above this; its peer's window fills. A small node has a small
    /// `FlightBudget`.
    var blockedInputLimit: Int {
        maxMemory > 0 ? min(max(maxMemory >> 10, 64 << 10), Self.blockedInputMax) : Self.blockedInputMax
    }
    private static var blockedInputMax: Int { Bound.varied(1 << 20, atLeast: 64) }
    /// Bytes of buffers that a core keeps for reuse.
    var pooledBytesMax: Int { min(BufferPool.bytesMax, Self.pooledBytesMax(under: maxMemory)) }

    static func pooledBytesMax(under limit: Int) -> Int {
        limit > 0 ? max(limit >> 8, min(limit >> 6, 1 << 20)) : .max
    }
}

extension CoreTuning {
    /// Monitors are ordinary clients whose output cannot be throttled: without a limit in the configuration they
    /// get one all the same.
    var monitorLimit: BufferLimits.Limit {
        var limit = outputLimits.normal
        if limit.hardBytes == 0 { limit.hardBytes = Self.monitorOutputLimit }
        return limit
    }

    /// Unread lines of a monitor.
    static var monitorOutputLimit: UInt64 { Bound.fixed(8 << 20, .promised) }

}
