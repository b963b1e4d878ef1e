import ClusterProtocol
import Commands
import Keyspace
import Links
import Reactor
import Wire

// Serves blocked clients after a write, on the core of their keys.
extension CoreState {
    /// Serves the waiters for the keys that have been written, unless a transaction is in the middle of its commands.
    /// - Parameter holder: a step that is done and about to release its keys.
    @inline(never)
    mutating func serveWaiters(after holder: Step? = nil) {
        guard own.isBetweenCommands(base) else { return }
        while own.shard.awaited.hasWritten {
            for hash in own.shard.awaited.takeWritten() { serveOrDefer(hash, after: holder) }
        }
        if own.waiterQueues.deferred.isEmpty { own.waiterQueues.followsShare = false }
    }

    /// The same, also for the keys that were in the way before.
    mutating func serveDeferredWaiters(after holder: Step? = nil) {
        guard own.isBetweenCommands(base), !own.waiterQueues.deferred.isEmpty else {
            return serveWaiters(after: holder)
        }
        let deferred = own.waiterQueues.deferred.sorted { $0.rawValue < $1.rawValue }
        own.waiterQueues.deferred = []
        for hash in deferred { serveOrDefer(hash, after: holder) }
        serveWaiters(after: holder)
    }

    private mutating func serveOrDefer(_ hash: KeyHash, after holder: Step?) {
        if !own.isBetweenCommands(base) || !serveQueue(hash, after: holder) {
            own.noteDebtToWaiters(base)
            own.waiterQueues.deferred.insert(hash)
        }
    }

    /// Tries the waiters for one key, oldest first. False if that has to be repeated later.
    private mutating func serveQueue(_ hash: KeyHash, after holder: Step?) -> Bool {
        guard own.shard.awaited.resumePass(hash) else { return true }
        guard !base.conditions.contains(.loading), own.isFree(hash, after: holder, base) else { return false }
        chooseExpiryView(for: [])
        while let next = own.shard.awaited.nextWaiter(hash), let waiter = own.waiterQueues.queued[next.number]
        {
            let request = waiter.request
            let entry = own.shard.find(
                request.arguments[next.keyIndex], hash, in: waiter.database, at: base.now, .peek)
            let delay =
                waiter.isPreparing.load(ordering: .relaxed)
                ? 0 : waiter.wait.millisUntilClaim(in: entry, request.arguments, on: own.shard, at: base.now)
            if let delay { own.waiterQueues.sweep(inMillis: delay, from: base.instant) }
            guard
                delay == 0
                    || waiter.wait.isMet(by: entry, key: next.keyIndex, of: request.arguments, on: own.shard)
            else {
                // Unless the key is there in another database, nobody behind it can be served either.
                if entry == nil, !next.anyEndsWithKey, !own.hasEntry(waiter, next.keyIndex, hash, base) {
                    own.shard.awaited.endPass(hash)
                }
                continue
            }
            guard mayServe(waiter, after: holder) else {
                own.shard.awaited.repeatPass(hash)
                return false
            }
            let wasQueued = waiter.isQueuedEverywhere
            let needsAllKeys = own.needsAllKeys(waiter, wokenBy: next.keyIndex, after: holder, base)
            guard waiter.claim() else { continue }
            if waiter.isWrite, !waiter.wait.onlyPrepares, Self.hasHungUp(waiter.descriptor) {
                _ = waiter.end()
                release(waiter, for: waiter.wait)
            } else {
                retry(
                    waiter, for: hash,
                    withAllKeys: needsAllKeys || wasQueued && !waiter.isQueuedEverywhere)
                base.followTime(to: Cycles.now())
            }
        }
        return true
    }

    /// Whether this core may run the waiter's command now: what admission checks for a new request.
    private mutating func mayServe(_ waiter: Waiter, after holder: Step?) -> Bool {
        // A script keeps it from the keys that it holds, and only from those.
        let flags = base.commands.profile(of: waiter.command).flags.union(.allowBusy)
        guard case .admitted = admit(demand(flags, pausesAs: flags)) else { return false }
        let request = waiter.request
        if cluster.isOn {
            let slot = Slot.of(key: request.arguments[waiter.wait.keys.lowerBound])
            var asked = RoutingTable.Request(slot: Int(slot.rawValue))
            (asked.isWrite, asked.isAsking, asked.acceptsReplica) = (waiter.isWrite, true, true)
            switch verdict(on: asked) {
            case nil, .refuse: return false
            case .serve, .checkKeys: break
            }
        }
        guard !own.locks.isIdle else { return true }
        for index in waiter.command.keyIndices(in: request.arguments)
        where base.owner(of: request.arguments[index]) == base.id {
            if !own.isFree(own.shard.hash(request.arguments[index]), after: holder, base) { return false }
        }
        return own.locks.marks.isEmpty || own.mayServeWaiter(of: keysAtStake(for: waiter))
    }

    /// The keys of this shard that a waiter's command may change: a destination, and those it waits for that are there.
    private func keysAtStake(for waiter: Waiter) -> [LockKey] {
        let request = waiter.request
        return waiter.command.keyIndices(in: request.arguments).compactMap { index in
            let hash = own.shard.hash(request.arguments[index])
            guard base.owner(of: request.arguments[index]) == base.id,
                !waiter.wait.keys.contains(index)
                    || own.shard.locate(request.arguments[index], hash, in: waiter.database) != nil
            else { return nil }
            return LockKey(hash: hash.rawValue)
        }
    }

    /// Asks the kernel: the client's own core may not have seen yet that it has left.
    private static func hasHungUp(_ descriptor: Int32) -> Bool {
        descriptor >= 0 && SocketAddress.hasHungUp(descriptor)
    }

    /// Runs the command of a claimed waiter, here or as a step.
    private mutating func retry(_ waiter: Waiter, for hash: KeyHash, withAllKeys: Bool) {
        let request = waiter.request
        let keys = waiter.command.keyIndices(in: request.arguments)
        let call = Call(
            waiter.command, request.arguments, hash: own.shard.hash(request.arguments[keys[0]]),
            database: waiter.database, now: base.now, flags: waiter.flags,
            stringLengthMax: base.tuning.parserLimits.maxBulkLength, databaseCount: base.tuning.databases)
        let profile = base.commands.profile(of: waiter.command)
        if withAllKeys, keys.contains(where: { base.owner(of: request.arguments[$0]) != base.id }) {
            let planned = Planning(Plan(call, version: waiter.version, isAlone: false))
            planned.retried = (waiter, hash)
            let step = Step(
                .planned(StepCommand(call, profile), planned), of: request, flags: call.flags,
                parts: parts(of: call, profile), isWrite: waiter.isWrite, origin: base.id, at: base.now,
                answering: (.none, 0, waiter.version))
            for part in step.parts { part.charge(to: waiter.account) }
            own.noteDebtToWaiters(base)
            own.waiterQueues.retryCount += 1
            own.shard.awaited.setBusy(true, hash)
            return launch(step)
        }
        var reply = ReplyWriter(version: waiter.version)
        waiter.account?.limit(&reply)
        let error = refusal(ofWoken: call)
        let block = own.locks.marks.isEmpty ? nil : own.joinBlock(forWaiterOf: keysAtStake(for: waiter), base)
        if let error {
            reply.error(error)
        } else if own.effects.isOn {
            Executor.execute(call, on: &own.shard, reply: &reply, effects: &own.effects)
        } else {
            Executor.execute(call, on: &own.shard, reply: &reply)
        }
        if let block {
            own.endCollecting(for: block, base)
            own.noteServed(block)
        }
        waiter.account?.dropIfOverLimit(&reply)
        guard let wait = reply.takeWait() else {
            return conclude(waiter, reply: reply.buffer.bytes, after: block)
        }
        release(waiter, for: wait)
    }

    /// A retry on several cores is over.
    mutating func concludeRetry(_ waiter: Waiter, for hash: KeyHash, reply: RawSpan, wait: Wait?) {
        own.waiterQueues.retryCount -= 1
        own.shard.awaited.setBusy(false, hash)
        // If it would still block, the pass goes on behind it; else two such waiters would take turns for ever.
        if let wait { release(waiter, for: wait) } else { conclude(waiter, reply: reply) }
        serveOrDefer(hash, after: nil)
    }

    private mutating func conclude(_ waiter: Waiter, reply: RawSpan, after block: WaveBlock? = nil) {
        own.dequeue(waiter)
        if waiter.origin == base.id, block == nil {
            return finishWait(waiter, reply: reply, servedBy: base.id)
        }
        let (bytes, server) = (reply.copied(), base.id)
        tell(waiter.origin, after: block) { $0.finishWait(waiter, reply: bytes.span.raw, servedBy: server) }
    }

    /// A claimed waiter goes on waiting, unless its end was asked for meanwhile.
    private mutating func release(_ waiter: Waiter, for wait: Wait) {
        waiter.isPreparing.store(wait.isPreparing, ordering: .relaxed)
        if wait.isPreparing { own.waiterQueues.sweep(inMillis: 0, from: base.instant) }
        let outcome = waiter.release()
        if outcome == .ended {
            // Without a reason there, this core has ended it because the client hung up.
            return base.tell(waiter.origin) {
                $0.finishWait(waiter, $0.blocking.endings[waiter.socket] ?? .clientLeft)
            }
        }
        base.tell(waiter.origin) {
            guard $0.blocking.waiters[waiter.socket] != nil else { return }
            $0.sendDeferredMessages(of: waiter.socket.index)
            $0.endWaitIfOverdue(waiter)
        }
        for core in waiter.cores where outcome == .wasMissed {
            base.tell(core) { $0.own.shard.awaited.noteWrite(toKeysOf: waiter.number) }
        }
    }
}
