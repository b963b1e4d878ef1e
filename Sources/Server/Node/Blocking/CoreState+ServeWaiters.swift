import ClusterProtocol
import Commands
import Hooks
import Keyspace
import PubSub
import Wire

// Blocking commands on the core of their keys: who waits for which key, and serving them after a write.
extension CoreState {
    /// Queues a waiter for those of its keys that are here. They may have been written since its first attempt.
    mutating func enqueue(_ waiter: Waiter) {
        active.insert(.blocking)
        for (index, hash) in awaitedKeys(of: waiter) {
            var queue = blocking.queues.removeValue(forKey: hash) ?? BlockingState.Queue()
            let place = queue.waiters.lastIndex { $0.waiter.number <= waiter.number }.map { $0 + 1 } ?? 0
            queue.waiters.insert((waiter, index), at: place)
            if waiter.wait.endsWithKey { queue.endingWithKey += 1 }
            blocking.queues[hash] = queue
            shard.awaited.insert(hash)
            shard.awaited.noteWrite(hash)
        }
    }

    mutating func dequeue(_ waiter: Waiter) {
        for (_, hash) in awaitedKeys(of: waiter) {
            guard let place = blocking.queues[hash]?.waiters.firstIndex(where: { $0.waiter === waiter })
            else {
                continue
            }
            blocking.queues[hash]?.waiters.remove(at: place)
            if waiter.wait.endsWithKey { blocking.queues[hash]?.endingWithKey -= 1 }
            guard blocking.queues[hash]?.waiters.isEmpty == true else { continue }
            blocking.queues[hash] = nil
            shard.awaited.remove(hash)
        }
        blocking.queues.shrinkIfSparse()
    }

    /// The keys that a waiter waits for here, each once.
    private func awaitedKeys(of waiter: Waiter) -> [(index: Int, hash: KeyHash)] {
        var (keys, seen) = ([(index: Int, hash: KeyHash)](), Set<KeyHash>())
        let request = waiter.request
        for index in waiter.wait.keys where owner(of: request.arguments[index]) == id {
            let hash = shard.hash(request.arguments[index])
            if seen.insert(hash).inserted { keys.append((index, hash)) }
        }
        return keys
    }

    // MARK: Serving

    /// Serves the waiters for the keys that have been written, unless a transaction is in the middle of its commands.
    /// - Parameter holder: a call that is done and about to release its keys.
    @inline(never)
    mutating func serveWaiters(after holder: MultiCall? = nil) {
        guard isBetweenCommands else { return }
        while shard.awaited.hasWritten {
            for hash in shard.awaited.takeWritten() { serveOrDefer(hash, isWritten: true, after: holder) }
        }
    }

    /// The same, also for the keys that were in the way before.
    mutating func serveDeferredWaiters(after holder: MultiCall? = nil) {
        guard isBetweenCommands, !blocking.deferred.isEmpty else { return serveWaiters(after: holder) }
        let deferred = blocking.deferred.sorted { $0.rawValue < $1.rawValue }
        blocking.deferred = []
        for hash in deferred { serveOrDefer(hash, isWritten: false, after: holder) }
        serveWaiters(after: holder)
    }

    private var isBetweenCommands: Bool {
        !timeStands && !journaling.isCollecting && !effects.isInTransaction
    }

    private mutating func serveOrDefer(_ hash: KeyHash, isWritten: Bool, after holder: MultiCall?) {
        if isWritten { blocking.queues[hash]?.needsPass = true }
        if !isBetweenCommands || !serveQueue(hash, after: holder) { blocking.deferred.insert(hash) }
    }

    /// Tries the waiters for one key, oldest first. False if that has to be repeated later.
    private mutating func serveQueue(_ hash: KeyHash, after holder: MultiCall?) -> Bool {
        guard blocking.queues[hash]?.isBusy == false else { return true }
        guard !conditions.contains(.loading), isFree(.init(hash: hash.rawValue), after: holder) else {
            return false
        }
        chooseExpiryView(for: [])
        if blocking.queues[hash]?.needsPass == true { blocking.queues[hash]?.resumesAfter = 0 }
        blocking.queues[hash]?.needsPass = false
        var served = blocking.queues[hash]?.resumesAfter ?? 0
        while let (waiter, keyIndex) = nextWaiter(for: hash, after: served) {
            served = waiter.number
            let request = waiter.request
            let entry = shard.find(request.arguments[keyIndex], hash, in: waiter.database, at: now, .peek)
            guard entry.map({ shard.kind(of: $0) }) == waiter.wait.kind || waiter.wait.endsWithKey else {
                // Unless the key is there in another database, nobody behind it can be served either.
                if entry == nil, blocking.queues[hash]?.endingWithKey == 0, !hasEntry(waiter, keyIndex, hash)
                {
                    break
                }
                continue
            }
            guard mayServe(waiter, after: holder) else { return false }
            guard waiter.claim() else { continue }
            if Self.hasHungUp(waiter.descriptor) {
                _ = waiter.end()
                release(waiter)
            } else {
                retry(waiter, for: hash)
            }
        }
        return true
    }

    /// The oldest waiter for a key that is younger than waiter `number`.
    private func nextWaiter(for hash: KeyHash, after number: UInt64) -> (waiter: Waiter, keyIndex: Int)? {
        guard let queue = blocking.queues[hash], !queue.isBusy else { return nil }
        var (low, high) = (0, queue.waiters.count)
        while low < high {
            let middle = (low + high) / 2
            if queue.waiters[middle].waiter.number <= number { low = middle + 1 } else { high = middle }
        }
        return low < queue.waiters.count ? queue.waiters[low] : nil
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

    private func isFree(_ key: Locks.Key, after holder: MultiCall?) -> Bool {
        !ordering.locks.isLocked(key) || holder != nil && ordering.locks.holder(of: key) === holder
    }

    /// Whether this core may run the waiter's command now: what admission checks for a new request.
    private mutating func mayServe(_ waiter: Waiter, after holder: MultiCall?) -> Bool {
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
        guard !ordering.locks.isIdle else { return true }
        for index in waiter.command.keyIndices(in: request.arguments)
        where owner(of: request.arguments[index]) == id {
            let key = Locks.Key(hash: shard.hash(request.arguments[index]).rawValue)
            if !isFree(key, after: holder) { return false }
        }
        return true
    }

    /// Asks the kernel: the client's own core may not have seen yet that it has left.
    private static func hasHungUp(_ descriptor: Int32) -> Bool {
        descriptor >= 0 && SocketAddress.hasHungUp(descriptor)
    }

    /// Runs the command of a claimed waiter, here or as a call on several cores.
    private mutating func retry(_ waiter: Waiter, for hash: KeyHash) {
        let request = waiter.request
        let keys = waiter.command.keyIndices(in: request.arguments)
        let call = Call(
            waiter.command, request.arguments, hash: shard.hash(request.arguments[keys[0]]),
            database: waiter.database, now: now, flags: waiter.flags,
            stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases)
        let profile = commands.profile(of: waiter.command)
        if waiter.wait.needsAllKeys, keys.contains(where: { owner(of: request.arguments[$0]) != id }) {
            let shared = MultiCall(
                origin: id, asker: .none, ticket: 0, command: call.command, route: .multiKey, step: 1,
                database: call.database, flags: call.flags, version: waiter.version, request: request,
                parts: parts(of: call, profile),
                isWrite: waiter.isWrite, now: now)
            shared.plan = Plan(call, version: waiter.version)
            shared.retried = (waiter, hash)
            for part in shared.parts { part.charge(to: waiter.account) }
            blocking.queues[hash]?.isBusy = true
            return launch(shared)
        }
        var reply = ReplyWriter(version: waiter.version)
        waiter.account?.limit(&reply)
        if effects.isOn {
            Executor.execute(call, on: &shard, reply: &reply, effects: &effects)
        } else {
            Executor.execute(call, on: &shard, reply: &reply)
        }
        waiter.account?.dropIfOverLimit(&reply)
        conclude(waiter, reply: reply.buffer.bytes)
    }

    /// A retry on several cores is over.
    mutating func concludeRetry(_ waiter: Waiter, for hash: KeyHash, reply: RawSpan) {
        blocking.queues[hash]?.isBusy = false
        // If it would still block, the pass goes on behind it; else two such waiters would take turns for ever.
        if Wait(reply: reply) != nil { blocking.queues[hash]?.resumesAfter = waiter.number }
        conclude(waiter, reply: reply)
        serveOrDefer(hash, isWritten: false, after: nil)
    }

    private mutating func conclude(_ waiter: Waiter, reply: RawSpan) {
        guard Wait(reply: reply) == nil else { return release(waiter) }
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
        for core in waiter.cores where outcome == .wasMissed {
            tell(core) { state in
                for (_, hash) in state.awaitedKeys(of: waiter) { state.shard.awaited.noteWrite(hash) }
            }
        }
    }
}
