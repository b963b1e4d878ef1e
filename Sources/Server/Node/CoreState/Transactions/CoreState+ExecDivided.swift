import Buffers
import Hooks
import Reactor
import Service

// EXEC, the short way: each command has one owner or divides by key, so every shard gets its shares at once.
extension CoreState {
    /// Whether a transaction can go that way. If not, its commands run as the connection's own.
    mutating func isDivisible(_ transaction: Transaction) -> Bool {
        // Monitors see commands where their connection is.
        guard let division = transaction.division, division != .indivisible, monitors.isEmpty else {
            return false
        }
        return !transaction.dividesMSET
            || own.mayDivideWrite(of: transaction.commands.body.requests.byteCount, storesValues: true, base)
    }

    /// When a divisible transaction may leave.
    mutating func verdict(on transaction: Transaction, of index: ConnectionIndex) -> Dependencies.Verdict {
        let flags = clients.connections[index].flags
        guard !clients.connections[index].order.isEmpty else { return .now }
        guard clients.mayAwaitMore(index, base), !flags.contains(.awaitsWatch) || transaction.soleCore != nil
        else {
            return .wait
        }
        // No shard can refuse its share, so this core must see what the earlier requests have stored.
        if transaction.mayOutgrowRequests, judgesMemory(of: index), transaction.soleCore == nil {
            return .wait
        }
        guard flags.contains(.hasDependencies) else { return .now }
        var keys = own.borrowKeys()
        defer { own.giveBack(&keys) }
        own.listKeys(of: transaction, in: &keys, base)
        let verdict = clients.verdict(on: transaction.wantsAllKeys ? nil : keys, of: index, base)
        guard verdict == .behindSteps else { return verdict }
        // A locking wave holds all its keys at once, so none of them could be evicted for the next.
        let needsEviction = own.effects.isOn && transaction.mayOutgrowRequests && judgesMemory(of: index)
        return needsEviction || !base.tuning.ordersMultiShardCalls ? .wait : verdict
    }

    mutating func execDivided(
        _ index: ConnectionIndex, _ transaction: Transaction, _ verdict: Dependencies.Verdict
    ) {
        if clients.connections[index].flags.contains(.tracking) {
            beginTrackedExec(index, &transaction.commands.body)
        }
        clients.connections[index].detachTransaction()
        let sole = transaction.soleCore
        notePlace(index, sole ?? base.id, isWrite: transaction.writes)
        clients.connections[index].lastCommand = StatIndex(.exec)
        let account = clients.replyAccount(index, base)?.forTransaction()
        let isBehindSteps = verdict == .behindSteps
        let runsHere =
            sole == base.id && !isBehindSteps && !clients.connections[index].flags.contains(.inWave)
        if runsHere, !own.mustWait(transaction, base) {
            executeHere(transaction, index, account)
            return enforceLimits(index)
        }
        let isLocking = needsLockingWave(
            writesAcrossCores: transaction.writes && sole == nil, isBehindSteps: isBehindSteps)
        let canAbort = !transaction.watched.isEmpty || transaction.routing.check != nil
        let facts = DividedRoute.Facts(
            owners: sole == nil ? .several : sole == base.id ? .thisCore : .anotherCore,
            awaitsLocksHere: runsHere,
            isBehindSteps: isBehindSteps, isLocking: isLocking, canAbort: canAbort,
            fitsWave: sole == nil
                ? transaction.commands.body.requests.byteCount <= ShardOwner.waveBytesMax
                : base.coreCount > 1 && account == nil && transaction.fitsBatch)
        if case let route = DividedRoute.choose(facts), route != .inWave {
            return launchAlone(index, transaction, account, canAbort: canAbort, isDirect: route == .direct)
        }
        if isBehindSteps { followSteps(index, isLocking: isLocking) }
        if isLocking { joinLockingWave(index, transaction) }
        if let sole {
            hop(index, transaction, to: sole, in: lane(to: sole, of: index, isLocking: isLocking))
        } else {
            divide(index, transaction, account, isLocking: isLocking)
        }
        base.outbox.recycle(transaction.commands)
        if isLocking, !base.sharesSteps { launchLockingWave() }
    }

    /// Sends a transaction as a step of its own.
    /// - Parameter isDirect: it has one core, and takes its place there like a hop.
    private mutating func launchAlone(
        _ index: ConnectionIndex, _ transaction: Transaction, _ account: OutputAccount?, canAbort: Bool,
        isDirect: Bool
    ) {
        launchOpenSteps()
        joinLockingWave(index, transaction, isDirect: isDirect)
        if let sole = transaction.soleCore {
            let (exec, count, lane) = (
                execRequest(index, transaction), transaction.count, base.outbox.lockingLane(of: sole)
            )
            base.outbox[lane].adopt(exec: exec, &transaction.commands.body)
            base.outbox[lane].charge(last: count, to: account)
        } else {
            divide(index, transaction, account, isLocking: true)
            for watch in transaction.watched.watches { _ = base.outbox.lockingLane(of: watch.core) }
        }
        base.outbox.recycle(transaction.commands)
        if canAbort { ordering.locking.transaction = transaction }
        launchLockingWave(isDirect: isDirect)
    }

    private mutating func joinLockingWave(
        _ index: ConnectionIndex, _ transaction: Transaction, isDirect: Bool = false
    ) {
        var member = LockingWave.Member(
            commandCount: transaction.count, byteCount: transaction.commands.body.requests.byteCount,
            isWrite: transaction.mayWrite, isReplayed: transaction.isReplayed)
        if isDirect { return ordering.locking.add(member, of: clients.connections[index].socket) }
        if hasStalledCores() { member.needsStalledCore = needsStalledCore(transaction.commands.body) }
        var keys = own.borrowKeys()
        defer { own.giveBack(&keys) }
        own.listKeys(of: transaction, in: &keys, base)
        joinLockingWave(index, member, keys: transaction.wantsAllKeys ? nil : keys)
    }

    private func needsStalledCore(_ queued: borrowing HopBatch.Body) -> Bool {
        queued.requests.contains { needsStalledCore($0.command, queued.arguments(of: $0)) }
    }

    // MARK: On the connection's core

    /// All of it is here, and nobody holds a key of it: no other core hears of it.
    private mutating func executeHere(
        _ transaction: Transaction, _ index: ConnectionIndex, _ account: OutputAccount?
    ) {
        let (before, batch, count) = (own.effects.count, transaction.commands, transaction.count)
        if account != nil { batch.body.charge(last: count, to: account) }
        base.followTime(to: Cycles.now())
        let isAborted = isAborted(transaction)
        batch.body.mayPin = true
        if !isAborted {
            executeAsOne(at: base.clock.time) { $0.serveAll(&batch.body, of: batch.origin, mayWait: false) }
        }
        if own.effects.count != before { noteWrite(index) }
        let start = clients.beginReply(index)
        if isAborted {
            transaction.writeAbort(to: &clients.connections[index].reply)
        } else {
            clients.connections[index].reply.array(count)
            let headerBytes = clients.connections[index].reply.buffer.count - start
            batch.body.writeReplies(to: &clients.connections[index].reply)
            if batch.body.hasPins {
                attach(batch.body.pinnedValues(from: headerBytes), to: index, since: start, isPlainGet: false)
            }
        }
        base.outbox.recycle(batch)
        _ = base.statistics.noteCall(StatIndex(.exec), tracksLatency: base.tuning.tracksLatency)
        endReply(index, since: start)
        if own.shard.awaited.hasWritten { serveWaiters() }
    }

    /// All of it is on one core: it travels among the turn's requests, and the two cores share no object.
    private mutating func hop(
        _ index: ConnectionIndex, _ transaction: Transaction, to owner: CoreID, in lane: Outbox.Lane
    ) {
        if owner != base.id { base.statistics.counters.hops &+= UInt64(1 + transaction.count) }
        let exec = execRequest(index, transaction)
        base.outbox.request(exec: exec, of: transaction, in: lane)
    }

    /// Takes the place of the reply to a transaction with one owner.
    private mutating func execRequest(_ index: ConnectionIndex, _ transaction: Transaction) -> HopRequest {
        let ticket = clients.awaitPlace(index, requestBytes: transaction.usedBytes)
        var exec = HopRequest(
            .exec, of: .connection(clients.connections[index].socket, ticket: ticket),
            version: clients.connections[index].reply.version)
        (exec.writes, exec.needsMemory) = (
            transaction.writes, transaction.needsMemory && judgesMemory(of: index)
        )
        return exec
    }

    // MARK: On the cores that own the keys

    /// An EXEC among the requests of a batch, or this shard's share of one.
    mutating func serveExec(
        at index: Int, count: Int, _ watched: WatchList, _ body: inout HopBatch.Body, of origin: CoreID
    ) {
        let exec = body.requests[index]
        let queued = index + 1..<index + 1 + count
        defer { for index in queued { body.requests[index].asker = .nobody } }
        base.followTime(to: base.statistics.cyclesMark)
        body.replies.version = exec.version
        if !watched.isEmpty, hasChanged(watched) {
            body.replies.nullArray()
        } else {
            if !exec.asker.isShare { body.replies.array(count) }
            let time =
                exec.asker.isShare
                ? RequestTime(now: base.now, lateMillis: body.lateMillisOfShares) : base.clock.time
            executeAsOne(at: time) { state in
                for index in queued {
                    let (request, start) = (body.requests[index], body.replies.buffer.count)
                    state.serveOne(at: index, &body, of: origin)
                    guard exec.asker.isShare, !request.asker.isShare else { continue }
                    state.own.answerLengths.append(body.replies.buffer.count - start)
                }
            }
        }
        if exec.asker.isWholeCall {
            _ = base.statistics.noteCall(StatIndex(.exec), tracksLatency: base.tuning.tracksLatency)
        }
        guard own.shard.awaited.hasWritten, !exec.flags.contains(.holdsKeys) else { return }
        if exec.asker.isShare { own.waiterQueues.followsShare = true }
        serveWaiters()
    }

    /// Runs commands at one time, and as one transaction of the journal.
    @inline(__always)
    mutating func executeAsOne(at time: RequestTime, _ commands: (inout CoreState) -> Void) {
        let stopped = base.clock.stop(at: time)
        let isWholeBlock = own.effects.isOn && !own.journaling.isCollecting
        if isWholeBlock {
            own.effects.noteRemovals(of: &own.shard, at: base.now)
            own.effects.beginTransaction()
        }
        commands(&self)
        if isWholeBlock { own.effects.endTransaction() }
        base.clock.resume(stopped)
    }
}
