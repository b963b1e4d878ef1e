import CacheTables
import Hooks
import Monitoring
import Synchronization

/// What one core counts for monitoring.
struct MonitoringState {
    /// Changes from replica to primary; on the first core.
    var promotions = 0
}

/// How the metrics thread gets a report from the cores: it sets `isWanted`, wakes the first core and waits for `delivered`.
final class SharedMonitoring: Sendable {
    let isWanted = Atomic(false)
    let report = Mutex<MetricsReport?>(nil)
    let delivered = Semaphore()
}

struct MetricsReport: Sendable {
    let node: NodeReport
    /// The hottest of each core.
    let hotKeys: [HotKey]
}

extension CoreState {
    /// On the first core, at most once a millisecond.
    @inline(__always)
    mutating func reportIfAsked() {
        if node.monitoring.isWanted.load(ordering: .relaxed) { collectMetrics() }
    }

    @inline(never)
    private mutating func collectMetrics() {
        node.monitoring.isWanted.store(false, ordering: .relaxed)
        collectFromCores { state in
            (report: state.report(withLatencies: true), hotKeys: state.hotKeys(count: Snapshot.hotKeysMax))
        } then: { state, cores in
            let report = MetricsReport(
                node: state.nodeReport(cores.map(\.report).sorted { $0.core < $1.core }),
                hotKeys: cores.flatMap(\.hotKeys))
            state.node.monitoring.report.withLock { $0 = report }
            state.node.monitoring.delivered.signal()
        }
    }
}
