import Access
import Commands
import Configuration
import Keyspace
import Persistence
import PubSub
import Reactor
import Service
import Wire

extension CoreState {
    /// INFO [section ...]
    mutating func info(_ slot: Int, _ call: borrowing Call) -> Progress {
        var words: [String] = []
        for index in 1..<max(1, call.arguments.count) { words.append(call.arguments[index].text) }
        let sections = InfoSection.chosen(by: words)
        let isEndpoint = connections[slot].flags.contains(.corePort)
        let corePorts = corePorts(for: slot)
        let withLatencies = sections.contains(.latencystats)
        return askAllCores(slot: slot) { state in
            state.report(withLatencies: withLatencies)
        } finish: { state, cores, reply in
            var report = state.nodeReport(cores)
            report.facts.corePorts = corePorts
            if isEndpoint { report.endpoint = state.id }
            reply.verbatim(InfoText.write(sections, of: report))
        }
    }

    /// What the cores said, with what belongs to the process.
    func nodeReport(_ cores: [CoreReport]) -> NodeReport {
        let store = node.configuration.withLock { $0 }
        var facts = NodeReport.Facts()
        facts.nowMicros = SystemClock.wallNanos / 1000
        facts.startedAt = node.identity.startedAt
        facts.scripts = node.scripting.infoLines
        facts.codeBytes = node.scripting.codeBytes
        facts.runID = node.identity.runID
        facts.denials = node.admin.denials
        facts.subscribedNames = SubscriptionKind.allCases.map(node.subscriptions.nameCount)
        facts.processID = ProcessReport.processID
        facts.isSupervised = ServiceManager.isPresent
        facts.system = ProcessReport.system
        facts.executable = ProcessReport.executable
        facts.configFile = store.file ?? ""
        facts.corePorts = node.corePorts
        facts.tls = node.tls.report
        facts.residentBytes = ProcessReport.residentBytes
        facts.machineBytes = Int(clamping: MachineMemory.bytes)
        facts.usedBytesPeak = node.memory.updatePeak()
        facts.usedBytesAtStart = node.memory.startupBytes
        facts.processTime = ProcessReport.processTime
        facts.childrenTime = ProcessReport.childrenTime
        facts.persistence = PersistenceFigures(node.persistence, nowSeconds: facts.nowMicros / 1_000_000)
        if let log = LoadFigures(logOf: node, nowSeconds: facts.nowMicros / 1_000_000) {
            facts.persistence.load = log
        }
        facts.log = LogFacts(node.logFigures, nowSeconds: facts.nowMicros / 1_000_000)
        if feedsAOF { facts.log.bytes = node.logBytes }
        facts.clusterLinks = node.cluster?.linkCount.load(ordering: .relaxed) ?? 0
        facts.clusterLinkBytes = node.cluster?.linkBytes.load(ordering: .relaxed) ?? 0
        var report = NodeReport(cores: cores, settings: Settings(store), facts: facts)
        report.regionFields =
            node.region?.infoFields(journalEnd: node.journal.end, nowMillis: now.rawValue) ?? []
        return report
    }

    /// CONFIG RESETSTAT
    mutating func resetStatistics(_ slot: Int) -> Progress {
        askAllCores(slot: slot) {
            $0.resetStatistics()
        } finish: { _, _, reply in
            reply.ok()
        }
    }

    private mutating func resetStatistics() {
        let mark = statistics.cyclesMark
        let rates = statistics.rates
        statistics = CoreStatistics()
        statistics.cyclesMark = mark
        statistics.rates = rates
        statistics.rates.restart()
        statistics.shardAtReset = (shard.hits, shard.misses, shard.expired, shard.evicted)
        statistics.expiredFieldsAtReset = shard.expiredFields
        memory.resetStatistics()
        shard.resetCompactionCounts()
        shard.resetLazyFreeCount()
        shard.itemCounts = ItemCounts()
        resetCachingStatistics()
        log.stream.delayedSyncs = 0
        guard id == Self.director else { return }
        resetReplicationStatistics()
        node.admin.resetStatistics()
        node.persistence.saves.store(0, ordering: .relaxed)
        node.logFigures.rewrites.store(0, ordering: .relaxed)
    }
}
