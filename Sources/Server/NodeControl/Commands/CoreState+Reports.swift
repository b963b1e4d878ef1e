import Admin
import Caching
import Commands
import Compression
import Hooks
import KeyGroups
import Keyspace
import Memcached
import Node
import Persistence
import PubSub
import Reactor
import Replication
import Synchronization
import Wire

// Gathers what INFO, MEMORY, memcached's `stats` and the metrics port show.
extension CoreState {
    /// INFO
    mutating func info(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let sections = InfoSection.chosen(by: call.arguments)
        let endpoint = clients.endpoint(of: index, base)
        let corePorts = clients.corePorts(for: index, base)
        return answerWithReport(index, on: sections) { report, reply in
            var report = report
            (report.facts.corePorts, report.endpoint) = (corePorts, endpoint)
            reply.verbatim(InfoText.write(sections, of: report))
        }
    }

    /// MEMORY STATS
    mutating func memoryStats(_ index: ConnectionIndex) -> Progress {
        answerWithReport(index, on: InfoSection.allCases, needs: .allCores) { MemoryStats($0).write(to: &$1) }
    }

    /// MEMORY DOCTOR
    mutating func memoryDoctor(_ index: ConnectionIndex) -> Progress {
        answerWithReport(index, on: InfoSection.allCases, needs: .allCores) {
            $1.verbatim(MemoryDoctor($0).text)
        }
    }

    /// MCSTATS [settings | items | slabs | reset]
    mutating func memcachedStats(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let group = call.arguments.count > 1 ? call.arguments[1].text : ""
        if call.arguments.count > 2, KeyListing.Format(rawValue: group) != nil {
            return listKeys(index, call)
        }
        let valueBytesMax = base.tuning.parserLimits.maxBulkLength
        return askAllCores(for: index) { state -> CoreAnswer in
            if group == "reset" { state.own.shard.itemCounts = ItemCounts() }
            return state.coreAnswer(needs: [.allCores, .commands])
        } finish: { state, cores, reply in
            reply.bulk(MemcachedStats(state.nodeReport(cores), valueBytesMax: valueBytesMax).text(of: group))
        }
    }

    /// A `KeyListing`. For a Memcached client it stays the next request until its last page has come, so a client that does not read
    /// holds it up like any other request.
    private mutating func listKeys(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let client = clients.connections[index].memcached
        guard let listing = client?.listing ?? KeyListing(call.arguments),
            client != nil || call.arguments.count == 4
        else {
            clients.connections[index].reply.error("ERR syntax error" as StaticString)
            return .goOn
        }
        if let resumed = client?.listing, resumed.cursor == 0 || resumed.keysLeft == 0 {
            client?.listing = nil
            clients.connections[index].reply.bulk(KeyListing.end)
            return .goOn
        }
        let (socket, cores) = (clients.connections[index].socket, UInt64(base.coreCount))
        let visibility = clients.visibility(to: socket, base)
        let (core, waiting) = (listing.cursor % cores, awaitCores(index))
        collect(on: [CoreID(Int(core))], for: waiting) { state in
            listing.page(
                of: state.own.shard, from: listing.cursor / cores,
                at: state.base.now
            ) {
                visibility.reveals($0, in: 0)
            }
        } then: { state, pages in
            let (lines, cursor) = pages[0]
            let next = cursor != 0 ? cursor * cores + core : (core + 1) % cores
            var text = Array("\(next)\n".utf8) + lines
            if state.clients.isCurrent(socket), let client = state.clients.connections[socket.index].memcached
            {
                var listing = listing
                listing.advance(over: lines, to: next)
                (client.listing, text) = (listing, lines)
            }
            state.answer(waiting) { $1.bulk(text.span.raw) }
        }
        return client == nil ? .stopAfter : .stopBefore
    }

    /// For the metrics thread. On the first core, at most once a millisecond.
    mutating func reportIfAsked() {
        guard base.node.admin.metrics.isWanted.load(ordering: .acquiring) else { return }
        let hotKeysMax = base.node.admin.metrics.acceptRequest()
        collect {
            (
                answer: $0.coreAnswer(needs: .everything),
                hotKeys: $0.caching.hotKeys(of: $0.own.shard, count: hotKeysMax)
            )
        } then: { state, cores in
            let report = state.nodeReport(cores.map(\.answer))
            state.base.node.admin.metrics.deliver(
                MetricsReport(node: report, hotKeys: cores.flatMap(\.hotKeys)))
        }
    }

    /// CONFIG RESETSTAT, on each core.
    mutating func resetStatistics() {
        admin.resetStatistics(&base.statistics, of: &own.shard)
        own.memory.resetStatistics()
        caching.resetStatistics(of: &own.shard)
        own.compression.resetStatistics()
        own.shard.resetGroupEvents()
        cluster.resetStatistics()
        aof.resetStatistics()
        guard base.id == .first else { return }
        replication.resetStatistics()
        base.node.persistence.saves.store(0, ordering: .relaxed)
    }

    /// - Parameter needs: by default those of the sections.
    private mutating func answerWithReport(
        _ index: ConnectionIndex, on sections: [InfoSection], needs: ReportNeeds? = nil,
        write: @escaping @Sendable (NodeReport, inout ReplyWriter) -> Void
    ) -> Progress {
        let needs = needs ?? sections.reduce([]) { $0.union($1.needs) }
        let cores =
            needs.contains(.allCores)
            ? (0..<base.coreCount).map { CoreID($0) } : [needs.isEmpty ? base.id : .first]
        // The question has to follow the connection's earlier requests to each core.
        guard cores != [base.id], clients.mayReportInPipeline(index, base) else {
            return askAllCores(for: index, only: cores, { $0.coreAnswer(needs: needs) }) {
                state, answers, reply in
                write(state.nodeReport(answers, for: sections), &reply)
            }
        }
        guard clients.hasRoomForReport(index, isLarge: !ReportNeeds.allCores.isSuperset(of: needs)) else {
            return stopUntilAnswered(index)
        }
        let stamp = (base.statistics.counters.turns, base.statistics.counters.messagesSent)
        if control.reports.question.map({ $0.needs != needs || $0.stamp != stamp }) ?? true {
            let known = cores.map { ReportNeeds.allCores.isSuperset(of: needs) ? sleeperAnswer(of: $0) : nil }
            let asked = zip(cores, known).filter { $0 != base.id && $1 == nil }.map(\.0)
            let complete: @Sendable (inout CoreState, [CoreAnswer]) -> [CoreAnswer] = { state, answers in
                var answers = answers[...]
                return zip(cores, known).map {
                    $0 == state.base.id ? state.coreAnswer(needs: needs) : $1 ?? answers.removeFirst()
                }
            }
            if asked.isEmpty {
                return askAllCores(for: index, only: [base.id], { complete(&$0, []) }) {
                    state, answers, reply in
                    write(state.nodeReport(answers[0], for: sections), &reply)
                }
            }
            let number = control.reports.open(needs: needs, stamp: stamp)
            collect(on: asked) { state in
                state.control.reports.wasAsked = needs.isSubset(of: .allCores)
                return state.coreAnswer(needs: needs)
            } then: { state, answers in
                let all = complete(&state, answers)
                for reader in state.control.reports.close(number) { reader(&state, all) }
            }
        }
        let client = awaitReport(index)
        control.reports.addReader { state, answers in
            state.answer(client) { write($0.nodeReport(answers, for: sections), &$1) }
        }
        return .goOn
    }

    /// The inbox comes first: a core that has emptied it has withdrawn its report before.
    private func sleeperAnswer(of core: CoreID) -> CoreAnswer? {
        guard core != base.id, !base.hasMail(for: core),
            let (answer, time) = base.node.sleeperReports[core.index].answer.withLock({ $0 }),
            base.instant < time.advanced(byMillis: SleeperReport.ageMillisMax)
        else { return nil }
        return answer
    }

    mutating func coreAnswer(needs: ReportNeeds) -> CoreAnswer {
        if needs.contains(.allCores),
            base.instant >= control.reports.nextClientCount
                || clients.connectionCount <= ReportState.connectionsCountedMax
        {
            countClients()
        }
        var report = admin.report(
            of: own.shard, base.statistics, databaseCount: base.tuning.databases, needs: needs, at: base.now)
        report.isLoading = base.conditions.contains(.loading)
        report.isImporting = replication.importMode.isOn
        report.isCongested = pause.isCongested || pause.isForGood
        addClients(to: &report)
        let budget = own.memory.report(at: base.instant)
        report.compactionEffort = budget.compactionEffort
        report.compactionMillis = budget.compactionMillis
        report.compactionMillisNow = budget.compactionMillisNow
        (report.exceededMillis, report.exceededMillisNow) = (budget.exceededMillis, budget.exceededMillisNow)
        report.lackedRoomMillisAgo = budget.lackedRoomMillisAgo
        report.addressSpace = (own.shard.limitBytes, own.shard.roomBytes, own.memory.shardIsFullUntil != nil)
        report.idleMigrationLinks = migration.idleLinkCount
        report.cluster = cluster.report()
        return CoreAnswer(
            report: report,
            snapshotBytes: (snapshotBytesHeld, snapshotBytesPeak),
            aof: aof.report(isLoading: base.conditions.contains(.loading)),
            replication: replicationReport(),
            caching: caching.report(of: own.shard),
            compression: own.compression.report(of: own.shard),
            keyGroups: needs.contains(.keyGroups) ? own.keyGroups.report(of: own.shard, at: base.now) : nil)
    }

    private func addClients(to report: inout CoreReport) {
        report.clients = clients.connectionCount
        report.clientBytes = own.memory.clientBytes + own.memory.bufferBytes
        report.bufferBytes = own.memory.bufferBytes
        report.clientsAwaitingRoom = clients.flight.waiterCount
        report.isOverloaded = clients.isOverloaded
        report.connectionBytes = own.memory.connectionBytes
        report.clientsBlocked =
            aof.waits.count + blocking.waiters.count + caching.leaseWaitCount
            + replication.waitingClients.count
        report.clientsTimed = blocking.timed.count + caching.leaseWaitCount
        report.clientsTimed += aof.timedWaitCount
        report.clientsTimed += replication.waitingClients.timed
        let counts = control.reports.clients
        (report.inputBufferMax, report.outputBufferMax) = (counts.inputBufferMax, counts.outputBufferMax)
        (report.monitors, report.replicas, report.subscribers) = (
            counts.monitors, counts.replicas, counts.subscribers
        )
        report.watching = counts.watching
        report.clientsBlocked += counts.paused
    }

    /// - Parameter cores: those that the sections need.
    private mutating func nodeReport(
        _ cores: [CoreAnswer], for sections: [InfoSection] = InfoSection.allCases
    ) -> NodeReport {
        let nowMicros = SystemClock.wallNanos / 1000
        var info = FeatureInfo()
        if sections.contains(where: { $0.needs.contains(.firstCore) }) {
            addReplication(withOwnWrites(cores[0].replication), to: &info)
        }
        if sections.contains(where: { $0.needs.contains(.allCores) }) {
            addFeatures(cores, nowMicros: nowMicros, to: &info)
        }

        let regionFields = base.node.region?.infoFields(
            journalEnd: base.node.journal.end, nowMillis: base.now.rawValue)
        for (name, value) in regionFields ?? [] { info.regions.field(name, value) }

        var report = admin.nodeReport(
            cores.map(\.report), features: info, for: sections, nowMicros: nowMicros)
        (report.facts.startedAt, report.facts.runID) = (
            base.node.identity.startedAt, base.node.identity.runID
        )
        (report.facts.corePorts, report.facts.tls) = (base.node.corePorts, base.node.tls.report)
        report.facts.usedBytesPeak = base.node.memory.updatePeak()
        report.facts.usedBytesAtStart = base.node.memory.startupBytes
        return report
    }

    private func addFeatures(_ cores: [CoreAnswer], nowMicros: Int64, to info: inout FeatureInfo) {
        addDiskStalls(to: &info)
        addPersistence(cores, nowSeconds: nowMicros / 1_000_000, to: &info)
        addCaching(cores.map(\.caching), to: &info)
        info.compression = CompressionReport(sumOf: cores.map(\.compression)).infoLines
        if case let groups = cores.compactMap(\.keyGroups), !groups.isEmpty {
            info.keyGroups = { KeyGroupReport(groups).infoLines }
            info.fullestKeyGroup = { [policy = base.tuning.eviction.policy] in
                KeyGroupReport(groups).fullestGroup(unableToEvictBy: policy)
            }
        }
        (info.scripts, info.evictedScripts) = (
            base.node.scripting.infoLines, base.node.scripting.scripts.evictedCount
        )
        (info.scriptCacheBytes, info.functionBytes) = base.node.scripting.codeBytes

        let names = SubscriptionKind.allCases.map(base.node.subscriptions.nameCount)
        info.subscribedNames = (names[0], names[1], names[2])

        info.clusterLinks.count = base.node.cluster?.linkCount.load(ordering: .relaxed) ?? 0
        info.clusterLinks.bytes = base.node.cluster?.linkBytes.load(ordering: .relaxed) ?? 0
    }

    private func addDiskStalls(to info: inout FeatureInfo) {
        for point in base.node.holdPoints {
            guard let task = point.diskTask, let seconds = point.stalledSeconds else { continue }
            info.diskStalls.append((task, seconds, aof.holdsWrites(whileStalledAt: point)))
        }
        info.cannotSaveNodesFile = base.node.cluster?.cannotSave.load(ordering: .relaxed) ?? false
    }

    private func addPersistence(_ cores: [CoreAnswer], nowSeconds: Int64, to info: inout FeatureInfo) {
        var snapshots = SnapshotStatistics(base.node.persistence, nowSeconds: nowSeconds)
        if let replay = base.node.aof.loadFigures(base.node.persistence, nowSeconds: nowSeconds) {
            snapshots.load = replay
        }
        info.persistence.writeSnapshots(
            snapshots, heldBytes: cores.reduce(0) { $0 + $1.snapshotBytes.held },
            heldBytesPeak: cores.reduce(0) { $0 + $1.snapshotBytes.peak },
            changes: cores.reduce(0) { $0 + $1.report.changes })

        info.persistence.append(
            base.node.aof.persistenceLines(
                cores.map(\.aof), measuresFiles: own.feedsAOF, nowSeconds: nowSeconds))
        info.aofBufferBytes = cores.reduce(0) { $0 + $1.aof.pendingBytes }
        if cores.contains(where: \.aof.isOn) { info.aofCommitMethod = base.node.aof.commitMethod.rawValue }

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
