import Hooks
import Reactor

extension CoreState {
    var isAOFInUse: Bool { true }

    mutating func runAOFFeature() {
        if replay.isBusy { continueReplay() }
        if !logWaits.isEmpty { endLogWaits() }
        if feedsAOF || logRefusal != 0 { lookAtLogs() }
        if log.awaitsFullSync { restartAOFIfSynced() }
    }

    mutating func aofFeatureDeadline() -> Instant? {
        if replay.isBusy || feedsAOF && !maySleepOverAOF() { return .past }
        var deadline = Instant?.none
        if log.standing == .open || log.cannotOpen, let due = log.stream.deadline {
            deadline = Instant(nanoseconds: due)
        }
        for wait in logWaits.values { deadline = earlier(deadline, wait.deadline) }
        return deadline
    }
}
