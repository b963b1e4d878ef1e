import Reactor
import Scripting

// The exclusive step: see `ExclusiveState`.
extension CoreState {
    /// The holder under which a script may start now; nil if it has to wait for a step.
    mutating func joinExclusiveStep(needing shards: ShardSet) -> Transaction? {
        guard exclusive.isServing, exclusive.isOpen, scripting.suspended == nil,
            let holder = scripting.stepHolder
        else { return nil }
        guard holder.shards.isSuperset(of: shards) else {
            exclusive.end()
            return nil
        }
        holder.time = max(holder.time, now)
        return holder
    }

    /// The request at hand is dispatched again inside a step.
    mutating func awaitExclusiveStep(_ index: Int, needing shards: ShardSet) -> Progress {
        exclusive.wanted = shards.union(exclusive.wanted ?? shards, coreCount: coreCount)
        block(slot: index)
        exclusive.enqueue(connections[index].socket)
        if exclusive.stage == .idle { beginExclusiveStep() }
        return .stopBefore
    }

    private mutating func beginExclusiveStep() {
        let call = holdShards(for: nil, on: id, shards: exclusive.wanted ?? .all)
        (exclusive.stage, scripting.stepHolder) = (.locking, call.transaction)
        launch(call)
    }

    /// A script of the step has ended. Others may start for a millisecond from the end of the first.
    mutating func endScriptOfStep(_ call: MultiCall) {
        publishBlock(of: call)
        call.block.reopen()
        if shard.awaited.hasWritten { exclusive.end() }
        guard exclusive.stage == .locked(until: nil) else { return }
        let (until, isEndless) = Cycles.now().addingReportingOverflow(tuning.milliCycles)
        exclusive.stage = .locked(until: isEndless ? .max : until)
    }

    fileprivate mutating func endExclusiveStep() {
        if let holder = scripting.stepHolder.take() { letGo(holder) }
        exclusive.stage = .idle
        if exclusive.hasWaiting { beginExclusiveStep() } else { exclusive.wanted = nil }
    }
}

extension Core where Ring: ~Copyable {
    /// Lets the waiting clients go on while the step is open, and ends it unless a script is still under way.
    @inline(never)
    mutating func runExclusiveStep() {
        while state.exclusive.isOpen, state.scripting.suspended == nil, let client = state.exclusive.dequeue()
        {
            state.unblock(client)
            state.exclusive.isServing = true
            resume()
            state.exclusive.isServing = false
        }
        if state.scripting.suspended == nil { state.endExclusiveStep() }
    }
}
