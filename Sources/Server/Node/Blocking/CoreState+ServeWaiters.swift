import ClusterProtocol
import Commands
import Hooks
import Keyspace
import Links
import Reactor
import Wire

// Blocking commands on the core of their keys: who waits for which key, and serving them after a write.
extension CoreState {
    /// Queues a waiter for those of its keys that are here. They may have been written since its first attempt.
    mutating func enqueue(_ waiter: Waiter) {
        active.insert(.blocking)
        var keys: [(index: Int, hash: KeyHash, isDue: Bool)] = []
        let request = waiter.request
        for index in waiter.wait.keys where owner(of: request.arguments[index]) == id {
            let hash = shard.hash(request.arguments[index])
            let exists = shard.locate(request.arguments[index], hash, in: waiter.database) != nil
            keys.append((index, hash, exists || waiter.wait.endsWithKey))
        }
        waiterQueues.queued[waiter.number] = waiter
        shard.awaited.insert(waiter.number, keys: keys, endsWithKey: waiter.wait.endsWithKey)
    }

    mutating func dequeue(_ waiter: Waiter) {
        shard.awaited.remove(waiter.number)
        waiterQueues.queued[waiter.number] = nil
    }

    // MARK: Serving

    /// Serves the waiters for the keys that have been written, unless a transaction is in the middle of its commands.
    /// - Parameter holder: a step that is done and about to release its keys.
    @inline(never)
    mutating func serveWaiters(after holder: Step? = nil) {
        guard isBetweenCommands else { return }
        while shard.awaited.hasWritten {
            for hash in shard.awaited.takeWritten() { serveOrDefer(hash, after: holder) }
        }
        if waiterQueues.deferred.isEmpty { waiterQueues.followsShare = false }
    }

    /// The same, also for the keys that were in the way before.
    mutating func serveDeferredWaiters(after holder: Step? = nil) {
        guard isBetweenCommands, !waiterQueues.deferred.isEmpty else { return serveWaiters(after: holder) }
        let deferred = waiterQueues.deferred.sorted { $0.rawValue < $1.rawValue }
        waiterQueues.deferred = []
        for hash in deferred { serveOrDefer(hash, after: holder) }
        serveWaiters(after: holder)
    }

    private var isBetweenCommands: Bool {
        !clock.isStopped && !journaling.isCollecting && !effects.isInTransaction
    }

    private mutating func serveOrDefer(_ hash: KeyHash, after holder: Step?) {
        if !isBetweenCommands || !serveQueue(hash, after: holder) { waiterQueues.deferred.insert(hash) }
    }

    /// Tries the waiters for one key, oldest first. False if that has to be repeated later.
    private mutating func serveQueue(_ hash: KeyHash, after holder: Step?) -> Bool {
        guard shard.awaited.resumePass(hash) else { return true }
        guard !conditions.contains(.loading), isFree(hash, after: holder) else { return false }
        chooseExpiryView(for: [])
        while let next = shard.awaited.nextWaiter(hash), let waiter = waiterQueues.queued[next.number] {
            let request = waiter.request
            let entry = shard.find(
                request.arguments[next.keyIndex], hash, in: waiter.database, at: now, .peek)
            let delay = waiter.wait.millisUntilClaim(in: entry, request.arguments, on: shard, at: now)
            if let delay { waiterQueues.sweep(inMillis: delay, from: instant) }
            guard
                delay == 0
                    || waiter.wait.isMet(by: entry, key: next.keyIndex, of: request.arguments, on: shard)
            else {
                // Unless the key is there in another database, nobody behind it can be served either.
                if entry == nil, !next.anyEndsWithKey, !hasEntry(waiter, next.keyIndex, hash) {
                    shard.awaited.endPass(hash)
                }
                continue
            }
            guard mayServe(waiter, after: holder) else {
                shard.awaited.repeatPass(hash)
                return false
            }
            guard waiter.claim() else { continue }
            if waiter.isWrite, Self.hasHungUp(waiter.descriptor) {
                _ = waiter.end()
                release(waiter)
            } else {
                retry(
                    waiter, for: hash,
                    withAllKeys: needsAllKeys(waiter, wokenBy: next.keyIndex, after: holder))
                followTime(to: Cycles.now())
            }
        }
        return true
    }

    /// Whether any database has a key of this name.
    private mutating func hasEntry(_ waiter: Waiter, _ keyIndex: Int, _ hash: KeyHash) -> Bool {
        let request = waiter.request
        for number in 0..<shard.databaseCount where shard.count(in: DatabaseIndex(number: number)) > 0 {
            let database = DatabaseIndex(number: number)
            if shard.find(request.arguments[keyIndex], hash, in: database, at: now, .peek) != nil {
                return true
            }
        }
        return false
    }

    /// A step that is still queued has not seen the key. Waiters go ahead of it, like the write that woke them.
    private func isFree(_ hash: KeyHash, after holder: Step?) -> Bool {
        guard let step = locks.holder(of: .init(hash: hash.rawValue)) else { return true }
        return step === holder || step.part(of: id).state != .holding
    }

    /// Whether this core may run the waiter's command now: what admission checks for a new request.
    private mutating func mayServe(_ waiter: Waiter, after holder: Step?) -> Bool {
        // A script keeps it from the keys that it holds, and only from those.
        let flags = commands.profile(of: waiter.command).flags.union(.allowBusy)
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
        guard !locks.isIdle else { return true }
        for index in waiter.command.keyIndices(in: request.arguments)
        where owner(of: request.arguments[index]) == id {
            if !isFree(shard.hash(request.arguments[index]), after: holder) { return false }
        }
        return true
    }

    /// Asks the kernel: the client's own core may not have seen yet that it has left.
    private static func hasHungUp(_ descriptor: Int32) -> Bool {
        descriptor >= 0 && SocketAddress.hasHungUp(descriptor)
    }

    /// Whether the reply may depend on another core's key. A transaction or script can fill several keys at one instant: a pop must then
    /// take the first of them, and a read of streams all.
    private func needsAllKeys(_ waiter: Waiter, wokenBy key: Int, after holder: Step?) -> Bool {
        if waiter.wait.needsAllKeys { return true }
        let parts = holder?.work.relay == nil ? holder?.parts ?? [] : []
        guard waiterQueues.followsShare || !parts.isEmpty else { return false }
        let request = waiter.request
        for other in waiter.wait.keys where other < key || waiter.wait.kind == .stream {
            let core = owner(of: request.arguments[other])
            if core != id, waiterQueues.followsShare || parts.contains(where: { $0.core == core }) {
                return true
            }
        }
        return false
    }

    /// Runs the command of a claimed waiter, here or as a step.
    private mutating func retry(_ waiter: Waiter, for hash: KeyHash, withAllKeys: Bool) {
        let request = waiter.request
        let keys = waiter.command.keyIndices(in: request.arguments)
        let call = Call(
            waiter.command, request.arguments, hash: shard.hash(request.arguments[keys[0]]),
            database: waiter.database, now: now, flags: waiter.flags,
            stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases)
        let profile = commands.profile(of: waiter.command)
        if withAllKeys, keys.contains(where: { owner(of: request.arguments[$0]) != id }) {
            let planned = Planning(Plan(call, version: waiter.version, isAlone: false))
            planned.retried = (waiter, hash)
            let step = Step(
                .planned(StepCommand(call, profile), planned), of: request, flags: call.flags,
                parts: parts(of: call, profile), isWrite: waiter.isWrite, origin: id, at: now,
                answering: (.none, 0, waiter.version))
            for part in step.parts { part.charge(to: waiter.account) }
            shard.awaited.setBusy(true, hash)
            return launch(step)
        }
        var reply = ReplyWriter(version: waiter.version)
        waiter.account?.limit(&reply)
        if let error = refusal(ofWoken: call) {
            reply.error(error)
        } else if effects.isOn {
            Executor.execute(call, on: &shard, reply: &reply, effects: &effects)
        } else {
            Executor.execute(call, on: &shard, reply: &reply)
        }
        waiter.account?.dropIfOverLimit(&reply)
        if reply.takeWait() == nil { conclude(waiter, reply: reply.buffer.bytes) } else { release(waiter) }
    }

    /// A retry on several cores is over.
    mutating func concludeRetry(_ waiter: Waiter, for hash: KeyHash, reply: RawSpan, stillWaits: Bool) {
        shard.awaited.setBusy(false, hash)
        // If it would still block, the pass goes on behind it; else two such waiters would take turns for ever.
        if stillWaits { release(waiter) } else { conclude(waiter, reply: reply) }
        serveOrDefer(hash, after: nil)
    }

    private mutating func conclude(_ waiter: Waiter, reply: RawSpan) {
        dequeue(waiter)
        if waiter.origin == id { return finishWait(waiter, reply: reply, servedBy: id) }
        let (bytes, server) = (reply.copied(), id)
        tell(waiter.origin) { $0.finishWait(waiter, reply: bytes.span.raw, servedBy: server) }
    }

    /// A claimed waiter goes on waiting, unless its end was asked for meanwhile.
    private mutating func release(_ waiter: Waiter) {
        let outcome = waiter.release()
        if outcome == .ended {
            // Without a reason there, this core has ended it because the client hung up.
            return tell(waiter.origin) {
                $0.finishWait(waiter, $0.blocking.endings[waiter.socket] ?? .clientLeft)
            }
        }
        tell(waiter.origin) {
            if $0.blocking.waiters[waiter.socket] != nil {
                $0.sendDeferredMessages(of: waiter.socket.index)
            }
        }
        for core in waiter.cores where outcome == .wasMissed {
            tell(core) { $0.shard.awaited.noteWrite(toKeysOf: waiter.number) }
        }
    }
}
