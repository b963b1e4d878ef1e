import Commands
import Reactor

// The messages of a step: what its origin and its shards do with them. `Stage` says which comes next.
extension CoreState {
    mutating func receive(_ message: StepMessage, of step: Step) {
        switch message {
        case .run(.first): queue(step)
        case .run where step.part(of: base.id).state == .refused:
            base.outbox.post(.step(.answer(.done), step), to: step.origin)
        case .run(let phase): run(phase, of: step)
        case .answer(let outcome): follow(answer: outcome, of: step)
        case .release:
            let part = step.part(of: base.id)
            // The other side of a relay has refused, while this one still waits.
            if part.state == .waiting { part.state = .refused }
            if part.state != .refused { release(step) }
        case .ready, .visit:
            if case .ready = message { noteReady(step) } else { visit(step) }
            if step.part(of: base.id).isLast { release(step) }
        }
    }

    // MARK: The origin

    private mutating func follow(answer: Outcome, of step: Step) {
        var outcome = answer
        if step.stage.awaitsLastLock {
            for part in step.parts { step.audience.formUnion(part.audience) }
            if case .task(let task, _) = step.work { StepTask.of(task).whileHeld(&self) }
            base.settleTime(of: step)
            // Some time may have passed since the first core looked at what is watched there.
            if !step.isDoneInFirstPhase, step.work.transaction?.watched.hasExpired(at: step.now) == true {
                outcome = max(outcome, .aborted)
            }
        }
        follow(step.handle(.answered(outcome), on: base.id), of: step)
    }

    private mutating func follow(_ next: Stage.Next, of step: Step) {
        switch next {
        case .wait: break
        case .run(let phase): base.tell(step, .run(phase))
        case .decide: follow(step.handle(.decided(writers: decide(step)), on: base.id), of: step)
        case .hold: if let hold = step.work.heldLocks { begin(hold, of: step) } else { reply(to: step) }
        case .reply, .replyAndRelease:
            finish(step)
            let isRefusedRelay = step.stage.outcome == .busy && step.work.relay != nil
            if next == .replyAndRelease || step.hasBlock || isRefusedRelay { base.tell(step, .release) }
        case .release: base.tell(step, .release)
        }
    }

    /// All parts are done.
    mutating func finish(_ step: Step) {
        publishBlock(of: step)
        if step.isWrite {
            base.node.multiWrites.end(on: base.id)
            noteWrite(of: step.client.socket)
        }
        reply(to: step)
    }

    /// Ends a step that holds its keys until then.
    /// - Parameter isOnlyHere: it has only this core's shard, which is free when this returns.
    package mutating func letGo(of step: Step, isOnlyHere: Bool = false) {
        let next = step.handle(.letGo, on: base.id)
        if isOnlyHere, next == .release { release(step) } else { follow(next, of: step) }
    }

    // MARK: A shard

    /// Takes the step's place among those that want its keys.
    private mutating func queue(_ step: Step) {
        let part = step.part(of: base.id)
        precondition(part.state == .waiting && part.place == nil, "a part asks for its keys once")
        if case .applying(let phase) = step.work { takeShares(of: phase, for: part, step) }
        base.queueTime(of: part, step)
        guard base.takesLocks(step) else { return arrive(step) }
        var list = own.borrowKeys()
        let hasKeys = own.listLockKeys(of: part, step, in: &list, base)
        if step.dependence == .alone, !own.locks.areLocked(hasKeys ? list : nil) {
            own.giveBack(&list)
            arrive(step)
            return serveWaiters()
        }
        let (place, holds) = own.locks.announce(step, keys: hasKeys ? list : nil)
        own.giveBack(&list)
        part.place = place
        guard holds, !own.awaitsMarks(step, base) else { return }
        arrive(step)
        if step.dependence == .alone || part.isLast { release(step) }
    }

    /// The step has got its keys here.
    private mutating func arrive(_ step: Step) {
        let part = step.part(of: base.id)
        precondition(part.state == .waiting, "a part gets its keys once")
        part.state = .holding
        base.readClock(for: part, of: step)
        if case .relay = step.work { return announceSide(of: step) }
        own.joinBlock(of: step, part)
        run(.first, of: step)
    }

    private mutating func run(_ phase: Phase, of step: Step) {
        let part = step.part(of: base.id)
        precondition(part.state == .holding, "a part runs while it holds its keys")
        own.attributeWrites(to: step.client.socket, on: step.origin)
        let began = Cycles.now()
        let isRefused = phase == .first && step.work.writesAtOnce && step.settle(.runs) == .isRefused
        let outcome = isRefused ? .busy : run(phase, part, of: step)
        part.cycles &+= Cycles.now() &- began
        own.endAttribution()
        base.outbox.post(.step(.answer(outcome), step), to: step.origin)
        if phase == .apply || phase == .undo, !step.hasBlock { release(step) }
    }

    /// Frees the step's keys here, and serves those who have waited for them.
    private mutating func release(_ step: Step) {
        chooseExpiryView(for: step.flags)
        var (first, ended) = (Optional(step), [Step]())
        while let step = first.take() ?? ended.popLast() {
            let part = step.part(of: base.id)
            precondition(
                part.state == .holding || part.state == .refused,
                "a part releases its keys once, and after it has got them")
            if part.state == .holding { part.state = .released }
            base.expiryPins.end(part.expiryPin.take())
            own.keepStores(of: part, step, base)
            guard let place = part.place.take() else { continue }
            if case .relay = step.work { own.recordExpired(of: part, base) }
            if own.locks.keys(of: place) == nil {
                // Both have waited, and the next step may take the whole shard again.
                if own.effects.isOn { own.expireBetweenSteps(base) }
                own.evictBetweenSteps(mode, &base)
            }
            if !own.waiterQueues.queued.isEmpty { serveDeferredWaiters(after: step) }
            serve(own.locks.finish(place), ended: &ended)
        }
    }

    /// - Parameter ended: gets the steps that are to be released.
    private mutating func serve(_ grants: [Locks.Grant], ended: inout [Step]) {
        for grant in own.inOrderOfArrival(grants) {
            switch grant {
            case .step(let next) where own.awaitsMarks(next, base): break
            case .step(let next) where next.part(of: base.id).state == .refused: ended.append(next)
            case .step(let next):
                own.locks.setUnused(false, next.part(of: base.id).place)
                arrive(next)
                if next.dependence == .alone || next.part(of: base.id).isLast { ended.append(next) }
            case .request(let batch): serveWaiting(batch)
            }
        }
    }

    /// A step that holds the whole shard keeps only these keys. Its earlier scripts may have written any other.
    mutating func narrow(_ step: Step, to keys: [Locks.Key]) {
        guard let place = step.part(of: base.id).place else { return }
        scripting.narrowed = step.part(of: base.id)
        grant(own.locks.narrow(place, to: keys))
        serveDeferredWaiters()
    }

    mutating func grant(_ grants: [Locks.Grant]) {
        var ended: [Step] = []
        serve(grants, ended: &ended)
        for step in ended { release(step) }
    }

    // MARK: A relay, whose sides need no origin between their phases

    private mutating func announceSide(of step: Step) {
        // The other side may start at once. So this core's earlier writes must be in the journal, and its invalidations on their way.
        own.publishEffects(base)
        if !own.isUnobserved(base), let other = step.parts.first(where: { $0.core != base.id }) {
            base.outbox.post(.step(.ready, step), to: other.core)
        } else if base.clock.now < base.clock.present {
            // It can catch up with the present only when the envelope that has brought it is done.
            base.outbox.post(.step(.ready, step), to: base.id)
        } else {
            noteReady(step)
        }
    }

    /// One side holds its keys. The batch starts on the core that learns of the last.
    private mutating func noteReady(_ step: Step) {
        guard
            step.work.relay?.readySides.add(1, ordering: .acquiringAndReleasing).newValue == step.parts.count
        else { return }
        base.settleTime(of: step)
        visit(step)
    }

    /// Runs what the batch can do here, and sends it on. The caller releases the keys if the part `isLast`.
    private mutating func visit(_ step: Step) {
        guard let relay = step.work.relay else {
            preconditionFailure("only a relay travels between its shards")
        }
        let side = step.parts[0].core == base.id ? 0 : 1
        let part = step.parts[side]
        precondition(part.state == .holding, "a relay runs where it holds its keys")
        let groupMoveEndings = exchange(&step.groupMoveEndings, with: [])
        var next = RelayBatch.Next.serveWaiters
        while next == .serveWaiters || next == .makeRoom {
            if next == .serveWaiters { own.recordExpired(of: part, base) }
            var terms = RelayBatch.Terms(
                side: side, mayLeave: own.isUnobserved(base), cyclesMax: base.tuning.milliCycles)
            if relay.batch.hasJudgedResults(on: side) {
                noteSituation(
                    "a relay on a full node must keep its keys",
                    if: own.isOverMemory(base) && !relay.batch.mayLoseKeys(on: side))
                // Between two members the batch's keys may be evicted too, since they may be all there are.
                own.locks.setUnused(own.isOverMemory(base) && relay.batch.mayLoseKeys(on: side), part.place)
                defer { own.locks.setUnused(false, part.place) }
                judgeResults(of: relay.batch, like: relay.lastResults[side].member, &terms)
            }
            chooseExpiryView(for: step.flags)
            next = relay.batch.visit(
                terms, on: &own.shard, effects: &own.effects, spare: &own.journaling.spare, clock: Cycles.now)
            let moved = relay.batch.takeMovedBytes()
            own.noteMove(of: moved.stored)
            if moved.removed > 0, base.tuning.maxMemory > 0 { own.memory.publish(own.shard) }
            if moved.removed > 0 { base.node.memory.endMove(of: moved.removed) }
            while let move = relay.batch.takeGroupMove() {
                step.groupMoveEndings.append(own.memory.beginMove(move))
            }
            if next == .serveWaiters { serveDeferredWaiters(after: step) }
        }
        if !groupMoveEndings.isEmpty {
            own.memory.reviewChangedGroups(on: &own.shard)
            for end in groupMoveEndings { end() }
        }
        if relay.batch.hasJudgedResults(on: side) {
            part.resultWindow = own.resultWindow(after: relay.lastResults[side], of: relay.batch)
        }
        // This core's notifications must reach a third core before the reply does.
        if base.coreCount > 2, !own.isUnobserved(base) { base.requestFence() }
        part.isLast = next != .travel
        guard next == .finish else {
            return base.outbox.post(.step(.visit, step), to: step.parts[1 - side].core)
        }
        base.tell(step, .release)
        base.outbox.post(.step(.answer(.done), step), to: step.origin)
    }
}
