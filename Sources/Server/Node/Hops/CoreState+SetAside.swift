import Buffers
import Commands
import Hooks
import MemoryBudget
import Reactor
import Wire

// Requests that wait behind a step.
extension CoreState {
    /// Whether a request of another core has to wait for a step that holds one of its keys; if so it is set aside.
    mutating func mustWait(
        _ call: borrowing Call, from asker: Asker, version: RESPVersion, of origin: CoreID,
        account: OutputAccount?, usesOtherPort: Bool = false
    ) -> Bool {
        guard !call.flags.contains(.holdsKeys) else { return false }
        let keys = lockKeys(of: call)
        guard ordering.locks.areLocked(keys) else { return false }
        setAside(
            call, keys, from: asker, version: version, of: origin, account: account,
            usesOtherPort: usesOtherPort)
        return true
    }

    /// Lets a request wait behind the calls that hold its keys.
    mutating func setAside(
        _ call: borrowing Call, _ keys: [Locks.Key]?, from asker: Asker, version: RESPVersion,
        of origin: CoreID, account: OutputAccount?, usesOtherPort: Bool = false
    ) {
        let single = HopBatch(origin: origin)
        single.body.append(call, from: asker, version: version)
        single.body.requests[0].usesOtherPort = usesOtherPort
        single.body.charge(to: account)
        setAside(single, keys)
    }

    mutating func setAside(_ single: HopBatch, _ keys: [Locks.Key]?) {
        // Waiting for the whole shard, it cannot be overtaken by a later request for another key.
        ordering.locks.wait(single, for: tuning.hasStrictOrder ? nil : keys)
        statistics.counters.requestsDelayedByCalls += 1
    }

    /// The keys of a request that runs on this shard alone; nil if it looks at all there are.
    func lockKeys(of call: borrowing Call) -> [Locks.Key]? {
        let profile = commands.profile(of: call.command)
        if case .everyShard = profile.route { return nil }
        if call.command.readsUndeclaredKeys(call.arguments) { return nil }
        let indices = call.keyIndices
        guard indices.count > 1 || indices.count == 1 && profile.keys.first == 0 else {
            return [.init(hash: call.hash.rawValue)]
        }
        return lockKeys(indices, of: call.arguments)
    }

    private func lockKeys(_ indices: some Sequence<Int>, of arguments: Arguments) -> [Locks.Key] {
        var keys: [Locks.Key] = []
        keys.reserveCapacity(indices.underestimatedCount)
        for index in indices { keys.append(.init(hash: shard.hash(arguments[index]).rawValue)) }
        return keys
    }

    /// A request that waited may run; its reply travels alone.
    mutating func serveWaiting(_ batch: HopBatch) {
        // It has been refused meanwhile.
        guard !batch.body.isEmpty else { return }
        statistics.cyclesMark = Cycles.now()
        followTime(to: statistics.cyclesMark)
        for index in batch.body.requests.indices {
            let request = batch.body.requests[index]
            if request.attachment != nil || request.isServedApart {
                serveAttached(at: index, &batch.body, of: batch.origin, mayWait: false)
            } else {
                serveOne(request, at: index, &batch.body, of: batch.origin)
            }
            batch.body.replyEnds.append(batch.body.replies.buffer.count)
        }
        outbox.post(.replies(batch), to: batch.origin)
    }
}
