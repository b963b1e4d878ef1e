import ClusterProtocol
import Commands
import Hooks
import Service
import Keyspace
import Reactor
import Wire

/// What one core tells those who ask about the whole node (INFO, MEMORY STATS): a plain value, so that it can travel
/// and be added up.
struct CoreReport: Sendable {
    /// One database's share on this core.
    struct Database: Sendable {
        var keys = 0
        var expiring = 0
        /// The sum of the milliseconds that its expiring keys have left.
        var millisLeft: Int128 = 0
    }

    var core = 0
    /// It tells clients to wait: the data is not there yet.
    var isLoading = false
    var clients = 0
    /// Bytes of the table of connections and of their buffers.
    var clientBytes = 0
    /// The part of them that scripts and functions take.
    var scriptBytes = 0
    /// Those of them that no connection uses.
    var spareBufferBytes = 0
    var monitors = 0
    /// Those that wait for keys, the end of a pause, or the disk (WAITAOF).
    var clientsBlocked = 0
    /// Those of them whose wait has a time-out.
    var clientsTimed = 0
    /// Connections kept for the next MIGRATE.
    var idleMigrationLinks = 0
    var primaryCommandFailures: UInt64 = 0
    /// The largest buffers that a connection holds now.
    var inputBufferMax = 0
    var outputBufferMax = 0

    /// Bytes of keys, values, tables and timers: what `maxmemory` counts.
    var usedBytes = 0
    var committedBytes = 0
    /// Pages with blocks in them.
    var heldBytes = 0
    var compaction = CompactionCounts()
    /// Percent of the core's time that compaction takes now; milliseconds it has taken, and takes so far.
    var compactionEffort = 0
    var compactionMillis: UInt64 = 0
    var compactionMillisNow: UInt64 = 0
    var spareBytes: Int { committedBytes - heldBytes }
    var bookkeepingBytes = 0
    var databases: [Database] = []
    var changes: UInt64 = 0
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
    var exceededMillis: UInt64 = 0
    var exceededMillisNow: UInt64 = 0
    /// What the snapshot under way holds.
    var snapshotBytes = 0
    var snapshotBytesPeak = 0

    var log = CoreLogReport()
    var replication = ReplicationReport()
    var caching = CachingReport()
    /// From the first core of a cluster node.
    var cluster: ClusterSummary?
    var monitoring = MonitoringState()

    var counters = CoreCounters()
    var rates: (commands: Double, input: Double, output: Double) = (0, 0, 0)
    var commands: [CommandStatistic] = []
    /// Empty unless asked for: they are large.
    var latencies: [LatencyHistogram] = []
    var errors: [String: UInt64] = [:]

    var processorTime = ProcessReport.CPUTime()
    var ring = RingCounters()
    /// What the kernel grants, in words.
    var ringFeatures = ""
    var ioBackend = IOBackend.ioUring
}

extension CoreState {
    /// What this core has to say. Looks at every connection, so it costs what there are of them.
    mutating func report(withLatencies: Bool = false) -> CoreReport {
        var report = CoreReport()
        countClientBytes()
        report.core = id.index
        report.isLoading = conditions.contains(.loading)
        addClients(to: &report)
        addShard(to: &report)
        report.counters = statistics.counters
        report.expirySlicesCutShort = statistics.expirySlicesCutShort
        report.primaryCommandFailures = statistics.primaryCommandFailures
        report.idleMigrationLinks = migration.idleLinkCount
        report.log = logReport
        report.replication = replicationReport
        report.caching = cachingReport
        (report.cluster, report.monitoring) = (cluster.report(), monitoring)
        report.rates = statistics.rates.perSecond
        report.commands = (0..<StatIndex.count).map { statistics.byCommand[$0] }
        if withLatencies { report.latencies = (0..<StatIndex.count).map { statistics.latencies[$0] } }
        report.errors = statistics.errorsByCode
        report.processorTime = ProcessReport.threadTime
        report.ring = admin.ring
        report.ioBackend = admin.ringFeatures?.backend ?? .ioUring
        report.ringFeatures = admin.ringFeatures?.description ?? "simulated"
        return report
    }

    private func addClients(to report: inout CoreReport) {
        report.clients = connectionCount
        report.scriptBytes = memory.scriptBytes
        (report.clientBytes, report.spareBufferBytes) = (memory.clientBytes, memory.spareBufferBytes)
        report.clientsBlocked =
            logWaits.count + blocking.waiters.count + caching.leaseWaits.count + replication.waits.count
        report.clientsTimed = blocking.timed.count + caching.leaseWaits.count
        report.clientsTimed += logWaits.values.count { $0.deadline != nil }
        report.clientsTimed += replication.waits.count { $0.deadline != .max }
        for slot in 0..<connections.count where connections[slot].flags.contains(.open) {
            report.inputBufferMax = max(report.inputBufferMax, connections[slot].inputCapacity)
            report.outputBufferMax = max(report.outputBufferMax, connections[slot].outputCapacity)
            if connections[slot].flags.contains(.monitor) { report.monitors += 1 }
            if connections[slot].flags.contains(.paused) { report.clientsBlocked += 1 }
        }
    }

    private func addCompaction(to report: inout CoreReport) {
        report.compaction = shard.compactionCounts
        let budget = memory.report(at: instant)
        (report.compactionEffort, report.compactionMillis) = (
            budget.compactionEffort, budget.compactionMillis
        )
        report.compactionMillisNow = budget.compactionMillisNow
        (report.exceededMillis, report.exceededMillisNow) = (budget.exceededMillis, budget.exceededMillisNow)
    }

    private func addShard(to report: inout CoreReport) {
        report.usedBytes = shard.usedBytes
        report.committedBytes = shard.committedBytes
        report.heldBytes = shard.heldBytes
        addCompaction(to: &report)
        report.bookkeepingBytes = shard.bookkeepingBytes
        for number in 0..<tuning.databases {
            let index = DatabaseIndex(number: number)
            let expiring = shard.expiringCount(in: index)
            report.expiredUnremoved += shard.estimateExpiredCount(in: index, at: now)
            report.databases.append(
                CoreReport.Database(
                    keys: shard.count(in: index), expiring: expiring,
                    millisLeft: Int128(shard.averageTTL(in: index, at: now)) * Int128(expiring)))
        }
        report.changes = shard.changes
        report.lazyFree = shard.lazyFreeCounts
        report.snapshotBytes = snapshotBytesHeld
        report.snapshotBytesPeak = snapshotBytesPeak
        report.hits = shard.hits &- statistics.shardAtReset.hits
        report.misses = shard.misses &- statistics.shardAtReset.misses
        report.expired = shard.expired &- statistics.shardAtReset.expired
        report.expiredFields = shard.expiredFields &- statistics.expiredFieldsAtReset
        report.evicted = shard.evicted &- statistics.shardAtReset.evicted
    }
}
