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
        case .release: if step.part(of: base.id).state != .refused { release(step) }
        case .withdraw: withdraw(step)
        }
    }

    // MARK: The origin

    private mutating func follow(answer: Outcome, of step: Step) {
        var outcome = answer
        if step.stage.awaitsLastLock {
            for part in step.parts { step.audience.formUnion(part.audience) }
            step.isTracked = step.parts.contains(where: \.isTracked)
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
        case .run(let phase): begin(phase, of: step)
        case .decide: follow(step.handle(.decided(writers: decide(step)), on: base.id), of: step)
        case .hold: if let hold = step.work.heldLocks { begin(hold, of: step) } else { reply(to: step) }
        case .reply, .replyAndRelease:
            finish(step)
            if next == .replyAndRelease || step.releasesTogether { base.tell(step, .release) }
        case .release: base.tell(step, .release)
        }
    }

    /// Sends a phase to the parts that have something to do in it, and answers for the others.
    private mutating func begin(_ phase: Phase, of step: Step) {
        // Under a memory limit, the destination of a RENAME counts what has moved in a phase of its own.
        guard case .planned(let command, _) = step.work, phase != .read,
            !command.id.isRename || base.tuning.maxMemory == 0 && !own.memory.groups.isInUse
                || step.parts.contains(where: \.hasLeft)
        else {
            return base.tell(step, .run(phase))
        }
        let isOnlyStore = phase == .store && step.parts.count(where: \.hasResult) == 1
        var idleCount = 0
        for part in step.parts {
            if part.hasLeft || part.isIdle(in: phase) {
                idleCount += 1
                guard phase == .apply, !part.hasLeft, !step.releasesTogether else { continue }
                base.outbox.post(.step(.release, step), to: part.core)
            } else {
                // No other part can fail, so this one will have nothing to take back.
                part.hasLeft = isOnlyStore && !step.releasesTogether && !part.hasRemovals
                base.outbox.post(.step(.run(phase), step), to: part.core)
            }
        }
        for _ in 0..<idleCount { follow(step.handle(.answered(.done), on: base.id), of: step) }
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
        if step.dependence == .alone { release(step) }
    }

    /// The step has got its keys here.
    private mutating func arrive(_ step: Step) {
        let part = step.part(of: base.id)
        precondition(part.state == .waiting, "a part gets its keys once")
        part.state = .holding
        base.readClock(for: part, of: step)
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
        if part.hasLeft || (phase == .apply || phase == .undo) && !step.releasesTogether { release(step) }
    }

    /// Frees the shard ahead of the step's other parts, or leaves the queue for it.
    private mutating func withdraw(_ step: Step) {
        let part = step.part(of: base.id)
        guard part.state == .waiting || part.state == .holding, let place = part.place else { return }
        if exchange(&part.state, with: .refused) == .waiting {
            base.outbox.post(.step(.answer(.done), step), to: step.origin)
            own.blocks.steps.removeAll { $0 === step }
        }
        guard own.locks.holder(of: nil) !== step else { return release(step) }
        part.place = nil
        base.expiryPins.end(part.expiryPin.take())
        grant(own.locks.withdraw(place))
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
                if next.dependence == .alone { ended.append(next) }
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

}
