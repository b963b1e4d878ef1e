import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Wire

// EXEC, the short way: each command has one owner or divides by key, so every shard gets its shares at once.
extension CoreState {
    /// Whether a transaction can go that way. If not, its commands run as the connection's own.
    mutating func isDivisible(_ transaction: Transaction) -> Bool {
        // Monitors see commands where their connection is.
        guard let division = transaction.division, division != .indivisible, monitors.isEmpty else {
            return false
        }
        guard transaction.storesFirst else { return true }
        return transaction.watched.isEmpty && sharesSteps && mayStoreFirst(transaction.commands.body)
    }

    /// Whether no other command touches a key ahead of a divided MSET that writes it.
    private func mayStoreFirst(_ queued: borrowing HopBatch.Body) -> Bool {
        var (earlier, keys) = (Set<LockKey>(), [LockKey]())
        for request in queued.requests {
            let call = queued.call(of: request, at: now, tuning)
            keys.removeAll(keepingCapacity: true)
            _ = listKeys(of: call, in: &keys)
            if request.command != .mset || division(of: call, commands.profile(of: .mset)) != .byKey {
                earlier.formUnion(keys)
            } else if keys.contains(where: earlier.contains) {
                return false
            }
        }
        return true
    }

    /// Appends the keys of a transaction's commands, in order, and then those that it watches.
    func listKeys(of transaction: Transaction, in keys: inout [LockKey]) {
        listKeys(of: transaction.commands.body, in: &keys)
        for watch in transaction.watched.watches {
            keys += watch.keys.lazy.map { LockKey(hash: $0.hash.rawValue) }
        }
    }

    private func listKeys(of queued: borrowing HopBatch.Body, in keys: inout [LockKey]) {
        for request in queued.requests {
            _ = listKeys(of: queued.call(of: request, at: now, tuning), in: &keys)
        }
    }

    /// When a divisible transaction may leave. It cannot be repeated like a gathering, so it counts as a write.
    mutating func verdict(on transaction: Transaction, of index: ConnectionIndex) -> Dependencies.Verdict {
        let flags = connections[index].flags
        guard !connections[index].order.isEmpty else { return .now }
        guard mayAwaitMore(index), !flags.contains(.awaitsWatch) || transaction.soleCore != nil else {
            return .wait
        }
        guard flags.contains(.hasDependencies) else { return .now }
        // A run that only follows steps stays behind them, so its keys need not be compared.
        let number = connections[index].dependencies
        if transaction.soleCore == nil, ordering.pairs.isEmpty, ordering.dependencies[number].hasOnlySteps,
            tuning.ordersMultiShardCalls
        {
            return .behindSteps
        }
        var keys = ordering.borrowKeys()
        defer { ordering.giveBack(&keys) }
        listKeys(of: transaction, in: &keys)
        let verdict = verdict(on: transaction.wantsAllKeys ? nil : keys, isWrite: true, of: index)
        return verdict == .behindSteps && !tuning.ordersMultiShardCalls ? .wait : verdict
    }

    mutating func execDivided(
        _ index: ConnectionIndex, _ transaction: Transaction, _ verdict: Dependencies.Verdict
    ) {
        if connections[index].flags.contains(.tracking) {
            beginTrackedExec(index, &transaction.commands.body)
        }
        detachTransaction(index)
        let sole = transaction.soleCore
        notePlace(index, sole ?? id, isWrite: transaction.writes)
        connections[index].lastCommand = StatIndex(.exec)
        let account = replyAccount(index)?.forTransaction()
        if verdict == .now, sole == id, !mustWait(transaction) {
            executeHere(transaction, index, account)
            enforceLimits(index)
        } else if verdict == .now, let sole, sole != id, account == nil, transaction.fitsBatch,
            !isPrimaryLink(index)
        {
            hop(index, transaction, to: sole)
        } else {
            joinRun(index, transaction, account, verdict)
        }
    }

    // MARK: On the connection's core

    private func mustWait(_ transaction: Transaction) -> Bool {
        guard !ordering.locks.isIdle else { return false }
        var keys: [Locks.Key] = []
        return !listLockKeys(of: transaction.commands, transaction.watched, in: &keys)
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

    // MARK: On the cores that own the keys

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
    func listLockKeys(of batch: HopBatch, _ watched: WatchList, in list: inout [Locks.Key]) -> Bool {
        list += batch.body.lockKeys
        let unlisted = batch.body.lockKeys.isEmpty ? batch.body.requests.indices : 0..<0
        return listLockKeys(of: unlisted, in: batch.body, watched, to: &list)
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
            guard listKeys(of: body.call(of: request, at: now, tuning), in: &list) else { return false }
        }
        return true
    }
}
