import Glibc
import Service
import Logging
import Reactor

/// Keeps the service manager informed while a node runs. Main thread only; silent where there is no manager.
struct ServiceVoice {
    private let manager: ServiceManager?
    private let node: NodeContext
    private let logger: Logger
    private var report: ServiceReport
    private var hasFailed = false
    /// It has been said that clients are served.
    private var isReady = false
    /// When it was last said that the data is still being loaded, or written before the end.
    private var excuse: (status: String, nanos: UInt64)?

    /// While the data is being loaded: how often to look whether it is there, and to ask for patience.
    private static let lookNanos: UInt64 = 50_000_000
    private static let excuseNanos: UInt64 = 10_000_000_000

    init(manager: ServiceManager?, node: NodeContext, logger: Logger) {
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
        if manager == nil { return nil }
        return isReady ? report.intervalNanos : Self.lookNanos
    }

    /// Whatever is due. Once the data is there: that clients are served from now on.
    mutating func beat() {
        guard manager != nil else { return }
        if node.persistence.isAskedToStop.load(ordering: .relaxed) {
            askForPatience("saving data before shutdown")
        }
        if isReady {
            tell(due())
            return
        }
        guard node.isServing.load(ordering: .acquiring) else { return askForPatience("loading the data") }
        // Said again until the manager has heard it: it may be behind, and waits for nothing else.
        isReady = tell(["READY=1", "MAINPID=\(getpid())"] + due())
        if !isReady { report.forgetStatus() }
    }

    /// Loading may take longer than the manager would wait for a start, and the last snapshot longer than for an end.
    private mutating func askForPatience(_ status: String) {
        let now = SystemClock.monotonic.nanoseconds
        if let excuse, excuse.status == status, now - excuse.nanos < Self.excuseNanos { return }
        excuse = (status, now)
        report.forgetStatus()
        tell(["STATUS=\(status)", "EXTEND_TIMEOUT_USEC=30000000"])
    }

    /// The node ends.
    mutating func stopping() { tell(["STOPPING=1", "STATUS=finishing pending requests"]) }

    func close() { manager?.close() }

    private mutating func due() -> [String] {
        let vitals = ServiceReport.Vitals(
            connections: node.connections,
            keys: node.cores.reduce(0) { $0 + $1.keys.load(ordering: .relaxed) },
            rounds: node.cores.map { $0.rounds.load(ordering: .relaxed) })
        return report.lines(vitals, nowNanos: SystemClock.monotonic.nanoseconds)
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
