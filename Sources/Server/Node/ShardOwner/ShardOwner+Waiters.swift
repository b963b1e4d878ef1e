import Keyspace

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

    /// Whether the reply may depend on another core's key. A transaction or script can fill several keys at one instant: a pop must then
    /// take the first of them, and a read of streams all.
    func needsAllKeys(_ waiter: Waiter, wokenBy key: Int, after holder: Step?, _ base: borrowing CoreBase)
        -> Bool
    {
        if waiter.wait.needsAllKeys { return true }
        let parts = holder?.work.relay == nil ? holder?.parts ?? [] : []
        guard waiterQueues.followsShare || !parts.isEmpty else { return false }
        let request = waiter.request
        for other in waiter.wait.keys where other < key || waiter.wait.kind == .stream {
            let core = base.owner(of: request.arguments[other])
            if core != base.id, waiterQueues.followsShare || parts.contains(where: { $0.core == core }) {
                return true
            }
        }
        return false
    }
}
