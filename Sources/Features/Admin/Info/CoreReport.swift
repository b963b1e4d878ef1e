import ClusterProtocol
import Keyspace
import Reactor
import Service

/// What one core tells those who ask about the whole node (INFO, MEMORY STATS): a plain value, so that it can travel
/// and be added up.
package struct CoreReport: Sendable {
    /// One database's share on this core.
    struct Database: Sendable {
        var keys = 0
        var expiring = 0
        /// Hashes with a field that has a deadline.
        var withFieldDeadlines = 0
        /// The sum of the milliseconds that its expiring keys have left.
        var millisLeft: Int128 = 0
    }

    package var core = 0
    /// It tells clients to wait: the data is not there yet.
    package var isLoading = false
    package var clients = 0
    /// Those of them that are replicas.
    package var replicas = 0
    /// Bytes of the table of connections and of their buffers.
    package var clientBytes = 0
    /// The part of them that the present connections take.
    package var connectionBytes = 0
    /// The part of them that is in flight, for which no key is evicted.
    package var bufferBytes = 0
    /// Clients whose large request or reply waits for room.
    package var clientsAwaitingRoom = 0
    /// It accepts connections slowly.
    package var isOverloaded = false
    /// Writes wait for a snapshot or the AOF.
    package var isCongested = false
    package var isImporting = false
    package var monitors = 0
    package var subscribers = 0
    /// Clients that watch keys, and those keys; one that several clients watch counts for each.
    package var watching = (clients: 0, keys: 0)
    /// Keys of this core that clients are blocked on, and those of them whose deletion ends a wait.
    var awaitedKeys = (all: 0, endingWithKey: 0)
    /// Those that wait for keys, the end of a pause, or the disk (WAITAOF).
    package var clientsBlocked = 0
    /// Those of them whose wait has a time-out.
    package var clientsTimed = 0
    /// Connections kept for the next MIGRATE.
    package var idleMigrationLinks = 0
    var primaryCommandFailures: UInt64 = 0
    /// The largest buffers that a connection holds now.
    package var inputBufferMax = 0
    package var outputBufferMax = 0

    /// Bytes of keys, values, tables and timers: what `maxmemory` counts.
    var usedBytes = 0
    var pinnedBytes = 0
    var turnTimes = TurnTimes()
    var slowTurns = SlowTurns()
    var committedBytes = 0
    /// Pages with blocks in them.
    var heldBytes = 0
    var compaction = CompactionCounts()
    /// Percent of the core's time that compaction takes now; milliseconds it has taken, and takes so far.
    package var compactionEffort = 0
    package var compactionMillis: UInt64 = 0
    package var compactionMillisNow: UInt64 = 0
    var spareBytes: Int { committedBytes - heldBytes }
    var bookkeepingBytes = 0
    var databases: [Database] = []
    package var changes: UInt64 = 0
    var hits: UInt64 = 0
    var misses: UInt64 = 0
    var expired: UInt64 = 0
    var expiredFields: UInt64 = 0
    /// An estimate of the keys that have expired and are not removed yet.
    var expiredUnremoved = 0.0
    var expirySlicesCutShort: UInt64 = 0
    var lazyFree: (pending: Int, freed: UInt64) = (0, 0)
    var evicted: UInt64 = 0
    /// Milliseconds above `maxmemory`: in all, and without end so far.
    package var exceededMillis: UInt64 = 0
    package var exceededMillisNow: UInt64 = 0
    /// Nil if no write has lacked room under the present `maxmemory` and policy.
    package var lackedRoomMillisAgo: UInt64?
    /// The `shard-reserve` in force, the part of it that is unused, and whether a write has lately found no room in it.
    package var addressSpace = (limit: 0, free: 0, isFull: false)
    var items = ItemCounts()

    /// From the first core of a cluster node.
    package var cluster: ClusterSummary?
    var promotions = 0

    var counters = CoreCounters()
    var rates: (commands: Double, input: Double, output: Double) = (0, 0, 0)
    var turnRates: (turns: Double, cycles: Double) = (0, 0)
    var commandCycles: UInt64 = 0
    var restoreCalls: UInt64 = 0
    /// These three are empty unless asked for: they are large.
    var commands: [CommandStatistic] = []
    var latencies: [LatencyHistogram] = []
    var requests = RequestLatencies()
    var errors: [String: UInt64] = [:]

    var processorTime = ProcessReport.CPUTime()
    var ring = RingCounters()
    /// What the kernel grants, in words.
    var ringFeatures: RingFeatures?
    var ioBackend = IOBackend.ioUring
}
