import Monitoring
import Reactor
import Synchronization
import Etcd

/// A proxy as its metrics port sees it. It reads only what the threads share.
final class ProxyMetrics: MetricsSource {
    private let context: ProxyContext

    private init(_ context: ProxyContext) { self.context = context }

    /// Nil without `--metrics-port`.
    static func serve(_ context: ProxyContext) throws -> HTTPServer? {
        guard let port = context.options.metricsPort else { return nil }
        let listeners = try context.options.bind.map {
            try Listener.tcp(host: $0, port: port, reusePort: false)
        }
        return try HTTPServer.metrics(on: listeners) { ProxyMetrics(context) }
    }

    func snapshot() -> Snapshot? {
        let map = context.map.withLock { $0 }
        var snapshot = Snapshot(info: context.info(sections: [], map: map), isProxy: true)
        snapshot.members = map.topology.nodes.map { node in
            var member = Snapshot.Member(
                id: node.id, host: node.host, port: node.port, primaryID: node.primary
            ) {
                node.slots
            }
            member.isFailing = node.failed
            return member
        }
        let traffic = context.traffic.withLock { $0 }
        snapshot.requests = traffic.durations.latency
        snapshot.nodes = map.topology.nodes.compactMap { node in
            traffic.nodes[node.id].map {
                Snapshot.NodeTraffic(
                    id: node.id, host: node.host, port: node.port, requests: $0.requests, errors: $0.errors,
                    failures: $0.failures, latency: $0.durations.latency)
            }
        }
        if context.isStopping.load(ordering: .relaxed) {
            snapshot.notReady = "shutting down"
        } else if !context.isServing.load(ordering: .relaxed) {
            snapshot.notReady = "waiting for the slot map"
        }
        return snapshot
    }

    /// An error on any thread ends the process.
    func healthProblem() -> String? { context.failure.withLock { $0 } }

    func keyAccess(for request: HTTPRequest) -> KeyAccess { .refused }
}
