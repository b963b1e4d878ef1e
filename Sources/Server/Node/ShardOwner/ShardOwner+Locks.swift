import Bounds
import Commands
import Hooks
import Wire

// Which keys a request needs, and setting it aside while a step has locked one of them.
//
// A write also needs a key that stands for its connection. So one that waits is not overtaken here by the connection's next.
extension ShardOwner {
    /// An empty list of keys. It is missing here until it is given back, so its users may nest.
    mutating func borrowKeys() -> [Locks.Key] { exchange(&spareKeys, with: []) }

    mutating func giveBack(_ list: inout [Locks.Key]) {
        list.removeAll(keepingCapacity: list.capacity <= Self.spareKeysMax)
        swap(&list, &spareKeys)
    }

    private static var spareKeysMax: Int { Bound.varied(4096, atLeast: 1) }

    /// Whether a request of a batch has to wait for a step that holds one of its keys; if so it is set aside.
    @inline(never)
    mutating func waitsForLock(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, _ base: inout CoreBase
    ) -> Bool {
        let request = body.requests[index]
        // Scripts and WATCH join the lock queues by themselves.
        guard !request.flags.contains(.holdsKeys), request.attachment == nil || request.command == .exec
        else {
            return false
        }
        var list = borrowKeys()
        defer { giveBack(&list) }
        let hasKeys = listLockKeys(of: body.group(at: index), in: body, WatchList(), to: &list, base)
        if let client = request.asker.client, request.mayWrite {
            list.append(LockKey(writesOf: client, on: origin))
        }
        guard locks.mustQueue(hasKeys ? list : nil) else { return false }
        setAside(at: index, &body, of: origin, hasKeys ? list : nil, &base)
        return true
    }

    private mutating func setAside(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, _ keys: [Locks.Key]?,
        _ base: inout CoreBase
    ) {
        let single = base.outbox.smallBatch(for: origin)
        if body.requests[index].asker.isShare {
            single.waveTime = base.now
            single.expiryPin = base.expiryPins.begin(at: base.now, isFenced: true)
        }
        single.body.take(index, from: &body)
        single.block = beginStay()
        setAside(single, keys, &base)
    }

    /// Appends the keys of some requests, and the watched keys on this shard. Returns false if one of the requests needs every key.
    func listLockKeys(
        of requests: Range<Int>, in body: borrowing HopBatch.Body, _ watched: WatchList,
        to list: inout [Locks.Key], _ base: borrowing CoreBase
    ) -> Bool {
        listLockKeys(of: watched, to: &list, base)
        for index in requests {
            let request = body.requests[index]
            if case .exec(_, let watched) = body.attachment(of: request) {
                listLockKeys(of: watched, to: &list, base)
            } else if base.commands.profile(of: request.command).route == .firstKey
                || request.command == .memory
            {
                list.append(.init(hash: request.hash.rawValue))
            } else if !listKeys(of: body.call(of: request, at: base.now, base.tuning), in: &list, base) {
                return false
            }
        }
        return true
    }

    private func listLockKeys(of watched: WatchList, to list: inout [Locks.Key], _ base: borrowing CoreBase) {
        for watch in watched.watches where watch.core == base.id {
            for key in watch.keys { list.append(.init(hash: key.hash.rawValue)) }
        }
    }

    /// Has a request wait for its keys.
    private mutating func setAside(_ single: HopBatch, _ keys: [Locks.Key]?, _ base: inout CoreBase) {
        single.mark = base.expiryPins.mark
        queue(single, for: keys)
        base.statistics.counters.requestsDelayedByCalls += 1
    }

    mutating func queue(_ single: HopBatch, for keys: [Locks.Key]?) {
        blocks.arrivals += 1
        single.arrival = blocks.arrivals
        locks.wait(single, for: keys)
    }

    /// Appends the keys of a request that runs on this shard alone. Returns false if it needs every key.
    func listLockKeys(of call: borrowing Call, to list: inout [Locks.Key], _ base: borrowing CoreBase) -> Bool
    {
        let profile = base.commands.profile(of: call.command)
        if case .everyShard = profile.route { return false }
        if call.command.readsUndeclaredKeys(call.arguments) { return false }
        let indices = call.keyIndices
        if indices.count > 1 || indices.count == 1 && profile.keys.first == 0 {
            for index in indices { list.append(.init(hash: shard.hash(call.arguments[index]).rawValue)) }
        } else {
            list.append(.init(hash: call.hash.rawValue))
        }
        return true
    }

    func mustWait(_ transaction: Transaction, _ base: borrowing CoreBase) -> Bool {
        guard !locks.isIdle else { return false }
        var keys: [Locks.Key] = []
        return !listLockKeys(
            of: 0..<transaction.count, in: transaction.commands.body, transaction.watched, to: &keys, base)
            || locks.areLocked(keys)
    }

    /// Appends the keys of a command. False if it uses others too.
    private func listKeys(
        of call: borrowing Call, in keys: inout [LockKey],
        _ base: borrowing CoreBase
    ) -> Bool {
        let profile = base.commands.profile(of: call.command)
        let indices = call.command.keyIndices(in: call.arguments, profile)
        if profile.isForEveryShard || call.command.readsUndeclaredKeys(call.arguments) {
            return false
        }
        for index in indices {
            let hash = index == Int(profile.keys.first) ? call.hash : shard.hash(call.arguments[index])
            keys.append(LockKey(hash: hash.rawValue))
        }
        return true
    }

    package func isKeyLocked(_ key: [UInt8]) -> Bool {
        !locks.isIdle && locks.isLocked(.init(hash: shard.hash(key.span.raw).rawValue))
    }

    /// Tells the other cores whether anything waits behind a step that holds the whole shard: after each message, and in each turn.
    @inline(__always)
    func noteGate(_ base: inout CoreBase) { base.office.noteGate(hasWaiting: locks.hasWaitingAtGate) }

    func declaredKeys(of command: CommandID, _ arguments: Arguments) -> [Locks.Key] {
        command.keyIndices(in: arguments).map { Locks.Key(hash: shard.hash(arguments[$0]).rawValue) }
    }

    /// Lists the step's keys on this shard. Returns false when it takes the whole shard.
    func listLockKeys(of part: Part, _ step: Step, in list: inout [Locks.Key], _ base: borrowing CoreBase)
        -> Bool
    {
        if step.isWrite, step.parts.count == 1, step.client.socket != .none {
            list.append(LockKey(writesOf: step.client.socket, on: step.origin))
        }
        if let batch = part.commands {
            let watched = step.work.transaction?.watched ?? WatchList()
            return listLockKeys(of: batch.body.requests.indices, in: batch.body, watched, to: &list, base)
        }
        guard let indices = part.keyIndices else { return false }
        let request = step.request
        for index in indices { list.append(.init(hash: shard.hash(request.arguments[index]).rawValue)) }
        return true
    }
}
