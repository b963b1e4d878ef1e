import Logging
import Service
import Reactor

/// Logs once a second the progress of the AOF check that precedes loading. Used only by the thread that runs the check.
final class InspectionProgress {
    private let bytesTotal: Int
    private let logger: Logger
    private let beganSeconds = SystemClock.wallNanos / 1_000_000_000
    private var saidSeconds: Int64
    private var bytesDone = 0

    init(bytesTotal: Int, logger: Logger) {
        self.bytesTotal = bytesTotal
        self.logger = logger
        saidSeconds = beganSeconds
    }

    /// Counts `count` more bytes as checked.
    func add(_ count: Int) {
        bytesDone += count
        let seconds = SystemClock.wallNanos / 1_000_000_000
        guard seconds > saidSeconds else { return }
        saidSeconds = seconds
        let figures = LoadFigures(
            startedSeconds: beganSeconds, bytesTotal: bytesTotal, bytesLoaded: bytesDone, nowSeconds: seconds)
        logger.notice(
            "Checking the append-only file: \(FixedText.decimals(figures.percent, 2)) % of \(bytesTotal) bytes, \(figures.secondsLeft) s to go"
        )
    }
}
