import Admin
import Caching
import Commands
import Compression
import Hooks
import KeyGroups
import Keyspace
import Memcached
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
        if sections.contains(.replication), mayMissOwnWrites(index) { return stopUntilAnswered(index) }
        let endpoint = endpoint(of: index)
        let corePorts = corePorts(for: index)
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
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let group = call.arguments.count > 1 ? call.arguments[1].text : ""
        if call.arguments.count > 2, KeyListing.Format(rawValue: group) != nil {
            return listKeys(index, call)
        }
        let valueBytesMax = tuning.parserLimits.maxBulkLength
        return askAllCores(for: index) { state -> CoreAnswer in
            if group == "reset" { state.shard.itemCounts = ItemCounts() }
            return state.coreAnswer(needs: [.allCores, .commands])
        } finish: { state, cores, reply in
            reply.bulk(MemcachedStats(state.nodeReport(cores), valueBytesMax: valueBytesMax).text(of: group))
        }
    }

    /// A `KeyListing`. For a Memcached client it stays the next request until its last page has come, so a client that does not read
    /// holds it up like any other request.
    private mutating func listKeys(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let client = connections[index].memcached
        guard let listing = client?.listing ?? KeyListing(call.arguments),
            client != nil || call.arguments.count == 4
        else {
            connections[index].reply.error("ERR syntax error" as StaticString)
            return .goOn
        }
        if let resumed = client?.listing, resumed.cursor == 0 || resumed.keysLeft == 0 {
            client?.listing = nil
            connections[index].reply.bulk(KeyListing.end)
            return .goOn
        }
        let (socket, cores) = (connections[index].socket, UInt64(coreCount))
        let (visibility, tracksIdleTime) = (visibility(to: socket), !call.flags.contains(.tracksFrequency))
        let (core, waiting) = (listing.cursor % cores, awaitCores(index))
        collect(on: [CoreID(Int(core))], for: waiting) { state in
            listing.page(
                of: state.shard, from: listing.cursor / cores, tracksIdleTime: tracksIdleTime, at: state.now
            ) {
                visibility.reveals($0, in: 0)
            }
        } then: { state, pages in
            let (lines, cursor) = pages[0]
            let next = cursor != 0 ? cursor * cores + core : (core + 1) % cores
            var text = Array("\(next)\n".utf8) + lines
            if state.isCurrent(socket), let client = state.connections[socket.index].memcached {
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
        guard node.admin.metrics.isWanted.load(ordering: .acquiring) else { return }
        let hotKeysMax = node.admin.metrics.acceptRequest()
        collect {
            (
                answer: $0.coreAnswer(needs: .everything),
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

    /// - Parameter needs: by default those of the sections.
    private mutating func answerWithReport(
        _ index: ConnectionIndex, on sections: [InfoSection], needs: ReportNeeds? = nil,
        write: @escaping @Sendable (NodeReport, inout ReplyWriter) -> Void
    ) -> Progress {
        let needs = needs ?? sections.reduce([]) { $0.union($1.needs) }
        let cores =
            needs.contains(.allCores) ? (0..<coreCount).map { CoreID($0) } : [needs.isEmpty ? id : .first]
        // The question has to follow the connection's earlier requests to each core.
        guard cores != [id], mayReportInPipeline(index) else {
            return askAllCores(for: index, only: cores, { $0.coreAnswer(needs: needs) }) {
                state, answers, reply in
                write(state.nodeReport(answers, for: sections), &reply)
            }
        }
        guard hasRoomForReport(index, isLarge: !ReportNeeds.allCores.isSuperset(of: needs)) else {
            return stopUntilAnswered(index)
        }
        let stamp = (statistics.counters.turns, statistics.counters.messagesSent)
        if control.reports.question.map({ $0.needs != needs || $0.stamp != stamp }) ?? true {
            let known = cores.map { ReportNeeds.allCores.isSuperset(of: needs) ? sleeperAnswer(of: $0) : nil }
            let asked = zip(cores, known).filter { $0 != id && $1 == nil }.map(\.0)
            let complete: @Sendable (inout CoreState, [CoreAnswer]) -> [CoreAnswer] = { state, answers in
                var answers = answers[...]
                return zip(cores, known).map {
                    $0 == state.id ? state.coreAnswer(needs: needs) : $1 ?? answers.removeFirst()
                }
            }
            if asked.isEmpty {
                return askAllCores(for: index, only: [id], { complete(&$0, []) }) { state, answers, reply in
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
        guard core != id, !outbox.hasMail(for: core), !office.hasMail(for: core),
            let (answer, time) = node.sleeperReports[core.index].answer.withLock({ $0 }),
            instant < time.advanced(byMillis: SleeperReport.ageMillisMax)
        else { return nil }
        return answer
    }

    // MARK: One core

    mutating func coreAnswer(needs: ReportNeeds) -> CoreAnswer {
        if needs.contains(.allCores),
            instant >= control.reports.nextClientCount || connectionCount <= ReportState.connectionsCountedMax
        {
            countClients()
        }
        var report = admin.report(
            of: shard, statistics, databaseCount: tuning.databases, needs: needs, at: now)
        report.isLoading = conditions.contains(.loading)
        report.isImporting = replication.importMode.isOn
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
            replication: replicationReport(),
            caching: caching.report(of: shard),
            compression: compression.report(of: shard),
            keyGroups: needs.contains(.keyGroups) ? keyGroups.report(of: shard, at: now) : nil)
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
        let counts = control.reports.clients
        (report.inputBufferMax, report.outputBufferMax) = (counts.inputBufferMax, counts.outputBufferMax)
        (report.monitors, report.replicas, report.subscribers) = (
            counts.monitors, counts.replicas, counts.subscribers
        )
        report.watching = counts.watching
        report.clientsBlocked += counts.paused
    }

    /// Visits every connection.
    private mutating func countClients() {
        countClientBytes()
        var counts = ReportState.ClientCounts()
        for index in connections.indices where connections[index].flags.contains(.open) {
            counts.inputBufferMax = max(counts.inputBufferMax, connections[index].inputCapacity)
            counts.outputBufferMax = max(counts.outputBufferMax, connections[index].outputCapacity)
            if connections[index].flags.contains(.monitor) { counts.monitors += 1 }
            if connections[index].flags.isSuperset(of: [.replicaLink, .counted]) { counts.replicas += 1 }
            if connections[index].flags.contains(.subscribed) { counts.subscribers += 1 }
            counts.watching.clients += min(1, watched(index).count)
            counts.watching.keys += watched(index).count
            if connections[index].isPaused { counts.paused += 1 }
        }
        control.reports.clients = counts
        control.reports.nextClientCount = instant.advanced(
            byNanoseconds: UInt64(connectionCount) * ReportState.reuseNanosPerConnection)
    }

    // MARK: The node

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

        let regionFields = node.region?.infoFields(journalEnd: node.journal.end, nowMillis: now.rawValue)
        for (name, value) in regionFields ?? [] { info.regions.field(name, value) }

        var report = admin.nodeReport(
            cores.map(\.report), features: info, for: sections, nowMicros: nowMicros)
        (report.facts.startedAt, report.facts.runID) = (node.identity.startedAt, node.identity.runID)
        (report.facts.corePorts, report.facts.tls) = (node.corePorts, node.tls.report)
        report.facts.usedBytesPeak = node.memory.updatePeak()
        report.facts.usedBytesAtStart = node.memory.startupBytes
        return report
    }

    private func addFeatures(_ cores: [CoreAnswer], nowMicros: Int64, to info: inout FeatureInfo) {
        addDiskStalls(to: &info)
        addPersistence(cores, nowSeconds: nowMicros / 1_000_000, to: &info)
        addCaching(cores.map(\.caching), to: &info)
        info.compression = CompressionReport(sumOf: cores.map(\.compression)).infoLines
        if case let groups = cores.compactMap(\.keyGroups), !groups.isEmpty {
            info.keyGroups = { KeyGroupReport(groups).infoLines }
            info.fullestKeyGroup = { [policy = tuning.eviction.policy] in
                KeyGroupReport(groups).fullestGroup(unableToEvictBy: policy)
            }
        }
        (info.scripts, info.evictedScripts) = (node.scripting.infoLines, node.scripting.scripts.evictedCount)
        (info.scriptCacheBytes, info.functionBytes) = node.scripting.codeBytes

        let names = SubscriptionKind.allCases.map(node.subscriptions.nameCount)
        info.subscribedNames = (names[0], names[1], names[2])

        info.clusterLinks.count = node.cluster?.linkCount.load(ordering: .relaxed) ?? 0
        info.clusterLinks.bytes = node.cluster?.linkBytes.load(ordering: .relaxed) ?? 0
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
