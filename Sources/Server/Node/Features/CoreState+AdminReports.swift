import Admin
import Caching
import Commands
import Compression
import Hooks
import KeyGroups
import Keyspace
import Persistence
import PubSub
import Reactor
import Replication
import Wire

/// One core's report for Admin, and those of its other features, which Admin does not know.
private struct CoreAnswer: Sendable {
    var report: CoreReport
    var snapshotBytes: (held: Int, peak: Int)
    var aof: AOFReport
    var replication: ReplicationReport
    var caching: CachingReport
    var compression: CompressionReport
    var keyGroups: CoreGroupReport
}

// Gathers what INFO, MEMORY, memcached's `stats` and the metrics port show.
extension CoreState {
    /// INFO
    mutating func info(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let sections = InfoSection.chosen(by: call.arguments)
        let endpoint = endpoint(of: index)
        let corePorts = corePorts(for: index)
        return answerWithReport(index, withLatencies: sections.contains(.latencystats)) { report, reply in
            var report = report
            (report.facts.corePorts, report.endpoint) = (corePorts, endpoint)
            reply.verbatim(InfoText.write(sections, of: report))
        }
    }

    /// MEMORY STATS
    mutating func memoryStats(_ index: ConnectionIndex) -> Progress {
        answerWithReport(index) { MemoryStats($0).write(to: &$1) }
    }

    /// MEMORY DOCTOR
    mutating func memoryDoctor(_ index: ConnectionIndex) -> Progress {
        answerWithReport(index) { $1.verbatim(MemoryDoctor($0).text) }
    }

    /// MCSTATS [settings | items | slabs | reset]
    mutating func memcachedStats(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let group = call.arguments.count > 1 ? call.arguments[1].text : ""
        let valueBytesMax = tuning.parserLimits.maxBulkLength
        return askAllCores(for: index) { state -> CoreAnswer in
            if group == "reset" { state.shard.itemCounts = ItemCounts() }
            return state.coreAnswer(withLatencies: false)
        } finish: { state, cores, reply in
            reply.bulk(MemcachedStats(state.nodeReport(cores), valueBytesMax: valueBytesMax).text(of: group))
        }
    }

    /// For the metrics thread. On the first core, at most once a millisecond.
    mutating func reportIfAsked() {
        guard node.admin.metrics.isWanted.load(ordering: .acquiring) else { return }
        let hotKeysMax = node.admin.metrics.acceptRequest()
        collect {
            (
                answer: $0.coreAnswer(withLatencies: true),
                hotKeys: $0.caching.hotKeys(of: $0.shard, count: hotKeysMax)
            )
        } then: { state, cores in
            let report = state.nodeReport(cores.map(\.answer))
            state.node.admin.metrics.deliver(MetricsReport(node: report, hotKeys: cores.flatMap(\.hotKeys)))
        }
    }

    /// CONFIG RESETSTAT, on each core.
    mutating func resetStatistics() {
        admin.resetStatistics(&statistics, of: &shard)
        memory.resetStatistics()
        caching.resetStatistics(of: &shard)
        compression.resetStatistics()
        shard.resetGroupEvents()
        cluster.resetStatistics()
        aof.resetStatistics()
        guard id == .first else { return }
        replication.resetStatistics()
        node.persistence.saves.store(0, ordering: .relaxed)
    }

    private mutating func answerWithReport(
        _ index: ConnectionIndex, withLatencies: Bool = false,
        write: @escaping @Sendable (NodeReport, inout ReplyWriter) -> Void
    ) -> Progress {
        askAllCores(for: index) {
            $0.coreAnswer(withLatencies: withLatencies)
        } finish: { state, cores, reply in
            write(state.nodeReport(cores), &reply)
        }
    }

    // MARK: One core

    /// Visits every connection.
    private mutating func coreAnswer(withLatencies: Bool) -> CoreAnswer {
        countClientBytes()
        var report = admin.report(
            of: shard, statistics, databaseCount: tuning.databases, withLatencies: withLatencies, at: now)
        report.isLoading = conditions.contains(.loading)
        report.isCongested = pause.isCongested || pause.isForGood
        addClients(to: &report)
        let budget = memory.report(at: instant)
        report.compactionEffort = budget.compactionEffort
        report.compactionMillis = budget.compactionMillis
        report.compactionMillisNow = budget.compactionMillisNow
        (report.exceededMillis, report.exceededMillisNow) = (budget.exceededMillis, budget.exceededMillisNow)
        report.lackedRoomMillisAgo = budget.lackedRoomMillisAgo
        report.idleMigrationLinks = migration.idleLinkCount
        report.cluster = cluster.report()
        return CoreAnswer(
            report: report,
            snapshotBytes: (snapshotBytesHeld, snapshotBytesPeak),
            aof: aof.report(isLoading: conditions.contains(.loading)),
            replication: replicationReport,
            caching: caching.report(of: shard),
            compression: compression.report(of: shard), keyGroups: keyGroups.report(of: shard, at: now))
    }

    private func addClients(to report: inout CoreReport) {
        report.clients = connectionCount
        report.clientBytes = memory.clientBytes + memory.arrivingBytes
        report.connectionBytes = memory.connectionBytes
        report.clientsBlocked =
            aof.waits.count + blocking.waiters.count + caching.leaseWaitCount
            + replication.waitingClients.count
        report.clientsTimed = blocking.timed.count + caching.leaseWaitCount
        report.clientsTimed += aof.timedWaitCount
        report.clientsTimed += replication.waitingClients.timed
        for index in connections.indices where connections[index].flags.contains(.open) {
            report.inputBufferMax = max(report.inputBufferMax, connections[index].inputCapacity)
            report.outputBufferMax = max(report.outputBufferMax, connections[index].outputCapacity)
            if connections[index].flags.contains(.monitor) { report.monitors += 1 }
            if connections[index].flags.contains(.replicaLink) { report.replicas += 1 }
            if connections[index].flags.contains(.subscribed) { report.subscribers += 1 }
            report.watching.clients += min(1, watched(index).count)
            report.watching.keys += watched(index).count
            if connections[index].isPaused { report.clientsBlocked += 1 }
        }
    }

    // MARK: The node

    private mutating func nodeReport(_ cores: [CoreAnswer]) -> NodeReport {
        let nowMicros = SystemClock.wallNanos / 1000
        var info = FeatureInfo()
        addDiskStalls(to: &info)
        addPersistence(cores, nowSeconds: nowMicros / 1_000_000, to: &info)
        addReplication(cores[0].replication, to: &info)
        addCaching(cores.map(\.caching), to: &info)
        info.compression = CompressionReport(sumOf: cores.map(\.compression)).infoLines
        info.keyGroups = { KeyGroupReport(cores.map(\.keyGroups)).infoLines }
        info.fullestKeyGroup = { [policy = tuning.eviction.policy] in
            KeyGroupReport(cores.map(\.keyGroups)).fullestGroup(unableToEvictBy: policy)
        }
        (info.scripts, info.evictedScripts) = (node.scripting.infoLines, node.scripting.scripts.evictedCount)
        (info.scriptCacheBytes, info.functionBytes) = node.scripting.codeBytes

        let names = SubscriptionKind.allCases.map(node.subscriptions.nameCount)
        info.subscribedNames = (names[0], names[1], names[2])

        info.clusterLinks.count = node.cluster?.linkCount.load(ordering: .relaxed) ?? 0
        info.clusterLinks.bytes = node.cluster?.linkBytes.load(ordering: .relaxed) ?? 0

        let regionFields = node.region?.infoFields(journalEnd: node.journal.end, nowMillis: now.rawValue)
        for (name, value) in regionFields ?? [] { info.regions.field(name, value) }

        var report = admin.nodeReport(cores.map(\.report), features: info, nowMicros: nowMicros)
        (report.facts.startedAt, report.facts.runID) = (node.identity.startedAt, node.identity.runID)
        (report.facts.corePorts, report.facts.tls) = (node.corePorts, node.tls.report)
        report.facts.usedBytesPeak = node.memory.updatePeak()
        report.facts.usedBytesAtStart = node.memory.startupBytes
        return report
    }

    private func addDiskStalls(to info: inout FeatureInfo) {
        for point in node.holdPoints {
            guard let task = point.diskTask, let seconds = point.stalledSeconds else { continue }
            info.diskStalls.append((task, seconds, aof.holdsWrites(whileStalledAt: point)))
        }
        info.cannotSaveNodesFile = node.cluster?.cannotSave.load(ordering: .relaxed) ?? false
    }

    private func addPersistence(_ cores: [CoreAnswer], nowSeconds: Int64, to info: inout FeatureInfo) {
        var snapshots = SnapshotStatistics(node.persistence, nowSeconds: nowSeconds)
        if let replay = node.aof.loadFigures(node.persistence, nowSeconds: nowSeconds) {
            snapshots.load = replay
        }
        info.persistence.writeSnapshots(
            snapshots, heldBytes: cores.reduce(0) { $0 + $1.snapshotBytes.held },
            heldBytesPeak: cores.reduce(0) { $0 + $1.snapshotBytes.peak },
            changes: cores.reduce(0) { $0 + $1.report.changes })

        info.persistence.append(
            node.aof.persistenceLines(cores.map(\.aof), measuresFiles: feedsAOF, nowSeconds: nowSeconds))
        info.aofBufferBytes = cores.reduce(0) { $0 + $1.aof.pendingBytes }
        if cores.contains(where: \.aof.isOn) { info.aofCommitMethod = node.aof.commitMethod.rawValue }

        if cores.contains(where: \.report.isLoading) { info.persistence.writeLoading(snapshots.load) }
    }

    private mutating func addReplication(_ status: ReplicationReport, to info: inout FeatureInfo) {
        info.replication = status.infoLines
        if status.primary != nil {
            info.primaryLink =
                status.linkState == .connected ? .up : status.linkState == .sync ? .syncing : .down
        }
        info.replicationBytes = status.memoryBytes
        info.replicationTraffic = (status.bytesReceived, status.bytesSent)
        info.replicationBytesPerSecond = status.bytesPerSecond
        info.syncCounts = (
            status.syncCounts.full, status.syncCounts.partialAccepted, status.syncCounts.partialRefused
        )
    }

    private func addCaching(_ cores: [CachingReport], to info: inout FeatureInfo) {
        info.tracking = CachingReport.trackingLines(cores)
        info.caching = CachingReport.coronetLines(cores)
        info.trackingClients = cores.reduce(0) { $0 + $1.trackingClients }
    }
}
