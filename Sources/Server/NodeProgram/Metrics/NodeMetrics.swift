import Admin
import CacheTables
import ClusterProtocol
import CommandSpecs
import Hooks
import Monitoring
import Node
import Reactor
import Service

/// A node as its metrics port sees it. Lives on the metrics thread, and formats there what the cores have reported.
final class NodeMetrics: MetricsSource {
    private static let reportMillisMax: UInt64 = 3000
    /// A core counts a tick every second. Without one for this long it is stuck.
    private static let stallSeconds: UInt64 = 10

    let node: NodeHandle
    private let gate: StartGate
    /// Only a ring can wake a ring.
    private var ring: IORing?
    /// When the report that has not come yet was asked for.
    private var askedAt: Instant?
    private var progress: [(ticks: Int, since: Instant)]

    init(_ node: NodeHandle, _ gate: StartGate) {
        (self.node, self.gate) = (node, gate)
        progress = Array(repeating: (0, SystemClock.monotonic), count: node.coreCount)
    }

    func healthProblem() -> String? {
        let now = SystemClock.monotonic
        for (core, ticks) in node.vitals.ticks.enumerated() where ticks != progress[core].ticks {
            progress[core] = (ticks, now)
        }
        return progress.firstIndex { now.nanoseconds(since: $0.since) > Self.stallSeconds * 1_000_000_000 }
            .map { "core \($0) has been stuck for more than \(Self.stallSeconds) s" }
    }

    func snapshot() -> Snapshot? {
        guard let collected = collect() else { return nil }
        let report = collected.node
        var snapshot = Snapshot(
            info: InfoText.write(InfoSection.allCases.filter { $0 != .latencystats }, of: report))
        snapshot.latencies = Self.latencies(report)
        let requests = report.requests
        snapshot.requests = RequestLatency(
            counts: requests.histogram.counts(upToMicros: RequestLatency.boundsMicros),
            seconds: requests.seconds)
        snapshot.hotKeys = collected.hotKeys.sorted { $0.rate > $1.rate }.prefix(Snapshot.hotKeysMax).map {
            Snapshot.HotKey(key: $0.key, perSecond: Double($0.rate))
        }
        snapshot.notReady = reasonNotReady(report)
        guard let cluster = report.cores.first?.cluster else { return snapshot }
        snapshot.members = cluster.nodes.map { node in
            var member = Snapshot.Member(
                id: node.id.description, host: node.address.ip, port: node.address.port,
                primaryID: node.primaryID?.description
            ) { node.slots.ranges }
            (member.hostname, member.metricsPort) = (node.hostname, node.metricsPort)
            member.zone = node.zone
            (member.isMyself, member.isFailing) = (node.id == cluster.nodes[0].id, node.isFailing)
            return member
        }
        snapshot.migrations = cluster.migrations.map {
            Snapshot.Migration(
                source: $0.source.description, target: $0.target.description, slots: $0.slots.ranges,
                state: $0.state, keysSent: $0.keysSent)
        }
        return snapshot
    }

    private func reasonNotReady(_ report: NodeReport) -> String? {
        if node.isRefusingClients { return "shutting down" }
        if !node.isServing || report.cores.contains(where: \.isLoading) {
            return "loading"
        }
        if let link = report.features.primaryLink, link != .up {
            return link == .syncing ? "syncing" : "primary link down"
        }
        return report.cores.first?.cluster?.isUp == false ? "cluster down" : nil
    }

    private static func latencies(_ report: NodeReport) -> [CommandLatency] {
        let (histograms, commands) = (report.latencies, report.commands)
        return StatIndex.all.compactMap { index in
            let row = Int(index.rawValue)
            guard !histograms[row].isEmpty, let spec = index.spec else { return nil }
            return CommandLatency(
                command: "\(spec.name)",
                counts: histograms[row].counts(upToMicros: CommandLatency.boundsMicros),
                seconds: Cycles.micros(commands[row].cycles) / 1e6)
        }
    }

    /// One question is out at a time. While it is overdue, callers fail at once and so do not hold up /healthz.
    private func collect() -> MetricsReport? {
        let shared = node.admin.metrics
        // An answer that came after its deadline is out of date.
        if shared.takeReport() != nil { askedAt = nil }
        if askedAt == nil { shared.request(hotKeysMax: Snapshot.hotKeysMax) }
        let start = askedAt ?? SystemClock.monotonic
        askedAt = start
        while SystemClock.monotonic < start.advanced(byMillis: Self.reportMillisMax),
            !node.isStopping
        {
            // Repeated, because a core that has had a turn in this millisecond does not look.
            if shared.isWanted.load(ordering: .acquiring) { wakeFirstCore() }
            if let report = shared.waitForReport() {
                askedAt = nil
                return report
            }
        }
        return nil
    }

    private func wakeFirstCore() {
        guard let features = gate.features, let handle = gate.wakeHandles.first else { return }
        if ring == nil {
            var small = RingConfiguration()
            (small.submissionEntries, small.completionEntries) = (64, 256)
            (small.bufferCount, small.bufferSize) = (2, 4096)
            // Without a ring the core notices at its next tick, within a second.
            ring = try? IORing.make(small, backend: features.backend)
        }
        var events = EventBatch(capacity: 16)
        ring?.wake(handle)
        ring?.turn(until: .past, into: &events)
    }
}
