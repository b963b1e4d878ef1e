extension CoreState {
    /// All participants are done and still hold their locks: appends the block. A step inside a transaction only adds to
    /// the transaction's block.
    mutating func publishBlock(of step: Step) {
        guard step.hasBlock else { return }
        let isDone = step.stage.outcome == .done
        // With a region's stamps and its transaction's other commands, a wave's only command is one block.
        if case .wave(let wave) = step.work, isDone, wave.command != nil {
            repeatCommands(of: wave, step)
            own.moveSpare(to: step, base)
        }
        guard step.parent == nil else { return }
        own.publishEffects(base)
        if step.block.publish(to: base.node.journal, for: step.audience) { base.noteLastWrite() }
        if case .wave(let wave) = step.work, isDone, wave.command == nil { record(wave, of: step) }
        if step.audience.contains(.aof) { own.journaling.mustWakeAOF = true }
    }
}
