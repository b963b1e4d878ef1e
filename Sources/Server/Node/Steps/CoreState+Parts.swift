import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Wire

// What a round of a step does to one shard, and how the origin makes the reply of the parts' results.
extension CoreState {
    /// On the shard's owner, or on the core that has borrowed the shard.
    mutating func perform(_ round: Round, _ part: Part, of step: Step) -> Outcome {
        chooseExpiryView(for: step.flags)
        beginCollecting(for: part)
        defer { endCollecting(for: step) }
        switch step.work {
        case .split(let command, let batch): return perform(round, part, command, batch, of: step)
        case .planned(let command, let planning): return perform(round, part, command, planning, of: step)
        case .divided(let transaction):
            if round == .lock, isAborted(transaction) { return .aborted }
            if round == .apply || step.isDoneInFirstRound {
                executeCommands(part, at: round == .apply ? step.now : now)
            }
        case .hold(let hold):
            if let transaction = hold.transaction, isAborted(transaction) { return .aborted }
        case .task(let task, _): if round == .lock { performTask(StepTask.of(task).body) }
        case .pairs: preconditionFailure("a pair batch has visits, not rounds")
        }
        return .done
    }

    /// The journal has all of this core's writes before a task, and after it.
    mutating func performTask(_ body: (inout CoreState) -> Void) {
        publishEffects()
        body(&self)
        publishEffects()
    }

    @_lifetime(copy arguments)
    func call(_ command: StepCommand, _ arguments: Arguments, hash: KeyHash = .none, of step: Step) -> Call {
        Call(
            command.id, arguments, hash: hash, database: command.database, now: step.now, flags: step.flags,
            stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases,
            maxMemory: tuning.maxMemory)
    }

    // MARK: Split commands

    private mutating func perform(
        _ round: Round, _ part: Part, _ command: StepCommand, _ batch: SplitBatch?, of step: Step
    ) -> Outcome {
        switch round {
        case .lock where storesPairs(command, step): return storePairs(part, command, of: step)
        case .lock where !step.isWrite && !step.isTimed && shard.expiredThrough >= step.now: return .needsTime
        case .lock where step.isWrite && !step.isDoneInFirstRound, .apply where !step.isWrite: break
        case .lock, .read, .apply: execute(part, command, batch, of: step)
        case .undo: settlePairs(part, of: step, keeps: false)
        case .store: preconditionFailure("only a planned command stores in a round of its own")
        }
        return .done
    }

    /// An MSET on several shards stores its pairs so that they can be taken back.
    private func storesPairs(_ command: StepCommand, _ step: Step) -> Bool {
        command.id == .mset && step.parts.count > 1 && tuning.ordersMultiShardCalls
    }

    private mutating func storePairs(_ part: Part, _ command: StepCommand, of step: Step) -> Outcome {
        let request = step.request
        var ranges = ordering.borrowRanges(of: part, in: request, keyStride: command.keyStride)
        defer { ordering.giveBack(&ranges) }
        let arguments = Arguments(bytes: request.bytes.span.raw, ranges: ranges.span)
        let mine = call(command, arguments, hash: shard.hash(arguments[1]), of: step)
        guard let replaced = MultiKey.storePairsForNow(mine, on: &shard) else { return .noRoom }
        (part.replaced, part.needsVerbatimRecord) = (replaced, true)
        reportPairs(of: mine)
        regions.writer?.stampPart(mine, on: &shard, effects: &effects)
        return .done
    }

    /// Keeps the pairs of an MSET, or takes them back because another shard is full.
    mutating func settlePairs(_ part: Part, of step: Step, keeps: Bool) {
        guard !part.replaced.isEmpty else { return }
        defer { part.replaced = [] }
        if keeps {
            for replaced in part.replaced { shard.settle(replaced) }
            guard shard.eventClasses.rawValue != 0 else { return }
        }
        guard let command = step.work.command else { preconditionFailure("only a command stores pairs") }
        let request = step.request
        var ranges = ordering.borrowRanges(of: part, in: request, keyStride: command.keyStride)
        defer { ordering.giveBack(&ranges) }
        let arguments = Arguments(bytes: request.bytes.span.raw, ranges: ranges.span)
        let mine = call(command, arguments, hash: shard.hash(arguments[1]), of: step)
        guard keeps else { return MultiKey.takeBackPairs(part.replaced, of: mine, on: &shard) }
        shard.observation.isMuted = true
        shard.notifyWrite(mine)
        shard.observation.isMuted = false
    }

    /// Runs the command on this shard's keys alone, as an ordinary request.
    private mutating func execute(_ part: Part, _ command: StepCommand, _ batch: SplitBatch?, of step: Step) {
        let request = step.request
        var ranges = ordering.borrowRanges(of: part, in: request, keyStride: command.keyStride)
        defer { ordering.giveBack(&ranges) }
        var reply = ordering.borrowWriter(version: step.client.version)
        defer { ordering.giveBack(&reply) }
        part.charge?.begin(&reply)
        if !step.isTimed, step.isWrite { shard.deletedDeadlines = [] }
        defer { shard.deletedDeadlines = nil }
        if let members = batch?.members, let keys = part.keyIndices {
            var (results, first, end) = ([SplitBatch.Result](), 0, 0)
            results.reserveCapacity(members.count)
            for member in members {
                first = end
                while end < keys.count, keys[end] < member.argumentsEnd { end += 1 }
                let (began, start) = (Cycles.now(), reply.buffer.count)
                // The name takes the place of the previous member's last argument.
                ranges[first * command.keyStride] = request.ranges[0]
                let own = ranges.span.extracting((first * command.keyStride)..<(end * command.keyStride + 1))
                let arguments = Arguments(bytes: request.bytes.span.raw, ranges: own)
                let needsRecord =
                    first < end && execute(command, arguments, as: part, of: step, reply: &reply)
                part.takeDeadlines(&shard.deletedDeadlines, of: results.count)
                results.append(
                    .init(
                        reply: start..<reply.buffer.count, cycles: Cycles.now() &- began,
                        needsRecord: needsRecord))
            }
            part.results = results
        } else {
            let arguments = Arguments(bytes: request.bytes.span.raw, ranges: ranges.span)
            part.needsVerbatimRecord = execute(command, arguments, as: part, of: step, reply: &reply)
            part.takeDeadlines(&shard.deletedDeadlines, of: 0)
        }
        part.charge?.end(&reply, since: 0)
        part.reply = reply.buffer.bytes.copied()
    }

    /// Returns whether the origin has to record the command.
    private mutating func execute(
        _ command: StepCommand, _ arguments: Arguments, as part: Part, of step: Step, reply: inout ReplyWriter
    ) -> Bool {
        let mine = call(
            command, arguments, hash: part.keyIndices == nil ? .none : shard.hash(arguments[1]), of: step)
        let changes = shard.changes
        var needsRecord = false
        if effects.isOn, part.audience.isEmpty {
            Executor.execute(mine, on: &shard, reply: &reply, effects: &effects)
        } else {
            Executor.execute(mine, on: &shard, reply: &reply)
            // The keys that TRIMSLOTS removes are journaled one by one.
            needsRecord = step.isWrite && shard.changes != changes && command.id != .trimslots
            regions.writer?.stampPart(mine, on: &shard, effects: &effects)
        }
        // One exchange, however many shards take part.
        if command.id == .swapdb, id != step.origin, shard.changes != changes { shard.joinChanges() }
        return needsRecord
    }

    // MARK: Planned commands

    private mutating func perform(
        _ round: Round, _ part: Part, _ command: StepCommand, _ planning: Planning, of step: Step
    ) -> Outcome {
        let request = step.request
        let whole = call(command, request.arguments, of: step)
        switch round {
        case .lock where !step.isTimed: return .needsTime
        case .lock, .read:
            let keys =
                part.keyIndices ?? whole.keyIndices.filter { owner(of: request.arguments[$0]) == part.core }
            let room = part.charge?.account.room.bytes ?? .max
            part.images = planning.plan.read(
                whole, keys: keys, replyRoom: room, on: &shard, effects: &effects)
        case .store:
            let before = shard.usedBytes
            let outcome = storeWrites(part, of: whole)
            if command.id.isRename, !handOver.isHolding {
                part.bytesMoved = max(0, shard.usedBytes - before)
                noteMove(of: part.bytesMoved)
            }
            return outcome
        case .apply:
            let wasStored = part.stores != nil
            guard wasStored || storeWrites(part, of: whole) == .done else { return .noRoom }
            for write in part.writes {
                guard case .remove = write.change else { continue }
                let changes = shard.changes
                _ = MultiKey.apply(write, of: whole, on: &shard, effects: &effects)
                // The other half of a RENAME has been counted where it was stored.
                if command.id.isRename, shard.changes != changes { shard.joinChanges() }
            }
            // Before the origin hears of it: from then on what has moved counts where it is.
            if wasStored, tuning.maxMemory > 0, part.core == id { memory.publish(shard) }
        case .undo: undoStores(part, of: whole)
        }
        return .done
    }

    /// Stores what was decided for this shard. Where there is no room for something, nothing of it stays.
    private mutating func storeWrites(_ part: Part, of call: borrowing Call) -> Outcome {
        part.stores = 0
        for write in part.writes {
            guard case .store = write.change else { continue }
            guard MultiKey.apply(write, of: call, on: &shard, effects: &effects) else {
                undoStores(part, of: call)
                return .noRoom
            }
            part.stores? += 1
        }
        return .done
    }

    /// Takes back what was stored: keys that were not there before (`MultiKey.undo`). The journal gets what has become of them.
    private mutating func undoStores(_ part: Part, of call: borrowing Call) {
        guard call.command == .msetnx else { return }
        for write in part.writes where part.stores ?? 0 > 0 {
            guard case .store = write.change else { continue }
            MultiKey.undo(write, of: call, on: &shard)
            part.stores? -= 1
            guard effects.isOn else { continue }
            effects.noteRemovals(of: &shard, at: call.now)
            effects.note(write, of: call, on: &shard)
        }
    }

    /// All keys have been read: the origin decides what to write where. Returns how many parts write, or nil for another round.
    mutating func decide(_ step: Step) -> Int? {
        guard case .planned(let command, let planning) = step.work else {
            preconditionFailure("only a planned command is decided")
        }
        let images = step.parts.flatMap(\.images).sorted { $0.index < $1.index }.map(\.image)
        for part in step.parts { part.images = [] }
        var reply = ReplyWriter(version: step.client.version)
        let (request, charge) = (step.request, step.parts[0].charge)
        charge?.account.limit(&reply)
        guard
            let writes = planning.plan.decide(
                call(command, request.arguments, of: step), images, reply: &reply)
        else { return nil }
        charge?.account.dropIfOverLimit(&reply)
        charge?.add(reply.buffer.count)
        (planning.reply, planning.wait) = (reply.buffer.bytes.copied(), reply.takeWait())
        for write in writes {
            step.part(of: owner(of: request.arguments[write.keyIndex])).writes.append(write)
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
        case .pairs(let pairs):
            pairs.releaseCharges()
            replyToMembers(of: pairs.batch, pairs.askers)
            return ordering.pairs.recycle(pairs)
        case .split(let command, let batch?): return replyToMembers(of: batch, command, step, using: &reply)
        case .split(let command, nil):
            if !refuses(command, of: step, &reply) { mergeReplies(of: step, command, into: &reply) }
        case .planned(let command, let planning):
            let moved = step.parts.reduce(0) { $0 + $1.bytesMoved }
            if moved > 0 { node.memory.endMove(of: moved) }
            let bytes = planning.reply
            if !refuses(command, of: step, &reply) {
                reply.raw(bytes.span.raw)
                wait = planning.wait
            }
        case .divided(let transaction):
            transaction.write(step.parts, isAborted: step.stage.outcome == .aborted, to: &reply)
            recycle(transaction, step.parts)
        }
        for part in step.parts { part.charge?.release() }
        if case .planned(_, let planning) = step.work, let (waiter, key) = planning.retried {
            return concludeRetry(waiter, for: key, reply: reply.buffer.bytes, stillWaits: wait != nil)
        }
        note(step, reply: reply.buffer.bytes)
        fulfil(step.client.socket, ticket: step.client.ticket, with: reply.buffer.bytes, or: wait)
    }

    /// Writes the error if a shard had no room.
    private func refuses(_ command: StepCommand, of step: Step, _ reply: inout ReplyWriter) -> Bool {
        guard step.stage.outcome == .noRoom else { return false }
        let request = step.request
        MultiKey.refuseForMemory(call(command, request.arguments, of: step), reply: &reply)
        return true
    }

    private mutating func replyToMembers(
        of batch: SplitBatch, _ command: StepCommand, _ step: Step, using reply: inout ReplyWriter
    ) {
        let parts =
            storesPairs(command, step) ? [] : step.parts.map { (bytes: $0.reply, results: $0.results) }
        let share = parts.isEmpty ? step.parts.reduce(0) { $0 &+ $1.cycles } / UInt64(batch.members.count) : 0
        let isLarge = step.request.bytes.count >= tuning.noteworthyBytes
        for (index, member) in batch.members.enumerated() {
            var (cycles, count) = (share, 0)
            for (bytes, results) in parts where !results[index].reply.isEmpty {
                ordering.merge.begin(partCount: 1)
                ordering.merge.add(bytes.span.raw.extracting(results[index].reply), of: count)
                (cycles, count) = (cycles &+ results[index].cycles, count + 1)
            }
            discountExpiredKeys(of: step, member: index, after: count)
            reply.buffer.removeAll()
            if !refuses(command, of: step, &reply) { ordering.merge.write(command.route.merge, into: &reply) }
            noteShared(StatIndex(command.id), cycles: cycles, reply: reply.buffer.bytes)
            if cycles >= tuning.noteworthyCycles || isLarge {
                let request = batch.request(at: index)
                noteDone(cycles, command.id, request.arguments, reply.buffer.count, of: member.client)
            }
            noteWrite(of: member.client)
            fulfil(member.client, ticket: member.ticket, with: reply.buffer.bytes)
        }
    }

    private mutating func replyToMembers(
        of batch: borrowing PairBatch, _ askers: [(client: ClientID, ticket: UInt32)]
    ) {
        for (index, (client, ticket)) in askers.enumerated() {
            let (command, cycles, reply) = (
                batch.command(at: index), batch.cycles(at: index), batch.reply(at: index)
            )
            if commands.profile(of: command).flags.contains(.write) {
                node.multiWrites.end(on: id)
                noteWrite(of: client)
            }
            noteShared(StatIndex(command), cycles: cycles, reply: reply)
            noteDone(cycles, command, batch.arguments(at: index), reply.byteCount, of: client)
            fulfil(client, ticket: ticket, with: reply, or: batch.wait(at: index))
        }
    }

    private mutating func mergeReplies(of step: Step, _ command: StepCommand, into reply: inout ReplyWriter) {
        if storesPairs(command, step) { return reply.ok() }
        ordering.merge.begin(partCount: step.parts.count)
        for (number, part) in step.parts.enumerated() {
            let bytes = exchange(&part.reply, with: [])
            ordering.merge.add(bytes.span.raw, of: number)
        }
        discountExpiredKeys(of: step, member: 0, after: step.parts.count)
        if case .gather = command.route.merge {
            // Each argument behind the name is a key.
            ordering.merge.partOfKey += repeatElement(0, count: step.request.ranges.count - 1)
            for (number, part) in step.parts.enumerated() {
                for index in part.keyIndices ?? [] { ordering.merge.partOfKey[index - 1] = UInt16(number) }
            }
        }
        ordering.merge.write(command.route.merge, into: &reply)
    }

    /// Adds to the replies of a DEL's parts one that takes off the keys which had expired at the step's time.
    private mutating func discountExpiredKeys(of step: Step, member: Int, after partCount: Int) {
        var count = 0
        for part in step.parts where part.earliestDeadline < step.now {
            count += part.deadlines.count { $0.member == member && $0.time < step.now }
        }
        guard count > 0 else { return }
        let reply = Array(":-\(count)\r\n".utf8)
        ordering.merge.begin(partCount: 1)
        ordering.merge.add(reply.span.raw, of: partCount)
    }
}
