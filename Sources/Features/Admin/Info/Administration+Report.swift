import CommandSpecs
import Keyspace
import Reactor
import Service

extension Administration {
    /// The part of a core's report that its shard, its statistics and its ring give. Node adds the clients and the memory budget.
    package func report(
        of shard: borrowing Shard, _ statistics: borrowing CoreStatistics, databaseCount: Int,
        needs: ReportNeeds,
        at now: UnixMillis
    ) -> CoreReport {
        var report = CoreReport()
        (report.core, report.promotions, report.ring) = (core.index, promotions, ring)
        report.ioBackend = ringFeatures?.backend ?? .ioUring
        guard needs.contains(.allCores) else { return report }
        report.ringFeatures = ringFeatures
        report.processorTime = ProcessReport.threadTime
        report.add(statistics, needs: needs)
        report.add(shard, databaseCount: databaseCount, at: now)
        report.hits = shard.hits &- statistics.shardAtReset.hits
        report.misses = shard.misses &- statistics.shardAtReset.misses
        report.expired = shard.expired &- statistics.shardAtReset.expired
        report.expiredFields = shard.expiredFields &- statistics.expiredFieldsAtReset
        report.evicted = shard.evicted &- statistics.shardAtReset.evicted
        return report
    }

    /// The report of the node, from those of all cores in their order. Reads what belongs to the process.
    package mutating func nodeReport(
        _ cores: [CoreReport], features: FeatureInfo, for sections: [InfoSection], nowMicros: Int64
    ) -> NodeReport {
        let settings = currentSettings()
        var facts = NodeReport.Facts()
        facts.nowMicros = nowMicros
        facts.denials = shared.denials
        facts.processID = ProcessReport.processID
        facts.isSupervised = ServiceManager.isPresent
        facts.system = ProcessReport.system
        facts.executable = ProcessReport.executable
        facts.configFile = settings.store.file ?? ""
        if sections.contains(.health) {
            facts.store = shared.settings.withLock { $0 }
            facts.probe = shared.probe.withLock { $0.found }
        }
        if sections.contains(.memory) || sections.contains(.health) {
            facts.residentBytes = ProcessReport.residentBytes
            facts.machineBytes = Int(clamping: MachineMemory.bytes)
        }
        if sections.contains(.cpu) {
            (facts.processTime, facts.childrenTime) = (ProcessReport.processTime, ProcessReport.childrenTime)
        }
        return NodeReport(cores: cores, settings: settings.parsed, facts: facts, features: features)
    }

    /// CONFIG RESETSTAT on one core.
    package func resetStatistics(_ statistics: inout CoreStatistics, of shard: inout Shard) {
        let (mark, rates) = (statistics.cyclesMark, statistics.rates)
        statistics = CoreStatistics()
        statistics.cyclesMark = mark
        statistics.rates = rates
        statistics.rates.restart()
        statistics.shardAtReset = (shard.hits, shard.misses, shard.expired, shard.evicted)
        statistics.expiredFieldsAtReset = shard.expiredFields
        shard.resetCompactionCounts()
        shard.resetLazyFreeCount()
        shard.itemCounts = ItemCounts()
        if core == .first { shared.resetStatistics() }
    }
}

extension CoreReport {
    fileprivate mutating func add(_ statistics: borrowing CoreStatistics, needs: ReportNeeds) {
        counters = statistics.counters
        (turnTimes, slowTurns) = (statistics.turnTimes, statistics.slowTurns)
        expirySlicesCutShort = statistics.expirySlicesCutShort
        primaryCommandFailures = statistics.primaryCommandFailures
        rates = statistics.rates.perSecond
        turnRates = statistics.rates.turnsPerSecond
        errors = statistics.errorsByCode
        commandCycles = statistics.commandCycles
        for command in [CommandID.restore, .restoreAsking] {
            restoreCalls += statistics.byCommand[Int(StatIndex(command).rawValue)].calls
        }
        if needs.contains(.commands) { commands = (0..<StatIndex.count).map { statistics.byCommand[$0] } }
        guard needs.contains(.latencies) else { return }
        (latencies, requests) = (
            (0..<StatIndex.count).map { statistics.latencies[$0].histogram }, statistics.requests
        )
    }

    fileprivate mutating func add(_ shard: borrowing Shard, databaseCount: Int, at now: UnixMillis) {
        usedBytes = shard.usedBytes
        pinnedBytes = shard.pinnedBytes
        committedBytes = shard.committedBytes
        heldBytes = shard.heldBytes
        bookkeepingBytes = shard.bookkeepingBytes
        compaction = shard.compactionCounts
        changes = shard.changes
        awaitedKeys = shard.awaited.keyCounts
        lazyFree = shard.lazyFreeCounts
        items = shard.itemCounts
        databases = Array(repeating: Database(), count: databaseCount)
        for number in 0..<databaseCount where shard.count(in: DatabaseIndex(number: number)) > 0 {
            let index = DatabaseIndex(number: number)
            let expiring = shard.expiringCount(in: index)
            expiredUnremoved += shard.estimateExpiredCount(in: index, at: now)
            databases[number] =
                Database(
                    keys: shard.count(in: index), expiring: expiring,
                    withFieldDeadlines: shard.countOfHashesWithDeadlines(in: index),
                    millisLeft: Int128(shard.averageTTL(in: index, at: now)) * Int128(expiring))
        }
    }
}
