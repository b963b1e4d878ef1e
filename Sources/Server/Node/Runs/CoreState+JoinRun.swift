import BasicContainers
import Buffers
import Commands
import Hooks
import Keyspace
import Service
import Synchronization
import Wire

// A run on its origin: commands and transactions join it, and get their replies.
extension CoreState {
    /// Whether a command that has one owner, or divides by key, may join the open run.
    func mayJoinRun(_ call: borrowing Call) -> Bool {
        sharesSteps && !call.flags.contains(.holdsKeys)
            && call.arguments.bytes.byteCount <= OpenRun.memberBytesMax
    }

    mutating func joinRun(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ division: Division,
        _ verdict: Dependencies.Verdict
    ) {
        if verdict != .now { launchPairs() }
        let sender = OpenRun.Sender(
            client: connections[index].socket, version: connections[index].reply.version,
            account: replyAccount(index))
        addToRun(call, profile, division, from: sender, ticket: awaitPlace(index, for: call))
    }

    /// Adds one command, whose reply has its place.
    mutating func addToRun(
        _ call: borrowing Call, _ profile: CommandProfile, _ division: Division, from sender: OpenRun.Sender,
        ticket: UInt32
    ) {
        var keys = ordering.borrowKeys()
        defer { ordering.giveBack(&keys) }
        _ = listKeys(of: call, in: &keys)
        makeWay(for: keys, isReplayed: call.flags.contains(.replays), storesFirst: call.command == .mset)
        // An MSET or DEL of one core goes like its divided neighbours, so that their run still needs one round.
        let goesByKey = if case .eachKey = profile.route { true } else { false }
        divide(call, profile, goesByKey ? .byKey : division, keys: keys.span, from: sender, isTracked: false)
        endMember(sender, ticket: ticket, isWrite: profile.flags.contains(.write))
        noteStep(of: sender.client.index, on: keys, ticket: ticket)
    }

    /// Adds a transaction that `isDivisible`, and has left its connection.
    mutating func joinRun(
        _ index: ConnectionIndex, _ transaction: Transaction, _ account: OutputAccount?,
        _ verdict: Dependencies.Verdict
    ) {
        let canAbort = !transaction.watched.isEmpty || transaction.routing.check != nil
        let isAlone =
            canAbort || !sharesSteps || transaction.commands.body.bytes.count > OpenRun.memberBytesMax
        let sole = transaction.soleCore
        let isDirect = isAlone && sole != nil && verdict == .now
        let sender = OpenRun.Sender(
            client: connections[index].socket, version: connections[index].reply.version, account: account,
            form: .transaction)
        let ticket = awaitPlace(index, requestBytes: transaction.usedBytes)
        var keys = ordering.borrowKeys()
        defer { ordering.giveBack(&keys) }
        if !isDirect { listKeys(of: transaction, in: &keys) }
        if verdict != .now { launchPairs() }
        if isAlone {
            launchRun()
        } else {
            makeWay(for: keys, isReplayed: transaction.isReplayed, storesFirst: transaction.storesFirst)
        }
        if isAlone, let sole {
            ordering.run.adopt(&transaction.commands.body, for: sole, account: account)
        } else {
            divide(transaction.commands.body, keys: keys.span, from: sender)
            for watch in transaction.watched.watches { ordering.run.involve(watch.core) }
        }
        outbox.recycle(transaction.commands)
        endMember(sender, ticket: ticket, isWrite: transaction.mayWrite)
        // A direct step takes its place like a hop.
        if !isDirect { noteStep(of: index, on: transaction.wantsAllKeys ? nil : keys, ticket: ticket) }
        if isAlone { launchRun(of: canAbort ? transaction : nil, isDirect: isDirect) }
    }

    /// Launches the open run if a member with these keys cannot join it.
    private mutating func makeWay(for keys: [LockKey], isReplayed: Bool, storesFirst: Bool) {
        // A blocked client gets what one member has pushed before the next member can, and is served only between runs.
        let isAccepted = ordering.run.accepts(
            keys, isReplayed: isReplayed,
            mustBeFirst: !isReplayed && (storesFirst || node.waiterCount.value.load(ordering: .relaxed) > 0))
        if !isAccepted { launchRun() }
    }

    /// - Parameter keys: those of all the commands, in order.
    private mutating func divide(
        _ queued: borrowing HopBatch.Body, keys: Span<LockKey>, from sender: OpenRun.Sender
    ) {
        var start = 0
        for request in queued.requests {
            let call = queued.call(of: request, at: now, tuning)
            let profile = commands.profile(of: request.command)
            let end = start + call.keyIndices.count
            divide(
                call, profile, division(of: call, profile).orWhole(on: id),
                keys: keys.extracting(start..<end),
                from: sender, isTracked: request.isTracked)
            start = end
        }
    }

    private mutating func divide(
        _ call: borrowing Call, _ profile: CommandProfile, _ division: Division, keys: Span<LockKey>,
        from sender: OpenRun.Sender, isTracked: Bool
    ) {
        if case .whole(let core) = division {
            return ordering.run.add(call, keys: keys, to: CoreID(core), from: sender, isTracked: isTracked)
        }
        splitKeys(of: call, profile)
        ordering.run.add(call, keys: keys, ordering.split, profile, from: sender, isTracked: isTracked)
        ordering.split.trim()
    }

    private mutating func endMember(_ sender: OpenRun.Sender, ticket: UInt32, isWrite: Bool) {
        if !ordering.run.isEmpty { statistics.counters.multiShardCalls += 1 }
        // It has been admitted, so whoever waits for the node's writes must see it before the run is launched.
        if isWrite, !ordering.run.isWrite { node.multiWrites.begin(on: id) }
        ordering.run.endMember(sender, ticket: ticket, isWrite: isWrite)
    }

    /// Launches the open run, if there is one.
    /// - Parameter transaction: its only member, if that can abort.
    mutating func launchRun(of transaction: Transaction? = nil, isDirect: Bool = false) {
        guard let (run, parts) = ordering.run.take(&outbox) else { return }
        run.transaction = transaction
        let step = Step(
            .run(run), flags: run.contents.isReplayed ? .replays : [], parts: parts,
            isWrite: run.contents.isWrite,
            origin: id, at: now)
        ordering.keepRecent(step)
        send(step, isDirect: isDirect)
        if step.isWrite { node.multiWrites.end(on: id) }
    }

    // MARK: Replies

    mutating func replyToMembers(of run: Run, _ step: Step, using reply: inout ReplyWriter) {
        for part in step.parts { part.commands?.body.releaseCharges() }
        var contents = Run.Contents()
        swap(&contents, &run.contents)
        if step.stage.outcome == .done {
            replyToMembers(contents, of: run, step, using: &reply)
        } else {
            refuseMembers(contents, of: run, step, using: &reply)
        }
        swap(&contents, &run.contents)
        for part in step.parts { if let batch = part.commands.take() { outbox.recycle(batch) } }
        ordering.run.recycle(run)
    }

    private mutating func replyToMembers(
        _ contents: borrowing Run.Contents, of run: Run, _ step: Step, using reply: inout ReplyWriter
    ) {
        var reader = RunReader(step)
        let cycles = step.parts.reduce(0) { $0 &+ $1.cycles } / UInt64(contents.members.count)
        let refused = run.refused
        for number in contents.members.indices {
            let member = contents.members[number]
            reply.buffer.removeAll()
            reply.version = member.client.version
            if member.form == .transaction { reply.array(member.commandCount) }
            for _ in 0..<member.commandCount {
                let start = reply.buffer.count
                guard let divided = reader.writeNext(of: contents, using: &ordering.merge, to: &reply),
                    member.form != .repeatedRead
                else { continue }
                let (request, client) = (contents.divided.requests[divided.number], member.client.socket)
                let arguments = contents.divided.arguments(of: request)
                if divided.wasStoredFirst {
                    let isRefused = !refused.isEmpty && refused.contains(Int32(divided.number))
                    if isRefused {
                        MultiKey.refuseForMemory(
                            contents.divided.call(of: request, at: now, tuning), reply: &reply)
                    } else {
                        reply.ok()
                    }
                    let share = cycles / UInt64(member.commandCount)
                    noteShared(StatIndex(.mset), cycles: share, reply: reply.buffer.bytes.from(start))
                    noteDone(share, .mset, arguments, reply.buffer.count - start, of: client)
                } else {
                    // The shards have counted it, and its time.
                    noteDone(0, request.command, arguments, reply.buffer.count - start, of: client)
                    if divided.slowCycles > 0 {
                        logSlow(divided.slowCycles, request.command, arguments, of: client)
                    }
                }
            }
            if member.form == .transaction {
                noteExec(cycles: cycles, reply: reply.buffer.bytes, of: member.client.socket)
            }
            if member.isWrite { noteWrite(of: member.client.socket) }
            fulfil(member.client.socket, ticket: member.client.ticket, with: reply.buffer.bytes)
        }
    }

    /// Nothing has run: the only member was aborted, or all have waited behind an overdue script.
    private mutating func refuseMembers(
        _ contents: borrowing Run.Contents, of run: Run, _ step: Step, using reply: inout ReplyWriter
    ) {
        let error = step.busyError
        if error != nil, let transaction = run.transaction { endWatches(transaction.watched) }
        for number in contents.members.indices {
            let member = contents.members[number]
            let (client, ticket, version) = member.client
            guard let error else {
                reply.version = version
                run.transaction?.writeAbort(to: &reply)
                noteExec(cycles: 0, reply: reply.buffer.bytes, of: client)
                return fulfil(client, ticket: ticket, with: reply.buffer.bytes)
            }
            refuseWaiting(member.form == .transaction ? .exec : nil, of: client, ticket: ticket, with: error)
        }
    }

    private mutating func noteExec(cycles: UInt64, reply: RawSpan, of client: ClientID) {
        let none = RequestCopy()
        noteShared(StatIndex(.exec), cycles: cycles, reply: reply)
        noteDone(cycles, .exec, none.arguments, reply.byteCount, of: client)
    }
}
