import Hooks

// Posting to other cores.
extension CoreBase {
    /// Has another core, or this one a little later, do something. Nobody waits for it.
    mutating func tell(_ core: CoreID, isQuiet: Bool = false, _ body: @escaping CoreState.CoreTask<Void>) {
        // Rounds are counted from 1: round 0 is not answered.
        let message = Message.control(ControlCall(origin: id, round: 0, core: core, body: { body(&$0) }))
        if isQuiet { outbox.postQuietly(message, to: core) } else { outbox.post(message, to: core) }
    }

    mutating func tellAllCores(_ body: @escaping CoreState.CoreTask<Void>) {
        for core in 0..<coreCount { tell(CoreID(core), body) }
    }

    /// Whoever sees an effect of this turn also sees what this core has asked of others so far (`PostOffice`).
    @inline(__always)
    mutating func requestFence() {
        if coreCount > 1, tuning.ordersMultiShardCalls { office.needsFence = true }
    }

    mutating func tell(_ step: Step, _ message: StepMessage) {
        for part in step.parts where !part.isLast { outbox.post(.step(message, step), to: part.core) }
    }
}
