import Hooks
import Reactor

extension CoreState {
    var isSnapshotsInUse: Bool { true }

    mutating func runSnapshotsFeature() {
        if snapshots.isWalking {
            continueShare()
            followCongestion()
        }
        if loading != nil { continueLoading() }
    }

    mutating func snapshotsFeatureDeadline() -> Instant? {
        if isSnapshotBusy || loading?.isStarved == false { return .past }
        guard let share = snapshots.share, !share.hasEnded, share.restsUntil > instant else { return nil }
        return share.restsUntil
    }
}
