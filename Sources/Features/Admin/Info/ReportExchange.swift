import CacheTables
import Hooks
import Synchronization

/// What the metrics port shows.
package struct MetricsReport: Sendable {
    package let node: NodeReport
    /// The hottest of each core.
    package let hotKeys: [HotKey]

    package init(node: NodeReport, hotKeys: [HotKey]) { (self.node, self.hotKeys) = (node, hotKeys) }
}

/// How the metrics thread gets a report: it calls `request`, wakes the first core, and waits. Shared by the two.
package final class ReportExchange: Sendable {
    /// A request has been made, and the core has not seen it. Stored, since the core looks once a millisecond.
    package let isWanted = Atomic(false)
    private let hotKeysMax = Atomic(0)
    private let report = Mutex<MetricsReport?>(nil)
    private let delivered = Semaphore()

    package func request(hotKeysMax: Int) {
        self.hotKeysMax.store(hotKeysMax, ordering: .relaxed)
        isWanted.store(true, ordering: .sequentiallyConsistent)
    }

    /// Returns how many hot keys each core is to report.
    package func acceptRequest() -> Int {
        isWanted.store(false, ordering: .relaxed)
        return hotKeysMax.load(ordering: .relaxed)
    }

    package func deliver(_ new: MetricsReport) {
        report.withLock { $0 = new }
        delivered.signal()
    }

    package func takeReport() -> MetricsReport? { report.withLock { $0.take() } }

    package func waitForReport() -> MetricsReport? {
        delivered.wait(millisMax: 5)
        return takeReport()
    }
}
