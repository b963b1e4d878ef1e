import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Wire

// Requests in a batch that cannot run yet, because a step has locked their keys.
extension CoreState {
    /// An empty list of keys. It is missing here until it is given back, so its users may nest.
    mutating func borrowKeys() -> [Locks.Key] { exchange(&spareKeys, with: []) }

    mutating func giveBack(_ list: inout [Locks.Key]) {
        list.removeAll(keepingCapacity: list.capacity <= Self.spareKeysMax)
        swap(&list, &spareKeys)
    }

    private static var spareKeysMax: Int { 4096 }

    /// Whether a request of a batch has to wait for a step that holds one of its keys; if so it is set aside.
    @inline(never)
    mutating func waitsForLock(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID) -> Bool {
        let request = body.requests[index]
        // Scripts and WATCH join the lock queues by themselves.
        guard !request.flags.contains(.holdsKeys), request.attachment == nil || request.command == .exec
        else {
            return false
        }
        var list = borrowKeys()
        defer { giveBack(&list) }
        let hasKeys = listLockKeys(of: body.group(at: index), in: body, WatchList(), to: &list)
        guard locks.areLocked(hasKeys ? list : nil) else { return false }
        setAside(at: index, &body, of: origin, hasKeys ? list : nil)
        return true
    }

    private mutating func setAside(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, _ keys: [Locks.Key]?
    ) {
        let single = outbox.smallBatch(for: origin)
        if body.requests[index].asker.isShare {
            single.waveTime = now
            single.timeHold = expiryPins.begin(at: now, isFenced: true)
        }
        single.body.take(index, from: &body)
        setAside(single, keys)
    }

    /// Appends the keys of some requests, and the watched keys on this shard. Returns false if one of the requests needs every key.
    func listLockKeys(
        of requests: Range<Int>, in body: borrowing HopBatch.Body, _ watched: WatchList,
        to list: inout [Locks.Key]
    ) -> Bool {
        listLockKeys(of: watched, to: &list)
        for index in requests {
            let request = body.requests[index]
            if case .exec(_, let watched) = body.attachment(of: request) {
                listLockKeys(of: watched, to: &list)
            } else if commands.profile(of: request.command).route == .firstKey || request.command == .memory {
                list.append(.init(hash: request.hash.rawValue))
            } else if !listKeys(of: body.call(of: request, at: now, tuning), in: &list) {
                return false
            }
        }
        return true
    }

    private func listLockKeys(of watched: WatchList, to list: inout [Locks.Key]) {
        for watch in watched.watches where watch.core == id {
            for key in watch.keys { list.append(.init(hash: key.hash.rawValue)) }
        }
    }

    /// Has a request wait for its keys.
    mutating func setAside(_ single: HopBatch, _ keys: [Locks.Key]?) {
        single.mark = expiryPins.mark
        // In strict order the request waits for the whole shard, so that a later request for another key cannot overtake it.
        locks.wait(single, for: tuning.hasStrictOrder ? nil : keys)
        statistics.counters.requestsDelayedByCalls += 1
    }

    /// Appends the keys of a request that runs on this shard alone. Returns false if it needs every key.
    func listLockKeys(of call: borrowing Call, to list: inout [Locks.Key]) -> Bool {
        let profile = commands.profile(of: call.command)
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

    /// Runs a request that was set aside, and sends its reply in a batch of its own.
    mutating func serveWaiting(_ batch: HopBatch) {
        // It has been refused meanwhile.
        guard !batch.body.isEmpty else { return }
        followTime(to: Cycles.now())
        let stopped = (batch.waveTime.take() ?? expiryPins.timeOfWave(since: batch.mark)).map {
            clock.stop(at: $0)
        }
        batch.body.mayLend = true
        serveAll(&batch.body, of: batch.origin, mayWait: false)
        expiryPins.end(batch.timeHold.take())
        if let stopped {
            clock.resume(stopped)
            // Blocked clients were not served while the clock was stopped.
            serveWaiters()
        }
        outbox.post(.replies(batch), to: batch.origin)
    }

    /// Gives each request of a batch a reply in place of running it.
    mutating func refuseAll(
        _ body: inout HopBatch.Body, _ write: (inout CoreState, HopRequest, inout ReplyWriter) -> Void
    ) {
        for index in body.requests.indices {
            if !body.requests[index].isServedApart { refuse(at: index, &body, write) }
            body.endReply()
        }
    }

    mutating func refuseAll(_ body: inout HopBatch.Body, with error: String) {
        refuseAll(&body) { $0.write(error, refusing: $1, to: &$2) }
    }

    mutating func refuse(at index: Int, _ body: inout HopBatch.Body, with error: String) {
        refuse(at: index, &body) { $0.write(error, refusing: $1, to: &$2) }
    }

    private mutating func refuse(
        at index: Int, _ body: inout HopBatch.Body,
        _ write: (inout CoreState, HopRequest, inout ReplyWriter) -> Void
    ) {
        var reply = ReplyWriter(version: body.requests[index].version)
        write(&self, body.requests[index], &reply)
        body.replies.buffer.append(reply.buffer.bytes)
        body.requests[index].isRefused = true
        for queued in body.group(at: index).dropFirst() { body.requests[queued].asker = .nobody }
        if case .exec(_, let watched) = body.attachment(of: body.requests[index]) {
            // Checking the watches also removes them.
            _ = hasChanged(watched)
        }
    }

    private mutating func write(_ error: String, refusing request: HopRequest, to reply: inout ReplyWriter) {
        reply.error(request.command == .exec ? Refusal.discarded(error) : error)
        if request.asker.isWholeCall { noteRefusal(of: request.command, reply: reply.buffer.bytes) }
    }
}
