import Bounds

/// Decides when the AOF is large enough for an automatic rewrite. Pure.
package struct RewriteRule {
    /// `auto-aof-rewrite-percentage`; 0: never.
    package var percentage: Int
    /// `auto-aof-rewrite-min-size`
    package var bytesMin: Int

    package init(percentage: Int, bytesMin: Int) { (self.percentage, self.bytesMin) = (percentage, bytesMin) }

    /// An AOF that is this many times larger than the data in memory holds mostly obsolete writes. A new base file never reaches the
    /// factor: its longest encoding of a number is three times the size in memory.
    static var wasteFactor: Int { Bound.fixed(4, .scale) }

    /// For so long, the AOF keeps what a flush has deleted, so that an operator can undo a mistake.
    static var undoSeconds: Int64 { Bound.fixed(3600, .promised) }

    /// The minimum time between the starts of two automatic rewrites. Without it, a small data set under heavy writes would be
    /// rewritten every second, at a tenth of a core's time, only to keep the AOF below a few hundred megabytes.
    package static var pauseSeconds: Int64 { Bound.fixed(5, .promised) }

    /// Seconds before the next attempt. Each failure leaves an incremental file, so the pause grows: to a minute after the fourth
    /// failure, then doubling up to an hour. It stays at a minute while writes are refused, since they may be waiting for a rewrite.
    package static func pause(afterFailures failures: Int, refusesWrites: Bool) -> Int64 {
        if failures == 0 { return 0 }
        if failures <= 3 { return pauseSeconds }
        return refusesWrites ? 60 : min(60 << Int64(min(failures - 4, 6)), 3600)
    }

    /// Why a rewrite is due; nil if none is.
    /// - Parameters:
    ///   - bytes: the current size of all AOF files.
    ///   - baseBytes: the size of all files after the last rewrite, or of the base file at startup.
    ///   - dataBytes: the memory that the data uses. Without it, the AOF would stay large after FLUSHALL until it had grown again.
    ///   - seconds: the time since the last rewrite began.
    ///   - secondsSinceDeletion: the time since the last `MassDeletion`.
    package func reason(
        bytes: Int, baseBytes: Int, dataBytes: Int, after seconds: Int64, secondsSinceDeletion: Int64 = .max
    ) -> String? {
        guard percentage > 0, bytes > bytesMin, seconds >= Self.pauseSeconds else { return nil }
        let base = max(1, baseBytes)
        let growth = (bytes - base) / max(1, base / 100)
        if growth >= percentage {
            return "on \(growth)% growth, from \(baseBytes) to \(bytes) bytes"
        }
        guard bytes / Self.wasteFactor > dataBytes, secondsSinceDeletion >= Self.undoSeconds else {
            return nil
        }
        return "of \(bytes) bytes, more than \(Self.wasteFactor) times the data's \(dataBytes)"
    }
}

/// When keys were last deleted in bulk: by a flush, or by anything that took a quarter of the data. The node's start counts too, since the
/// AOF may end with a flush.
struct MassDeletion {
    private var second: Int64?
    private var flushCount: UInt64 = 0
    private var peakBytes = 0

    /// Takes the present figures, and returns the seconds since then.
    mutating func age(at now: Int64, dataBytes: Int, flushCount: UInt64) -> Int64 {
        let hasFlushed = exchange(&self.flushCount, with: flushCount) != flushCount
        peakBytes = max(peakBytes, dataBytes)
        if let second, second <= now, !hasFlushed, dataBytes >= peakBytes / 4 * 3 { return now - second }
        (second, peakBytes) = (now, dataBytes)
        return 0
    }
}
