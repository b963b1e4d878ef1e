import Logging
import Service
import Reactor

/// Says once a second how far the look through a log is that precedes its loading. Used by the thread that looks.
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

    /// So many bytes more have been looked at.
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
