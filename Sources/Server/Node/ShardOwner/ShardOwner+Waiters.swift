import Hooks
import Keyspace
import Synchronization

// The queues of the clients that are blocked on this shard's keys.
extension ShardOwner {
    /// Queues a waiter for those of its keys that are here. They may have been written since its first attempt.
    mutating func enqueue(_ waiter: Waiter, _ base: inout CoreBase) {
        base.active.insert(.blocking)
        var keys: [(index: Int, hash: KeyHash, isDue: Bool)] = []
        let request = waiter.request
        for index in waiter.wait.keys where base.owner(of: request.arguments[index]) == base.id {
            let hash = shard.hash(request.arguments[index])
            let exists = shard.locate(request.arguments[index], hash, in: waiter.database) != nil
            keys.append((index, hash, exists || waiter.wait.endsWithKey))
        }
        waiterQueues.queued[waiter.number] = waiter
        shard.awaited.insert(waiter.number, keys: keys, endsWithKey: waiter.wait.endsWithKey)
        if keys.contains(where: \.isDue) || hasWriteUnderLocks { noteDebtToWaiters(base) }
        waiter.noteQueued()
    }

    /// Before this core leaves a written key to its waiters for later.
    func noteDebtToWaiters(_ base: borrowing CoreBase) {
        base.panel.owesWaiters.store(true, ordering: .sequentiallyConsistent)
    }

    /// Once a turn, before its mail leaves. Whoever holds a lock may reply before this core sees what it has written.
    func publishDebtToWaiters(_ base: borrowing CoreBase) {
        let owes =
            !waiterQueues.deferred.isEmpty || waiterQueues.retryCount > 0 || shard.awaited.hasWritten
            || hasWriteUnderLocks
        guard owes != base.panel.owesWaiters.load(ordering: .relaxed) else { return }
        base.panel.owesWaiters.store(owes, ordering: .sequentiallyConsistent)
    }

    /// Whether something holds or awaits a lock that may give a blocked client something.
    private var hasWriteUnderLocks: Bool {
        locks.hasSteps && locks.hasVisitor { if case .step(let step) = $0 { step.mayEndWaits } else { true } }
    }

    mutating func dequeue(_ waiter: Waiter) {
        shard.awaited.remove(waiter.number)
        waiterQueues.queued[waiter.number] = nil
    }

    func isBetweenCommands(_ base: borrowing CoreBase) -> Bool {
        !base.clock.isStopped && !journaling.isCollecting && !effects.isInTransaction
    }

    /// Whether any database has a key of this name.
    mutating func hasEntry(_ waiter: Waiter, _ keyIndex: Int, _ hash: KeyHash, _ base: borrowing CoreBase)
        -> Bool
    {
        let request = waiter.request
        for number in 0..<shard.databaseCount where shard.count(in: DatabaseIndex(number: number)) > 0 {
            let database = DatabaseIndex(number: number)
            if shard.find(request.arguments[keyIndex], hash, in: database, at: base.now, .peek) != nil {
                return true
            }
        }
        return false
    }

    /// A step that is still queued has not seen the key. Waiters go ahead of it, like the write that woke them.
    func isFree(_ hash: KeyHash, after holder: Step?, _ base: borrowing CoreBase) -> Bool {
        guard let step = locks.holder(of: .init(hash: hash.rawValue)) else { return true }
        return step === holder || step.part(of: base.id).state != .holding
    }

    /// Whether the reply may depend on another core's key. Ask before the claim, which would keep that core from serving the waiter.
    ///
    /// A pop takes the first key that has something. An earlier key is empty if its core has run all that anybody can know of, and owes its
    /// waiters nothing: otherwise it would have served this one. A read of streams returns all that a transaction has filled at one instant.
    func needsAllKeys(_ waiter: Waiter, wokenBy key: Int, after holder: Step?, _ base: borrowing CoreBase)
        -> Bool
    {
        if waiter.wait.needsAllKeys { return true }
        let isQueued = waiter.isQueuedEverywhere
        let unsure = waiter.cores.filter { core in
            guard core != base.id else { return false }
            guard waiter.wait.kind != .stream else {
                return waiterQueues.followsShare || holder?.parts.contains { $0.core == core } == true
            }
            return !isQueued || base.office.hasWakingMail(for: core)
                || base.node.cores[core.index].owesWaiters.load(ordering: .sequentiallyConsistent)
        }
        let request = waiter.request
        return !unsure.isEmpty
            && waiter.wait.keys.contains {
                ($0 < key || waiter.wait.kind == .stream)
                    && unsure.contains(base.owner(of: request.arguments[$0]))
            }
    }
}
