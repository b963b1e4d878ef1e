import Glibc
import Logging
import Node
import Reactor
import Service

/// Keeps the service manager informed while a node runs. It also logs when the node is ready. Main thread only.
struct ServiceNotifier {
    private let manager: ServiceManager?
    private let node: NodeHandle
    private let logger: Logger
    private var report: ServiceReport
    private var hasFailed = false
    private var hasLoggedReady = false
    /// The manager has received READY=1.
    private var isReady = false
    /// The last request to extend the timeout, while data is loaded or saved.
    private var lastExtension: (status: String, nanos: UInt64)?

    /// While the data is being loaded: how often to look whether it is there, and to extend the timeout.
    private static let lookNanos: UInt64 = 50_000_000
    private static let extensionNanos: UInt64 = 10_000_000_000

    init(manager: ServiceManager?, node: NodeHandle, logger: Logger) {
        self.manager = manager
        self.node = node
        self.logger = logger
        report = ServiceReport(
            watchdogMicros: manager?.watchdogMicros, coreCount: node.coreCount,
            nowNanos: SystemClock.monotonic.nanoseconds
        )
    }

    /// How long the main thread may sleep until the next `beat`; nil: as long as it likes.
    var intervalNanos: UInt64? {
        if manager == nil, hasLoggedReady { return nil }
        return isReady ? report.intervalNanos : Self.lookNanos
    }

    /// Sends what is due: the status, the watchdog ping, and READY=1 once the data is loaded.
    mutating func beat() {
        if !hasLoggedReady, node.isReady {
            hasLoggedReady = true
            // Test harnesses wait for this line of Redis, some with its mark for the level.
            logger.notice("* Ready to accept connections")
        }
        guard manager != nil else { return }
        if node.isSavingBeforeStop {
            extendTimeout("saving data before shutdown")
        }
        if isReady {
            tell(due())
            return
        }
        guard hasLoggedReady else { return extendTimeout("loading the data") }
        // Repeated until the manager has received it: it may be behind, and waits for nothing else.
        isReady = tell(["READY=1", "MAINPID=\(getpid())"] + due())
        if !isReady { report.forgetStatus() }
    }

    /// Loading may take longer than the manager would wait for a start, and the last snapshot longer than for an end.
    private mutating func extendTimeout(_ status: String) {
        let now = SystemClock.monotonic.nanoseconds
        if let last = lastExtension, last.status == status, now - last.nanos < Self.extensionNanos { return }
        lastExtension = (status, now)
        report.forgetStatus()
        tell(["STATUS=\(status)", "EXTEND_TIMEOUT_USEC=30000000"])
    }

    /// The node ends.
    mutating func stopping() { tell(["STOPPING=1", "STATUS=finishing pending requests"]) }

    func close() { manager?.close() }

    private mutating func due() -> [String] {
        report.lines(node.vitals, nowNanos: SystemClock.monotonic.nanoseconds)
    }

    /// Returns whether the manager has heard it. One that cannot be reached is worth one line.
    @discardableResult
    private mutating func tell(_ lines: [String]) -> Bool {
        guard let manager, let refusal = manager.tell(lines) else { return true }
        if !hasFailed {
            logger.warning("cannot notify the service manager at \(manager.address): \(refusal)")
        }
        hasFailed = true
        return false
    }
}
