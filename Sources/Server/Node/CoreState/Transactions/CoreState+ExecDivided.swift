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

    /// Works out what a divisible transaction needs.
    mutating func schedule(_ transaction: Transaction, of index: ConnectionIndex) -> Pipeline.Decision {
        let fitsWave = fitsWave(transaction, of: index)
        transaction.fitsWave = fitsWave
        let write = transaction.mayWrite ? Pipeline.Write(joinsBlock: fitsWave, isHeard: isHeard()) : nil
        if let sole = transaction.soleCore {
            let decision = schedule(index, .shard(sole), write)
            return decision == .runHere && own.mustWait(transaction, base)
                ? schedule(index, .lockedKey, write) : decision
        }
        // No shard can refuse its share, so this core must see what the earlier requests have stored.
        let needsReplies =
            clients.connections[index].flags.contains(.awaitsWatch)
            || transaction.mayOutgrowRequests && judgesMemory(of: index)
        return needsReplies && !clients.connections[index].order.isEmpty
            ? schedule(index, .allReplies) : schedule(index, fitsWave ? .shares : .locks, write)
    }

    /// The shares of a wave count their TTLs from its fence, however long one of them waits. A step counts from when it has all its keys.
    private mutating func fitsWave(_ transaction: Transaction, of index: ConnectionIndex) -> Bool {
        guard transaction.soleCore == nil else {
            return base.coreCount > 1 && clients.replyAccount(index, base) == nil && transaction.fitsBatch
        }
        return transaction.commands.body.requests.byteCount <= ShardOwner.waveBytesMax
            && !transaction.canAbort
            && (!transaction.writes || dividesWrites)
            && !(transaction.setsShortTTL && (transaction.mindsAnyWait || hasStalledCore()))
    }

    mutating func execDivided(
        _ index: ConnectionIndex, _ transaction: Transaction, _ decision: Pipeline.Decision
    ) {
        if clients.connections[index].flags.contains(.tracking) {
            beginTrackedExec(index, &transaction.commands.body)
        }
        clients.connections[index].detachTransaction()
        let sole = transaction.soleCore
        notePlace(index, sole ?? base.id, isWrite: transaction.writes)
        clients.connections[index].lastCommand = StatIndex(.exec)
        let account = clients.replyAccount(index, base)?.forTransaction()
        guard case .send(let permit) = decision else {
            assert(decision == .runHere && sole == base.id, "a transaction that has to wait is not admitted")
            executeHere(transaction, index, account)
            return enforceLimits(index)
        }
        guard transaction.fitsWave else {
            return launchAlone(index, transaction, account, permit)
        }
        precondition(transaction.routing.check == nil, "only a step checks the keys of a moving slot")
        if let sole {
            hop(index, transaction, to: sole, in: base.outbox.lane(to: sole, permit))
        } else {
            divide(index, transaction, account, permit)
        }
        base.outbox.recycle(transaction.commands)
    }

    /// Sends a transaction as a step of its own. One for another core takes its place there like a hop.
    private mutating func launchAlone(
        _ index: ConnectionIndex, _ transaction: Transaction, _ account: OutputAccount?,
        _ permit: Pipeline.Permit
    ) {
        let isDirect = transaction.soleCore.map { $0 != base.id } ?? false
        if let sole = transaction.soleCore {
            let (exec, count, lane) = (
                execRequest(index, transaction), transaction.count, base.outbox.stepLane(of: sole)
            )
            base.outbox[lane].adopt(exec: exec, &transaction.commands.body)
            base.outbox[lane].charge(last: count, to: account)
        } else {
            divide(index, transaction, account, nil)
            for watch in transaction.watched.watches { _ = base.outbox.stepLane(of: watch.core) }
        }
        base.outbox.recycle(transaction.commands)
        let work = DividedWork(
            transaction: transaction.canAbort ? transaction : nil, number: ordering.waves.close(isStep: true),
            awaitsAllLocks: transaction.canAbort || transaction.setsShortTTL
                || !transaction.isReplayed && !base.node.scripting.running.isEmpty)
        let step = Step(
            .divided(work), flags: transaction.isReplayed ? .replays : [], parts: base.outbox.takeStepParts(),
            isWrite: transaction.mayWrite, origin: base.id, at: base.now,
            answering: (clients.connections[index].socket, 0, .v2))
        ordering.keepRecent(step)
        launch(step, isDirect: isDirect)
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
                attach(
                    batch.body.pinnedValues(from: headerBytes), to: index, since: start, isSingleRead: false)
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
                    if exec.asker.isShare { state.own.beginRecords(of: request.number) }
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
