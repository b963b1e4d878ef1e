import Hooks
import Reactor

// Appending the blocks of steps and waves, and what has waited for them.
extension CoreState {
    /// All participants are done and still hold their locks: appends the block. A step inside a transaction only adds to
    /// the transaction's block.
    mutating func publishBlock(of step: Step) {
        guard step.hasBlock else { return }
        // With a region's stamps and its transaction's other commands, a divided command is one block.
        if case .divided(let work) = step.work, step.stage.outcome == .done { repeatCommand(of: work, step) }
        if case .planned(let command, let planning) = step.work, planning.isVerbatim,
            step.stage.outcome == .done,
            step.parts.contains(where: \.hasChanged)
        {
            let request = step.request
            own.journaling.spare.repeatCall(base.call(command, request.arguments, of: step))
            own.moveSpare(to: step, base)
        }
        guard step.parent == nil else { return }
        own.publishEffects(base)
        if step.block.publish(to: base.node.journal, for: step.audience) { base.noteLastWrite() }
        if step.audience.contains(.aof) { own.journaling.mustWakeAOF = true }
    }

    // MARK: The block of a wave

    /// At the end of a turn. The core's other records go first, since a block may have used their keys.
    @inline(never)
    mutating func countDownBlocks() {
        own.publishEffects(base)
        while let block = own.blocks.served.popLast() {
            guard let (followers, audience) = block.countDown(into: base.node.journal) else { continue }
            own.blocks.served += followers
            if audience.contains(.aof) { own.journaling.mustWakeAOF = true }
            for core in block.cores { base.outbox.post(.appended(block), to: core) }
        }
    }

    /// Has a core do something once a block is in the journal. The block must still await this core.
    mutating func tell(_ core: CoreID, after block: WaveBlock?, _ body: @escaping CoreTask<Void>) {
        guard let block else { return base.tell(core, body) }
        let call = ControlCall(origin: base.id, question: 0, core: core, body: { body(&$0) })
        own.blocks.held.append((block, .control(call), core))
    }

    /// A batch has come back. False unless some replies have to wait for its block; the others are delivered then.
    @inline(never)
    mutating func holdReplies(of batch: HopBatch) -> Bool {
        guard let block = batch.block.take(), batch.body.requests.contains(where: \.isHeld) else {
            return false
        }
        guard !block.isAppended else {
            guard !caching.trackers.isEmpty else { return false }
            // Its invalidations may lie in the inbox, behind fences that are sealed by now.
            base.office.needsFence = true
            base.outbox.postInOrder(.replies(batch), to: base.id)
            return true
        }
        batch.body.releaseCharges()
        var start = 0
        for end in 0...batch.body.requests.count
        where end == batch.body.requests.count || batch.body.requests[end].isHeld {
            if start < end { deliver(start..<end, of: batch.body) }
            for index in start..<end { batch.body.requests[index].asker = .nobody }
            start = end + 1
        }
        own.blocks.held.append((block, .replies(batch), base.id))
        return true
    }

    mutating func noteAppended(_ block: WaveBlock) {
        own.locks.removeMarks(of: block)
        base.outbox.writeOrder.remove(block)
        while let index = own.blocks.held.firstIndex(where: { $0.block === block }) {
            let (_, message, core) = own.blocks.held.remove(at: index)
            if core == base.id { handle(message) } else { base.outbox.post(message, to: core) }
        }
        if !own.waiterQueues.deferred.isEmpty { serveDeferredWaiters() }
        if !own.blocks.steps.isEmpty { grant(exchange(&own.blocks.steps, with: []).map { .step($0) }) }
    }
}
