import Commands
import Hooks
import Keyspace
import Service
import Wire

// What a phase of a step does to one shard, and how the origin makes the reply of the parts' results.
extension CoreState {
    /// On the shard's owner, or on the core that has borrowed the shard.
    mutating func run(_ phase: Phase, _ part: Part, of step: Step) -> Outcome {
        chooseExpiryView(for: step.flags)
        own.beginCollecting(for: part, base)
        defer { own.endCollecting(for: step, base) }
        switch step.work {
        case .planned(let command, let planning): return run(phase, part, command, planning, of: step)
        case .divided(let work): return run(phase, part, work, of: step)
        case .applying: applyShares(of: part)
        case .hold(let hold):
            if let transaction = hold.transaction, isAborted(transaction) { return .aborted }
        case .task(let task, _): if phase == .first { performTask(StepTask.of(task).body) }
        }
        return .done
    }

    /// The journal has all of this core's writes before a task, and after it.
    mutating func performTask(_ body: (inout CoreState) -> Void) {
        own.publishEffects(base)
        body(&self)
        own.publishEffects(base)
    }

    // MARK: An MSET that is a step
    //
    // Only storing shows whether a shard has room for its share. So each keeps what the keys held before, and all give that back if one
    // of them has had no room.

    mutating func run(_ phase: Phase, _ part: Part, ofMSET body: borrowing HopBatch.Body, _ step: Step)
        -> Outcome
    {
        let time = step.time.moved(to: step.now(of: part))
        let request = body.requests[0]
        let share = request.call(body.arguments(of: request), at: time, base.tuning)
        guard phase == .first else {
            MultiKey.takeBackPairs(exchange(&part.replaced, with: []), of: share, on: &own.shard)
            return .done
        }
        guard let replaced = MultiKey.storePairsForNow(share, on: &own.shard) else { return .noRoom }
        (part.replaced, part.hasChanged) = (replaced, true)
        // Its keyspace events are made after its reply, but its invalidations must not come that late.
        for index in share.keyIndices where own.shard.observation.isActive {
            own.shard.noteChange(of: share.arguments[index], in: share.database.number)
        }
        if own.shard.eventClasses.rawValue != 0 { part.announced = RequestCopy(share.arguments) }
        stamp(body, at: time.now)
        return .done
    }

    /// On the origin, when all parts have answered: writes a share's reply. The first share counts the command.
    mutating func answerShare(ofMSET body: inout HopBatch.Body, _ step: Step) {
        var reply = ordering.borrowWriter(version: step.client.version)
        defer { ordering.giveBack(&reply) }
        if step.stage.outcome == .done {
            reply.ok()
        } else {
            MultiKey.refuseForMemory(
                body.call(of: body.requests[0], at: base.now, base.tuning), reply: &reply)
        }
        body.replies.raw(reply.buffer.bytes)
        body.endReply()
        guard body.requests[0].asker.isWholeCall else { return }
        let cycles = step.parts.reduce(0) { $0 &+ $1.cycles }
        base.noteShared(StatIndex(.mset), cycles: cycles, reply: reply.buffer.bytes)
        base.noteLatency(cycles, .mset)
        if base.belongsInSlowLog(cycles, .mset) { body.noteSlow(command: 0, cycles: max(1, cycles)) }
    }

    // MARK: Planned commands

    private mutating func run(
        _ phase: Phase, _ part: Part, _ command: StepCommand, _ planning: Planning, of step: Step
    ) -> Outcome {
        let request = step.request
        let whole = base.call(command, request.arguments, of: step, at: step.now(of: part))
        // Whoever repeats a write sees expired keys, so each one that it finds is removed, even during a pause.
        let (keepsExpired, changes) = (own.shard.keepsExpired, own.shard.changes)
        if step.isWrite, own.effects.isOn { own.shard.keepsExpired = false }
        defer {
            own.shard.keepsExpired = keepsExpired
            if phase != .first, phase != .read, own.shard.changes != changes { part.hasChanged = true }
        }
        switch phase {
        case .first where !step.isTimed && !(part.hasFenceTime && command.readsAtOnce): return .needsTime
        case .first, .read:
            let keys =
                part.keyIndices
                ?? whole.keyIndices.filter { base.owner(of: request.arguments[$0]) == part.core }
            let room = part.charge?.account.room.bytes ?? .max
            part.images = planning.plan.read(
                whole, keys: keys, replyRoom: room, on: &own.shard, effects: &own.effects)
        case .store:
            guard command.id.isRename else { return storeWrites(part, of: whole, step) }
            let before = own.shard.usedBytes
            let move = GroupMove(from: request.arguments[1], to: request.arguments[2], on: own.shard)
            let outcome = storeWrites(part, of: whole, step)
            part.bytesMoved = max(0, own.shard.usedBytes - before)
            own.noteMove(of: part.bytesMoved)
            if let move = move?.measured(on: own.shard) {
                step.groupMoveEndings.append(own.memory.beginMove(move))
            }
            return outcome
        case .apply:
            let wasStored = part.stores != nil
            guard wasStored || storeWrites(part, of: whole, step) == .done else { return .noRoom }
            for write in part.writes {
                guard case .remove = write.change else { continue }
                let changes = own.shard.changes
                _ = apply(write, of: whole, step)
                // The other half of a RENAME has been counted where it was stored.
                if command.id.isRename, own.shard.changes != changes { own.shard.joinChanges() }
            }
            // Before the origin hears of it: from then on what has moved counts where it is.
            if wasStored, base.tuning.maxMemory > 0 { own.memory.publish(own.shard) }
            if !step.groupMoveEndings.isEmpty { own.memory.reviewChangedGroups(on: &own.shard) }
        case .undo: own.undoStores(part, of: whole)
        }
        return .done
    }

    /// False if there is no room.
    private mutating func apply(_ write: KeyWrite, of call: borrowing Call, _ step: Step) -> Bool {
        guard case .planned(_, let planning) = step.work, planning.isVerbatim else {
            return MultiKey.apply(write, of: call, on: &own.shard, effects: &own.effects)
        }
        var unread = EffectLog()
        return MultiKey.apply(write, of: call, on: &own.shard, effects: &unread)
    }

    /// Stores what was decided for this shard. Where there is no room for something, nothing of it stays.
    private mutating func storeWrites(_ part: Part, of call: borrowing Call, _ step: Step) -> Outcome {
        part.stores = 0
        let isJudged = step.needsMemory && part.hasResult
        if isJudged { part.refusal = refusalOfResult(of: call.command, call.arguments) }
        guard part.refusal == nil else { return .noRoom }
        for write in part.writes {
            guard case .store = write.change else { continue }
            guard apply(write, of: call, step) else {
                own.undoStores(part, of: call)
                return .noRoom
            }
            part.stores? += 1
        }
        if isJudged {
            part.resultWindow = own.resultWindow(
                after: call.command, call.arguments, in: call.databaseOfResult)
        }
        return .done
    }

    /// All keys have been read: the origin decides what to write where. Returns how many parts write, or nil for another phase.
    mutating func decide(_ step: Step) -> Int? {
        guard case .planned(let command, let planning) = step.work else {
            preconditionFailure("only a planned command is decided")
        }
        let images = Plan.merge(step.parts.map { exchange(&$0.images, with: []) })
        var reply = ordering.borrowWriter(version: step.client.version)
        defer { ordering.giveBack(&reply) }
        let (request, charge) = (step.request, step.parts[0].charge)
        charge?.account.limit(&reply)
        let call = base.call(command, request.arguments, of: step)
        guard let writes = planning.plan.decide(call, images, reply: &reply) else { return nil }
        // A region and a node that copies keys follow them one by one.
        planning.isVerbatim =
            step.hasBlock && call.isRecordedVerbatim
            && step.audience.isDisjoint(with: [.migration, .regions])
            && !base.conditions.contains(.region)
        charge?.account.dropIfOverLimit(&reply)
        charge?.add(reply.buffer.count)
        (planning.reply, planning.wait) = (reply.buffer.bytes.copied(), reply.takeWait())
        for write in writes {
            step.part(of: base.owner(of: request.arguments[write.keyIndex])).writes.append(write)
        }
        return step.parts.count { !$0.writes.isEmpty }
    }

    // MARK: Replies

    mutating func reply(to step: Step) {
        var reply = ordering.borrowWriter(version: step.client.version)
        defer { ordering.giveBack(&reply) }
        var wait: Wait?
        switch step.work {
        case .task(let task, _): return StepTask.of(task).finish(&self)
        case .hold: preconditionFailure("what runs under a hold replies by itself")
        case .divided(let work): return answer(work, of: step)
        case .applying(let phase): return conclude(phase, step)
        case .planned(let command, let planning):
            let moved = step.parts.reduce(0) { $0 + $1.bytesMoved }
            if moved > 0 { base.node.memory.endMove(of: moved) }
            for end in step.groupMoveEndings { end() }
            if step.needsMemory { clients.openResultWindow(of: step.client.socket, to: step.resultWindow) }
            let bytes = planning.reply
            if !refuses(command, of: step, &reply) {
                reply.raw(bytes.span.raw)
                wait = planning.wait
            }
        }
        for part in step.parts { part.charge?.release() }
        if case .planned(_, let planning) = step.work, let (waiter, key) = planning.retried {
            return concludeRetry(waiter, for: key, reply: reply.buffer.bytes, wait: wait)
        }
        note(step, reply: reply.buffer.bytes)
        if wait != nil, let command = step.work.command { base.takeBackBlockingCall(of: command.id) }
        let blocked = wait.map { ($0, step.request) }
        fulfil(step.client.socket, ticket: step.client.ticket, with: reply.buffer.bytes, or: blocked)
    }

    /// Writes the error if a shard had no room, or was kept by a script.
    private func refuses(_ command: StepCommand, of step: Step, _ reply: inout ReplyWriter) -> Bool {
        if let error = step.busyError ?? step.parts.lazy.compactMap(\.refusal).first {
            reply.error(error)
            return true
        }
        guard step.stage.outcome == .noRoom else { return false }
        let request = step.request
        MultiKey.refuseForMemory(base.call(command, request.arguments, of: step), reply: &reply)
        return true
    }

}
