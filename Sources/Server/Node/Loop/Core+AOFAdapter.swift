import Persistence
import Reactor
import Replication

// Lends the ring to the AOF.
extension Core where Ring: ~Copyable {
    /// The turn's writes go to the AOF. Before the replies are flushed, so that those that may go leave in this turn.
    mutating func writeAOF() {
        let isBesideSnapshot = state.snapshots.hasShare
        state.own.publishEffects(state.base)
        guard state.aof.holdsWriter || state.writesAOF && (state.aof.isWriterReturned || !state.mayShareAOF)
        else {
            if state.aof.writeShared(to: &ring, at: &state.base.instant, isBesideSnapshot: isBesideSnapshot) {
                wakeCoresAwaitingAOF()
            }
            return state.controlPlane.performAOFActions(on: &state)
        }
        let end = state.base.node.journal.endForAOF
        state.readJournalForAOF()
        let hasChanged = state.aof.write(
            to: &ring, at: &state.base.instant, isBesideSnapshot: isBesideSnapshot)
        didWriteAOF(hasStatusChanged: hasChanged, upTo: end)
        guard state.aof.mayShareWriter, state.mayShareAOF else { return }
        state.aof.shareWriter(
            &ring, position: state.replication.positionToSave(at: state.base.node.journal.offset))
    }

    @inline(never)
    mutating func aofFileEvent(_ event: Event) {
        state.aof.fileEvent(event, &ring, at: state.base.instant)
        state.own.journaling.mustWakeAOF = true
        state.controlPlane.performAOFActions(on: &state)
    }

    /// The node stops: what is still to be written goes to the disk before the core ends. If that fails, the exit status says so.
    mutating func finishAOF() {
        let isWorking = state.aof.writer.isWorking
        if isWorking { state.closeAOFCursor(isLast: true) }
        let isSafe = state.aof.finish(
            &ring, &events, at: &state.base.instant, timeoutSeconds: state.base.tuning.shutdownSeconds)
        if !isSafe { state.base.node.exitCode.store(1, ordering: .releasing) }
        if isWorking { didWriteAOF(hasStatusChanged: true, upTo: 0) }
    }

    /// - Parameter end: the journal position that covers all that a replica has applied.
    private mutating func didWriteAOF(hasStatusChanged: Bool, upTo end: Int64) {
        if state.replication.isReplica, state.aof.hasRead(upTo: end) {
            state.replication.followSyncedOffset(aof: state.aof.durablePosition)
        }
        if hasStatusChanged { wakeCoresAwaitingAOF() }
        state.controlPlane.performAOFActions(on: &state)
    }
}
