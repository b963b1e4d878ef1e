import Logging
import Service
import Reactor

// What the log says about a pass of compaction that takes long: on its way, and at its end.

extension CoreState {
    /// How far the pass under way is.
    mutating func reportCompaction() {
        compaction.isReported = true
        compaction.nextReport = instant.advanced(byMillis: CompactionWork.reportMillis)
        let (percent, waste) = (shard.compactionPercent, megabytes(wastedBytes))
        node.sink.logger(core: id.index).notice(
            "Compacting memory: \(percent) % of the keys, \(waste) of waste left, at \(compaction.effort) % of the time"
        )
    }

    /// The pass is over, or is given up.
    mutating func reportCompactionEnd() {
        compaction.isReported = false
        compaction.nextReport = instant.advanced(byMillis: CompactionWork.reportPauseMillis)
        let seconds = Double(instant.nanoseconds(since: compaction.beganAt)) / 1e9
        let (before, now) = (megabytes(compaction.wastedBytesBefore), megabytes(wastedBytes))
        node.sink.logger(core: id.index).notice(
            "Memory compacted in \(FixedText.decimals(seconds, 1)) s: \(before) of waste before, \(now) now")
    }

    private func megabytes(_ bytes: Int) -> String { "\(FixedText.decimals(Double(bytes) / 1e6, 1)) MB" }
}
