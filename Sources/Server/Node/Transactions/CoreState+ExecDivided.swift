import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Wire

// EXEC, the short way: each command needs one shard only, so every shard gets those that are its own.
extension CoreState {
    /// The cores that execute a transaction that way. Nil if it cannot be: then its commands run as the connection's own.
    func coresToExecute(_ transaction: Transaction) -> [CoreID]? {
        // Monitors see commands where their connection is.
        guard transaction.isDivisible, monitors.isEmpty else { return nil }
        var cores = [transaction.owners[0]]
        for owner in transaction.owners where !cores.contains(owner) { cores.append(owner) }
        for watch in transaction.watched.watches where !cores.contains(watch.core) {
            cores.append(watch.core)
        }
        return cores
    }

    /// Whether it may overtake nothing that the connection has under way: a step stays behind its like, and
    /// what one core executes behind requests to that core.
    func mayExecute(on cores: [CoreID], _ index: ConnectionIndex) -> Bool {
        if connections[index].order.isEmpty { return true }
        let isDirect = cores.count == 1 && connections[index].flags.isDisjoint(with: .spread)
        return mayAwaitMore(index) && (isDirect || isOrdered(index))
    }

    /// EXEC on these cores.
    mutating func execDivided(_ index: ConnectionIndex, _ transaction: Transaction, on cores: [CoreID])
        -> Progress
    {
        if connections[index].flags.contains(.tracking) {
            beginTrackedExec(index, &transaction.commands.body)
        }
        detachTransaction(index)
        notePlace(index, cores.count == 1 ? cores[0] : id, isWrite: transaction.writes)
        connections[index].lastCommand = StatIndex(.exec)
        let account = replyAccount(index)?.forTransaction()
        let isOrdered = connections[index].flags.contains(anyOf: .spread)
        if cores.count == 1, cores[0] != id, !isOrdered, account == nil, transaction.fitsBatch,
            !isPrimaryLink(index)
        {
            hop(index, transaction, to: cores[0])
            return .goOn
        }
        if cores.count == 1, cores[0] == id, !isOrdered, !mustWait(transaction) {
            executeHere(transaction, index, account)
            enforceLimits(index)
        } else {
            let requestBytes = transaction.bytes
            let parts = divide(transaction, among: cores)
            for part in parts { part.charge(to: account) }
            let ticket = awaitPlace(index, requestBytes: requestBytes)
            let step = Step(
                .divided(transaction), parts: parts, isWrite: transaction.mayWrite, origin: id, at: now,
                answering: (connections[index].socket, ticket, connections[index].reply.version))
            launch(step, isDirect: cores.count == 1 && !isOrdered)
            if cores.count > 1 { connections[index].flags.insert(.ordering) }
        }
        return .goOn
    }

    /// Each core's commands. A core that only has keys that are watched gets none.
    private mutating func divide(_ transaction: Transaction, among cores: [CoreID]) -> [Part] {
        guard cores.count > 1 else {
            return [Part(core: cores[0], keyIndices: nil, commands: transaction.commands)]
        }
        let parts = cores.map { Part(core: $0, keyIndices: nil, commands: outbox.emptyBatch()) }
        for (index, owner) in transaction.owners.enumerated() {
            let request = transaction.commands.body.requests[index]
            parts.first { $0.core == owner }?.commands?.body.append(request, of: transaction.commands.body)
        }
        // In a cluster the owner of the slot still reads the keys there.
        if !cluster.isOn, transaction.commands.body.bytes.count >= ByteBuffer.mappedMin {
            transaction.commands.body.bytes.removeAll(keepingCapacity: false)
        }
        return parts
    }

    // MARK: On the connection's core

    private func mustWait(_ transaction: Transaction) -> Bool {
        guard !ordering.locks.isIdle else { return false }
        var keys: [Locks.Key] = []
        return !listLockKeys(of: transaction.commands, transaction, in: &keys)
            || ordering.locks.areLocked(keys)
    }

    /// All of it is here, and nobody holds a key of it: no other core hears of it.
    private mutating func executeHere(
        _ transaction: Transaction, _ index: ConnectionIndex, _ account: OutputAccount?
    ) {
        let (before, batch, count) = (effects.count, transaction.commands, transaction.count)
        if account != nil { batch.body.charge(last: count, to: account) }
        followTime(to: Cycles.now())
        let isAborted = isAborted(transaction)
        if !isAborted { executeAsOne(at: now) { $0.serveAll(&batch.body, of: batch.origin) } }
        if effects.count != before { noteWrite(index) }
        let start = beginReply(index)
        if isAborted {
            transaction.writeAbort(to: &connections[index].reply)
        } else {
            connections[index].reply.array(count)
            batch.body.writeReplies(to: &connections[index].reply)
        }
        outbox.recycle(batch)
        _ = statistics.noteCall(StatIndex(.exec), tracksLatency: tuning.tracksLatency)
        endReply(index, since: start)
    }

    /// All of it is on another core: it travels among the turn's requests, and the two cores share no object.
    private mutating func hop(_ index: ConnectionIndex, _ transaction: Transaction, to owner: CoreID) {
        let ticket = awaitPlace(index, requestBytes: transaction.usedBytes)
        var exec = HopRequest(
            .exec, of: .connection(connections[index].socket, ticket: ticket),
            version: connections[index].reply.version)
        exec.writes = transaction.writes
        statistics.counters.hops &+= UInt64(1 + transaction.count)
        outbox.request(exec: exec, of: transaction, from: owner)
        outbox.recycle(transaction.commands)
    }

    /// Its replies have been taken out.
    mutating func recycle(_ transaction: Transaction, _ parts: [Part]) {
        for part in parts { if let batch = part.commands { outbox.recycle(batch) } }
        if parts.count > 1 { outbox.recycle(transaction.commands) }
    }

    // MARK: On the cores that own the keys

    /// Executes the commands that are here, one behind the other and all at one time.
    mutating func executeCommands(_ part: Part, at time: UnixMillis) {
        guard let batch = part.commands else { return }
        executeAsOne(at: time) { $0.serveAll(&batch.body, of: batch.origin) }
    }

    @inline(__always)
    private mutating func executeAsOne(at time: UnixMillis, _ commands: (inout CoreState) -> Void) {
        let realTime = stopTime(at: time)
        let isWholeBlock = effects.isOn && !journaling.isCollecting
        if isWholeBlock {
            effects.noteRemovals(of: &shard, at: now)
            effects.beginTransaction()
        }
        commands(&self)
        if isWholeBlock { effects.endTransaction() }
        letTimePass(from: realTime)
    }

    /// An EXEC among the requests of another core. If a key is locked, it waits with its commands in a batch of their own.
    mutating func serveExec(
        at index: Int, count: Int, _ watched: WatchList, _ body: inout HopBatch.Body, of origin: CoreID,
        mayWait: Bool
    ) {
        let exec = body.requests[index]
        let queued = index + 1..<index + 1 + count
        defer { for index in queued { body.requests[index].asker = .nobody } }
        if mayWait, !ordering.locks.isIdle {
            var list: [Locks.Key] = []
            let keys = listLockKeys(of: queued, in: body, watched, to: &list) ? list : nil
            if ordering.locks.areLocked(keys) {
                let single = HopBatch(origin: origin)
                single.body.append(exec: exec, queued, of: body, watched)
                body.requests[index].asker = .nobody
                return setAside(single, keys)
            }
        }
        followTime(to: statistics.cyclesMark)
        body.replies.version = exec.version
        if hasChanged(watched) {
            body.replies.nullArray()
        } else {
            body.replies.array(count)
            let mayLend = exchange(&body.loans.areAllowed, with: false)
            executeAsOne(at: now) {
                for index in queued { $0.serveOne(body.requests[index], at: index, &body, of: origin) }
            }
            body.loans.areAllowed = mayLend
        }
        _ = statistics.noteCall(StatIndex(.exec), tracksLatency: tuning.tracksLatency)
        if shard.awaited.hasWritten { serveWaiters() }
    }

    /// Lists the keys of the commands that are here, and those watched. False if one of the commands concerns all there are.
    func listLockKeys(of batch: HopBatch, _ transaction: Transaction, in list: inout [Locks.Key]) -> Bool {
        listLockKeys(of: batch.body.requests.indices, in: batch.body, transaction.watched, to: &list)
    }

    private func listLockKeys(
        of queued: Range<Int>, in body: borrowing HopBatch.Body, _ watched: WatchList,
        to list: inout [Locks.Key]
    ) -> Bool {
        for watch in watched.watches where watch.core == id {
            for key in watch.keys { list.append(.init(hash: key.hash.rawValue)) }
        }
        for request in body.requests[queued] {
            if case .firstKey = commands.profile(of: request.command).route {
                list.append(.init(hash: request.hash.rawValue))
                continue
            }
            guard let some = lockKeys(of: body.call(of: request, at: now, tuning)) else { return false }
            list += some
        }
        return true
    }
}
