import Hooks

// Posting to other cores.
extension CoreBase {
    /// Has another core, or this one a little later, do something. Nobody waits for it.
    package mutating func tell(
        _ core: CoreID, isQuiet: Bool = false, _ body: @escaping CoreState.CoreTask<Void>
    ) {
        // Questions are counted from 1: question 0 is not answered.
        let message = Message.control(ControlCall(origin: id, question: 0, core: core, body: { body(&$0) }))
        if isQuiet { outbox.postQuietly(message, to: core) } else { outbox.post(message, to: core) }
    }

    package mutating func tellAllCores(_ body: @escaping CoreState.CoreTask<Void>) {
        for core in 0..<coreCount { tell(CoreID(core), body) }
    }

    /// Whoever sees an effect of this turn also sees what this core has asked of others so far (`PostOffice`).
    @inline(__always)
    package mutating func requestFence() {
        if coreCount > 1 { office.needsFence = true }
    }

    mutating func tell(_ step: Step, _ message: StepMessage) {
        for part in step.parts where !part.hasLeft { outbox.post(.step(message, step), to: part.core) }
    }

    /// Whether a message to a core is on its way, from this core or any other.
    package func hasMail(for core: CoreID) -> Bool { outbox.hasMail(for: core) || office.hasMail(for: core) }
}
