import Hooks
import Synchronization

// What a failing AOF means for all cores.
extension CoreState {
    /// Writes are refused on all cores while the AOF cannot be written.
    mutating func lookAtLogs() {
        var refusal = node.aofStatus.refusal.load(ordering: .relaxed)
        if refusal == 0 { refusal = node.logFigures.startRefusal.load(ordering: .relaxed) }
        guard refusal != logRefusal else { return }
        // A log that begins holds nothing until its first base is whole.
        if refusal == 0, node.logFigures.isBeginning.load(ordering: .relaxed) { return }
        logRefusal = refusal
        if refusal != 0 { conditions.insert(.cannotLog) } else { conditions.remove(.cannotLog) }
    }

    /// A step of the manifest has failed. If the next start would go by another one than this node, nothing more is acknowledged.
    mutating func stopIfManifestIsLost() {
        guard node.logFolder.isLost.load(ordering: .relaxed) else { return }
        giveUpLog("the manifest in \(node.logFolder.path) cannot be restored")
    }
}
