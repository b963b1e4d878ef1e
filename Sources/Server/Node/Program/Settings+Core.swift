import Commands
import Hooks
import Service
import Configuration
import Glibc
import Keyspace
import Monitoring
import Reactor
import Wire

// What the settings mean to the parts of a core.

extension Settings {
    /// `io-backend`.
    package var ioBackend: IOBackend { IOBackend(rawValue: ioBackendName) ?? .auto }

    /// The sizes of a core's ring.
    package var ringConfiguration: RingConfiguration {
        var configuration = RingConfiguration()
        configuration.submissionEntries = Int(ringEntries)
        configuration.completionEntries = max(configuration.completionEntries, Int(ringEntries) * 4)
        configuration.bufferCount = Int(receiveBuffers)
        configuration.bufferSize = Int(receiveBufferBytes)
        return configuration
    }

    /// How a core's shard is made.
    func shardConfiguration(seed: (UInt64, UInt64), coreCount: Int, cpu: CPU) -> ShardConfiguration {
        var configuration = ShardConfiguration(
            hashSeed: seed, startMicros: UInt64(SystemClock.wallNanos / 1000))
        configuration.databaseCount = databases
        configuration.hugePages = hugePages
        configuration.numaNode = numa ? cpu.numaNode : nil
        configuration.arenaBytes = Int(reservedBytes(coreCount: coreCount))
        configuration.limitBytes = Int(shardBytesMax(coreCount: coreCount))
        return configuration
    }

    /// What each core's shard may hold. By default what small handles reach, less what a start may need; more, and larger
    /// handles, where a core's part of `maxmemory` needs it.
    func shardBytesMax(coreCount: Int) -> UInt64 {
        if shardReserveBytes > 0 { return max(shardReserveBytes, 1 << 20) }
        let most: UInt64 = 256 << 30
        let share = min(most, maxMemoryBytes / UInt64(coreCount))
        return share <= 24 << 30 ? 30 << 30 : min(share / 2 * 3, most)
    }

    /// Address space that each core reserves for its shard; it costs nothing until it is used. Twice what the shard may hold, as
    /// far as its handles reach: what is loaded at a start may lie less densely than it did.
    public func reservedBytes(coreCount: Int) -> UInt64 {
        let most = shardBytesMax(coreCount: coreCount)
        var reach: UInt64 = 32 << 30
        while reach < most { reach *= 2 }
        return min(2 * most, reach)
    }

    /// What the kernel counts as locked memory for each core's ring.
    public var lockedBytesPerCore: Int { ringConfiguration.lockedBytes }

    /// Files that a node of so many cores opens when all its clients are there.
    public func descriptorsNeeded(coreCount: Int) -> UInt {
        // Two bus links for each of 128 peers; more take what clients leave.
        UInt(maxClients) + ProcessReport.descriptorsReserved(coreCount: coreCount) + (cluster.isOn ? 256 : 0)
            + (monitoring.metricsPort == 0 ? 0 : UInt(bind.count) * UInt(HTTPServer.connectionsMax + 8))
    }
}

extension CoreTuning {
    /// What a core reads of the settings.
    init(_ settings: Settings) {
        // No file of Redis's format has longer ones, and none could be loaded.
        parserLimits = RequestParser.Limits(maxBulkLength: Int(min(settings.maxBulkBytes, 512 << 20)))
        queryBufferLimit = Int(settings.queryBufferLimitBytes)
        maxClients = Int(settings.maxClients)
        // As in Redis, no less than a few clients need.
        clientBytesMax =
            settings.clientBytesMax == 0 ? 0 : Int(clamping: max(settings.clientBytesMax, 128 << 10))
        // Beyond what any machine has, and with room for sums.
        maxMemory = min(Int(clamping: settings.maxMemoryBytes), Int.max / 4)
        eviction = EvictionRules(
            policy: settings.maxMemoryPolicy,
            samples: Int(settings.maxMemorySamples), logFactor: Int(settings.lfuLogFactor),
            decayMinutes: Int(settings.lfuDecayMinutes))
        if let micros = EvictionTenacity.micros(Int(settings.evictionTenacity)) {
            evictionCycles = Cycles.ticks(micros: micros)
        }
        sliceCycles = Cycles.ticks(micros: TurnSlice.micros)
        compaction = CompactionPlan(
            isActive: settings.activeDefrag, ignoredBytes: Int(clamping: settings.defragIgnoredBytes),
            percentMin: Int(settings.defragPercentMin), percentMax: Int(settings.defragPercentMax),
            effortMin: Int(settings.defragEffortMin), effortMax: Int(settings.defragEffortMax))
        if eviction.policy.tracksFrequency { callFlags.insert(.tracksFrequency) }
        sharesNumbers = maxMemory == 0 || !eviction.policy.choosesByUse
        isProtected = settings.protectedMode
        databases = settings.databases
        if settings.slowLogMicroseconds >= 0 {
            slowLogCycles = Cycles.ticks(micros: settings.slowLogMicroseconds)
        }
        if settings.latencyMonitorMilliseconds > 0 {
            let micros = settings.latencyMonitorMilliseconds.multipliedReportingOverflow(by: 1000)
            latencyCycles = micros.overflow ? .max : Cycles.ticks(micros: micros.partialValue)
        }
        milliCycles = Cycles.ticks(micros: 1000)
        // Commands that take less do not add up to much before the clock is looked at anyway.
        noteworthyCycles = min(slowLogCycles, latencyCycles, milliCycles / 64)
        slowLogEntriesMax = Int(settings.slowLogEntriesMax)
        tracksLatency = settings.latencyTracking
        coalesceMicros = settings.coalesceMicros
        realtime = settings.realtime
        timeoutSeconds = Int64(settings.clientTimeoutSeconds)
        shutdownSeconds = Int(settings.shutdownSeconds)
        savePoints = settings.savePoints
        stopsWritesAfterFailedSave = settings.stopsWritesAfterFailedSave
        allowsDebug = settings.debugCommand
        admitsToProtectedConfigs = settings.protectedConfigs
        outputLimits = settings.outputBufferLimits
        hasStrictOrder = settings.hasStrictPipelineOrder
        ordersMultiShardCalls = settings.ordersMultiShardCalls
        log = LogTuning(settings)
        replication = settings.replication
        access = settings.access
        tls = settings.tls
        scripts = settings.scripts
        caching = settings.caching
        values = settings.values
        region = settings.region
        keyEvents = settings.keyEvents
    }
}

/// Why a core could not be made.
enum CoreFailure: Error, CustomStringConvertible {
    case noRing(RingError)
    case noAddressSpace(bytes: Int)
    case notBound(CPU, errno: Int32)
    case notRealtime(errno: Int32)
    case noTLS(errno: Int32)

    var description: String {
        switch self {
        case .noRing(let error): error.description
        case .notBound(let cpu, let errno):
            "a core cannot be bound to CPU \(cpu.number): \(errorName(errno)); choose other cpus, or set cpu-pinning no"
        case .notRealtime(let errno):
            "core-realtime yes: \(errorName(errno)); the node needs CAP_SYS_NICE, or ulimit -r 1"
        case .noTLS(let errno): "a core cannot prepare for TLS: \(errorName(errno))"
        case .noAddressSpace(let bytes):
            "a shard cannot reserve \(bytes) bytes of address space; lower shard-reserve or raise ulimit -v"
        }
    }
}

/// The machine's memory.
enum MachineMemory {
    /// Bytes of RAM.
    static var bytes: UInt64 {
        let pages = sysconf(Int32(_SC_PHYS_PAGES))
        let size = sysconf(Int32(_SC_PAGESIZE))
        return pages > 0 && size > 0 ? UInt64(pages) * UInt64(size) : 0
    }
}
