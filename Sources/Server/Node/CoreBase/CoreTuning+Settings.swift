import Cluster
import Configuration
import Hooks
import Keyspace
import MemoryBudget
import Persistence
import Reactor
import Wire

extension CoreTuning {
    /// What a running core reads of new settings. A core that runs by a simulated clock goes on so.
    package init(_ settings: Settings, replacing old: CoreTuning) {
        self.init(settings)
        if old.milliCycles == .max { ignoreProcessorTime() }
    }

    /// Time passes only between turns, and no work is cut short by the processor's counter.
    mutating func ignoreProcessorTime() {
        (sliceCycles, milliCycles, evictionCycles, noteworthyCycles) = (.max, .max, .max, .max)
    }

    /// What a core reads of the settings.
    package init(_ settings: Settings) {
        // No file of Redis's format has longer ones, and none could be loaded.
        parserLimits = RequestParser.Limits(maxBulkLength: Int(min(settings.maxBulkBytes, 512 << 20)))
        queryBufferLimit = Int(settings.queryBufferLimitBytes)
        (maxClients, clientReserve) = (Int(settings.maxClients), settings.clientReserve)
        cluster = ClusterSettings(settings)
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
        (isProtected, protectsMemcachedPort) = (settings.protectedMode, settings.protectsMemcachedPort)
        marksTime =
            (settings.memcachedPort != 0 || !settings.memcachedSocket.isEmpty)
            && settings.maxMemoryPolicy == .allKeysS3FIFO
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
        // A core that polls spends its spare time on answering at once.
        coalesceMicros = settings.io.busyPollMicros > 0 ? 0 : settings.coalesceMicros
        slowTurnNanos = UInt64(settings.slowTurnMicros) * 1000
        migratesConnections = settings.io.migratesConnections && settings.io.steering == .no
        realtime = settings.realtime
        timeoutSeconds = Int64(settings.clientTimeoutSeconds)
        shutdownSeconds = Int(settings.shutdownSeconds)
        snapshots = SnapshotSettings(settings)
        allowsDebug = settings.debugCommand
        admitsToProtectedConfigs = settings.protectedConfigs
        outputLimits = settings.outputBufferLimits
        hasStrictOrder = settings.hasStrictPipelineOrder
        log = AOFSettings(settings)
        replication = settings.replication
        access = settings.access
        tls = settings.tls
        scripts = settings.scripts
        (caching, keyGroups) = (settings.caching, settings.keyGroups)
        values = settings.values
        region = settings.region
        (traffic, noteworthyBytes) = (settings.traffic, settings.traffic.noteworthyBytes)
        keyEvents = settings.keyEvents
    }
}
