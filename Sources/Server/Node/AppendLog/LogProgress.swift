import Logging
import Persistence
import Service
import Reactor

// How far the log has been loaded: its base, and then what happened since, as one.
extension LoadFigures {
    /// Of a start from a log; nil where none is being loaded.
    init?(logOf node: NodeContext, nowSeconds: Int64) {
        guard node.logFigures.isReplaying.load(ordering: .relaxed) else { return nil }
        let replay = node.logReplay.withLock { $0 }
        let base = node.persistence.loadFigures(nowSeconds: nowSeconds)
        self.init(
            startedSeconds: node.logFigures.replayStartedSeconds.load(ordering: .relaxed),
            bytesTotal: node.logStart.withLock { $0 }.bytes,
            bytesLoaded: replay.map { $0.baseBytes + $0.bytesLoaded } ?? base.bytesLoaded,
            nowSeconds: nowSeconds)
        (usedMemory, keysLoaded, keysExpired) = (base.usedMemory, base.keysLoaded, base.keysExpired)
    }
}

extension CoreState {
    /// Once a second while a log is loaded, on the first core. True if one is.
    mutating func reportLogProgress() -> Bool {
        guard let figures = LoadFigures(logOf: node, nowSeconds: now.rawValue / 1000) else { return false }
        if figures.bytesTotal > 0 {
            node.sink.logger(core: id.index).notice(
                "Loading the append-only file: \(FixedText.decimals(figures.percent, 2)) % of \(figures.bytesTotal) bytes, \(figures.secondsLeft) s to go"
            )
        }
        return true
    }
}
