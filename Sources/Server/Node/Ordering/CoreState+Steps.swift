import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Wire

// What the steps of a multi-shard call do to this core's shard, and what becomes of the answers.
extension CoreState {
    func plan(for call: MultiCall) -> Plan {
        let request = call.request
        return Plan(
            self.call(of: call, request.arguments), version: call.version, isAlone: call.parts.count == 1)
    }

    /// Reads what the call needs of this shard's keys.
    mutating func gather(_ part: MultiPart, of call: MultiCall) {
        let request = call.request
        let mine = self.call(of: call, request.arguments)
        let keys = part.keyIndices ?? mine.keyIndices.filter { owner(of: request.arguments[$0]) == part.core }
        let room = part.charge?.account.room.bytes ?? .max
        part.images = call.plan?.read(mine, keys: keys, replyRoom: room, on: &shard, effects: &effects) ?? []
    }

    /// All keys have been read: decides what to write where, or returns false for another round. On the origin.
    mutating func combine(_ call: MultiCall) -> Bool {
        let images = call.parts.flatMap(\.images).sorted { $0.index < $1.index }.map(\.image)
        for part in call.parts { part.images = [] }
        var reply = ReplyWriter(version: call.version)
        let (request, charge) = (call.request, call.parts[0].charge)
        charge?.account.limit(&reply)
        guard let writes = call.plan?.decide(self.call(of: call, request.arguments), images, reply: &reply)
        else { return false }
        charge?.account.dropIfOverLimit(&reply)
        charge?.add(reply.buffer.count)
        call.reply = reply.buffer.bytes.copied()
        for write in writes {
            call.part(of: owner(of: request.arguments[write.keyIndex])).writes.append(write)
        }
        return true
    }

    /// Stores what was decided for this shard. Where there is no room for something, nothing of it stays.
    mutating func storeWrites(_ part: MultiPart, of call: MultiCall) {
        let request = call.request
        for write in part.writes {
            guard case .store = write.change else { continue }
            let mine = self.call(of: call, request.arguments)
            guard MultiKey.apply(write, of: mine, on: &shard, effects: &effects) else {
                part.hasFailed = true
                return undoStores(part, of: call)
            }
            part.stores += 1
        }
    }

    /// Stores if that has not been done, then removes; or takes back what was stored because another shard is full.
    mutating func settleWrites(_ part: MultiPart, of call: MultiCall) {
        if call.phase == .reading { storeWrites(part, of: call) }
        if call.phase == .undoing { return undoStores(part, of: call) }
        guard !part.hasFailed else { return }
        let request = call.request
        for write in part.writes {
            guard case .remove = write.change else { continue }
            let changes = shard.changes
            _ = MultiKey.apply(
                write, of: self.call(of: call, request.arguments), on: &shard, effects: &effects)
            // The other half of a RENAME has been counted where it was stored.
            if call.command.isRename, shard.changes != changes { shard.joinChanges() }
        }
        // Before the origin hears of it: from then on what has moved counts where it is.
        if call.phase == .storing, tuning.maxMemory > 0, part.core == id { memory.publish(shard) }
    }

    /// One write of the call has been taken back: what has become of its key goes to the log.
    private mutating func noteEffect(_ write: KeyWrite, of call: MultiCall) {
        guard effects.isOn else { return }
        let request = call.request
        effects.noteRemovals(of: &shard, at: call.now)
        effects.note(write, of: self.call(of: call, request.arguments), on: &shard)
    }

    /// Takes back what was stored: keys that were not there before (`MultiKey.undo`).
    private mutating func undoStores(_ part: MultiPart, of call: MultiCall) {
        let request = call.request
        for write in part.writes where part.stores > 0 {
            guard case .store = write.change else { continue }
            if call.command == .msetnx {
                MultiKey.undo(write, of: self.call(of: call, request.arguments), on: &shard)
                noteEffect(write, of: call)
            }
            part.stores -= 1
        }
    }

    /// Stores the pairs of an MSET that are this shard's, until it is known whether the others have room for theirs.
    mutating func storePairs(_ part: MultiPart, of call: MultiCall) {
        let request = call.request
        var ranges = ordering.borrowRanges(of: part, in: call)
        defer { ordering.giveBack(&ranges) }
        let arguments = Arguments(bytes: request.bytes.span.raw, ranges: ranges.span)
        let mine = self.call(of: call, arguments, hash: shard.hash(arguments[1]))
        let replaced = MultiKey.storePairsForNow(mine, on: &shard)
        part.hasFailed = replaced == nil
        part.replaced = replaced ?? []
        if replaced != nil { reportPairs(of: mine) }
        if replaced != nil { regions.writer?.stampPart(mine, on: &shard, effects: &effects) }
        part.needsVerbatimRecord = true
    }

    /// Keeps those pairs, or takes them back because another shard is full.
    mutating func settlePairs(_ part: MultiPart, of call: MultiCall) {
        guard !part.replaced.isEmpty else { return }
        defer { part.replaced = [] }
        if call.phase != .undoing {
            for replaced in part.replaced { shard.settle(replaced) }
            guard shard.eventClasses.rawValue != 0 else { return }
        }
        let request = call.request
        var ranges = ordering.borrowRanges(of: part, in: call)
        defer { ordering.giveBack(&ranges) }
        let arguments = Arguments(bytes: request.bytes.span.raw, ranges: ranges.span)
        let mine = self.call(of: call, arguments, hash: shard.hash(arguments[1]))
        if call.phase == .undoing {
            MultiKey.takeBackPairs(part.replaced, of: mine, on: &shard)
        } else {
            shard.observation.isMuted = true
            shard.notifyWrite(mine)
            shard.observation.isMuted = false
        }
    }

    /// Runs the command on this shard's keys alone, as an ordinary request.
    mutating func executePart(_ part: MultiPart, of call: MultiCall) {
        if let step = call.wholeNodeStep { return performStep(step.body) }
        let request = call.request
        var ranges = ordering.borrowRanges(of: part, in: call)
        defer { ordering.giveBack(&ranges) }
        var reply = ordering.borrowWriter(version: call.version)
        defer { ordering.giveBack(&reply) }
        part.charge?.begin(&reply)
        if !call.isTimed, call.isWrite { shard.deletedDeadlines = [] }
        defer { shard.deletedDeadlines = nil }
        if let members = call.run?.members, let keys = part.keyIndices {
            var (results, first, end) = ([WriteRun.Result](), 0, 0)
            results.reserveCapacity(members.count)
            for member in members {
                first = end
                while end < keys.count, keys[end] < member.argumentsEnd { end += 1 }
                let (began, start) = (Cycles.now(), reply.buffer.count)
                // The name takes the place of the previous member's last argument.
                ranges[first * call.step] = request.ranges[0]
                let own = ranges.span.extracting((first * call.step)..<(end * call.step + 1))
                let arguments = Arguments(bytes: request.bytes.span.raw, ranges: own)
                let needsRecord = first < end && execute(arguments, as: part, of: call, reply: &reply)
                part.takeDeadlines(&shard.deletedDeadlines, of: results.count)
                results.append(
                    .init(
                        reply: start..<reply.buffer.count, cycles: Cycles.now() &- began,
                        needsRecord: needsRecord))
            }
            part.results = results
        } else {
            let arguments = Arguments(bytes: request.bytes.span.raw, ranges: ranges.span)
            part.needsVerbatimRecord = execute(arguments, as: part, of: call, reply: &reply)
            part.takeDeadlines(&shard.deletedDeadlines, of: 0)
        }
        part.charge?.end(&reply, since: 0)
        part.reply = reply.buffer.bytes.copied()
    }

    /// Returns whether the origin has to record the command.
    private mutating func execute(
        _ arguments: Arguments, as part: MultiPart, of call: MultiCall, reply: inout ReplyWriter
    ) -> Bool {
        let mine = self.call(
            of: call, arguments, hash: part.keyIndices == nil ? .none : shard.hash(arguments[1]))
        let changes = shard.changes
        var needsRecord = false
        if effects.isOn, part.audience.isEmpty {
            Executor.execute(mine, on: &shard, reply: &reply, effects: &effects)
        } else {
            Executor.execute(mine, on: &shard, reply: &reply)
            // The keys that TRIMSLOTS removes are journaled one by one.
            needsRecord = call.isWrite && shard.changes != changes && call.command != .trimslots
            regions.writer?.stampPart(mine, on: &shard, effects: &effects)
        }
        // One exchange, however many shards take part.
        if call.command == .swapdb, id != call.origin, shard.changes != changes { shard.joinChanges() }
        return needsRecord
    }

    /// The body of an all-shard step. The journal has all of this core's writes before it, and after it.
    mutating func performStep(_ body: (inout CoreState) -> Void) {
        publishEffects()
        body(&self)
        publishEffects()
    }

    /// All parts are done: answers.
    mutating func replyToMultiCall(_ call: MultiCall) {
        if let step = call.wholeNodeStep { return step.finish(&self) }
        if let run = call.run { return replyToMembers(of: run, call) }
        if let pair = call.pair {
            pair.releaseCharges()
            replyToMembers(of: pair.run, pair.askers)
            return ordering.pairs.recycle(pair)
        }
        var reply = ordering.borrowWriter(version: call.version)
        defer { ordering.giveBack(&reply) }
        if let transaction = call.transaction {
            transaction.write(call.parts, to: &reply)
            recycle(transaction, call.parts)
        } else if call.parts.contains(where: \.hasFailed) {
            let request = call.request
            MultiKey.refuseForMemory(self.call(of: call, request.arguments), reply: &reply)
        } else if case .multiKey = call.route {
            reply.raw(call.reply.span.raw)
        } else if call.strategy == .reversible {
            reply.ok()
        } else {
            mergeReplies(of: call, into: &reply)
        }
        for part in call.parts { part.charge?.release() }
        if let (waiter, key) = call.retried {
            return concludeRetry(waiter, for: key, reply: reply.buffer.bytes)
        }
        noteMultiCall(call, reply: reply.buffer.bytes)
        fulfil(call.asker, ticket: call.ticket, with: reply.buffer.bytes)
    }

    private mutating func replyToMembers(of run: WriteRun, _ call: MultiCall) {
        let (request, hasFailed) = (call.request, call.parts.contains(where: \.hasFailed))
        let parts =
            call.strategy == .reversible ? [] : call.parts.map { (bytes: $0.reply, results: $0.results) }
        let share = parts.isEmpty ? call.parts.reduce(0) { $0 &+ $1.cycles } / UInt64(run.members.count) : 0
        var reply = ordering.borrowWriter(version: call.version)
        defer { ordering.giveBack(&reply) }
        for index in run.members.indices {
            var (cycles, count) = (share, 0)
            for (bytes, results) in parts where !results[index].reply.isEmpty {
                ordering.merge.begin(partCount: 1)
                ordering.merge.add(bytes.span.raw.extracting(results[index].reply), of: count)
                (cycles, count) = (cycles &+ results[index].cycles, count + 1)
            }
            discountExpiredKeys(of: call, member: index, after: count)
            reply.buffer.removeAll()
            if hasFailed {
                MultiKey.refuseForMemory(self.call(of: call, request.arguments), reply: &reply)
            } else {
                ordering.merge.write(call.route.merge, into: &reply)
            }
            noteShared(StatIndex(call.command), cycles: cycles, reply: reply.buffer.bytes)
            if cycles >= tuning.noteworthyCycles || request.bytes.count >= tuning.noteworthyBytes {
                let member = run.request(at: index)
                noteDone(cycles, call.command, member.arguments, reply.buffer.count, of: call.asker)
            }
            fulfil(call.asker, ticket: call.ticket &+ UInt32(index), with: reply.buffer.bytes)
        }
    }

    private mutating func replyToMembers(
        of run: borrowing PairRun, _ askers: [(client: ClientID, ticket: UInt32)]
    ) {
        for (index, (client, ticket)) in askers.enumerated() {
            let (command, cycles, reply) = (
                run.command(at: index), run.cycles(at: index), run.reply(at: index)
            )
            if commands.profile(of: command).flags.contains(.write) {
                node.multiWrites.end(on: id)
                noteWrite(of: client)
            }
            noteShared(StatIndex(command), cycles: cycles, reply: reply)
            noteDone(cycles, command, run.arguments(at: index), reply.byteCount, of: client)
            fulfil(client, ticket: ticket, with: reply)
        }
    }

    private mutating func mergeReplies(of call: MultiCall, into reply: inout ReplyWriter) {
        ordering.merge.begin(partCount: call.parts.count)
        for (number, part) in call.parts.enumerated() {
            let bytes = part.reply
            part.reply = []
            ordering.merge.add(bytes.span.raw, of: number)
        }
        discountExpiredKeys(of: call, member: 0, after: call.parts.count)
        if case .gather = call.route.merge {
            // Each argument behind the name is a key.
            ordering.merge.partOfKey += repeatElement(0, count: call.request.ranges.count - 1)
            for (number, part) in call.parts.enumerated() {
                for index in part.keyIndices ?? [] { ordering.merge.partOfKey[index - 1] = UInt16(number) }
            }
        }
        ordering.merge.write(call.route.merge, into: &reply)
    }

    /// Adds to the replies of a DEL's parts one that takes off the keys which had expired at the call's time.
    private mutating func discountExpiredKeys(of call: MultiCall, member: Int, after partCount: Int) {
        var count = 0
        for part in call.parts where part.earliestDeadline < call.now {
            count += part.deadlines.count { $0.member == member && $0.time < call.now }
        }
        guard count > 0 else { return }
        let reply = Array(":-\(count)\r\n".utf8)
        ordering.merge.begin(partCount: 1)
        ordering.merge.add(reply.span.raw, of: partCount)
    }

    @_lifetime(copy arguments)
    private func call(of call: MultiCall, _ arguments: Arguments, hash: KeyHash = .none) -> Call {
        Call(
            call.command, arguments, hash: hash, database: call.database, now: call.now, flags: call.flags,
            stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases,
            maxMemory: tuning.maxMemory)
    }
}
