/// When a log has become large enough for a rewrite by itself. Pure.
package struct RewriteRule {
    /// `auto-aof-rewrite-percentage`; 0: never.
    package var percentage: Int
    /// `auto-aof-rewrite-min-size`
    package var bytesMin: Int

    package init(percentage: Int, bytesMin: Int) { (self.percentage, self.bytesMin) = (percentage, bytesMin) }

    /// A log that is so many times larger than the data is mostly about what is gone. A fresh base is never: its longest
    /// form of a number is three times what memory holds.
    static let wasteFactor = 4

    /// At least so many seconds lie between the begins of two rewrites. Small data that clients change as fast as they can
    /// would be written anew each second, which took a tenth of the core, only to keep the log below some hundred megabytes.
    package static let pauseSeconds: Int64 = 5

    /// Seconds before the next attempt. Each failure leaves a generation of files, so the pauses grow: after the third to a minute,
    /// and from there to an hour, or not at all while writes are refused until one succeeds.
    package static func pause(afterFailures failures: Int, refusesWrites: Bool) -> Int64 {
        if failures == 0 { return 0 }
        if failures <= 3 { return pauseSeconds }
        return refusesWrites ? 60 : min(60 << Int64(min(failures - 4, 6)), 3600)
    }

    /// Why a rewrite is due; nil if none is.
    /// - Parameters:
    ///   - bytes: of all files now.
    ///   - baseBytes: of all files after the last rewrite, or of the base at the start.
    ///   - dataBytes: memory behind the data. Without it a log whose data has been flushed would stay until as much had
    ///     been written again.
    ///   - seconds: since the last rewrite began.
    package func reason(bytes: Int, baseBytes: Int, dataBytes: Int, after seconds: Int64) -> String? {
        guard percentage > 0, bytes > bytesMin, seconds >= Self.pauseSeconds else { return nil }
        let base = max(1, baseBytes)
        let growth = (bytes - base) / max(1, base / 100)
        if growth >= percentage {
            return "on \(growth)% growth, from \(baseBytes) to \(bytes) bytes"
        }
        guard bytes / Self.wasteFactor > dataBytes else { return nil }
        return "of \(bytes) bytes, more than \(Self.wasteFactor) times the data's \(dataBytes)"
    }
}
