import Persistence
import Reactor

extension CoreState {
    // MARK: The loop

    @inline(never)
    mutating func snapshotFileEvent(_ event: Event) {
        snapshots.handle(event, at: base.moment)
        controlPlane.performSnapshotActions(on: &self)
    }

    /// Before a write, while `snapshots.isWalking`.
    mutating func weighHeld() { if snapshots.checkCongestion() { pause.isCongested = true } }

    mutating func applySnapshotSettings() {
        snapshots.apply(base.tuning.snapshots)
        controlPlane.performSnapshotActions(on: &self)
    }

    // MARK: For other features

    mutating func beginLoading(_ job: LoadJob) {
        snapshots.beginLoading(job)
        controlPlane.performSnapshotActions(on: &self)
    }
}

extension Core where Ring: ~Copyable {
    /// Hands the ring the file operations of this turn.
    mutating func performSnapshotSteps() {
        guard state.base.active.contains(.snapshots) else { return }
        let sharesLockedMemory = state.admin.ringFeatures?.sharesLockedMemory == true
        if state.snapshots.submitOperations(to: &ring, sharesLockedMemory: sharesLockedMemory) {
            state.choosePriority(usedNanos: ring.processorNanos())
        }
    }
}
