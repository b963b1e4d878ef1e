import Buffers
import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor
import Scripting
import Service
import Wire

// Requests that cannot run when their turn in a batch has come: a step holds their keys, or memory is short.
extension CoreState {
    /// Whether a request of a batch has to wait for a step that holds one of its keys; if so it is set aside.
    @inline(never)
    mutating func waitsForLock(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID) -> Bool {
        let request = body.requests[index]
        // Scripts and WATCH take their places themselves.
        guard !request.flags.contains(.holdsKeys), request.attachment == nil || request.command == .exec
        else {
            return false
        }
        var list = ordering.borrowKeys()
        defer { ordering.giveBack(&list) }
        let hasKeys = listLockKeys(of: body.group(at: index), in: body, WatchList(), to: &list)
        guard ordering.locks.areLocked(hasKeys ? list : nil) else { return false }
        setAside(at: index, &body, of: origin, hasKeys ? list : nil)
        return true
    }

    private mutating func setAside(
        at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, _ keys: [Locks.Key]?
    ) {
        let single = outbox.smallBatch(for: origin)
        if body.requests[index].asker.isShare {
            single.waveTime = now
            beginWait()
        }
        single.body.take(index, from: &body)
        setAside(single, keys)
    }

    /// Appends the keys of requests, and those that are watched here. False if one of the requests concerns all there are.
    func listLockKeys(
        of requests: Range<Int>, in body: borrowing HopBatch.Body, _ watched: WatchList,
        to list: inout [Locks.Key]
    ) -> Bool {
        listLockKeys(of: watched, to: &list)
        for index in requests {
            let request = body.requests[index]
            if let place = request.attachment, case .exec(_, let watched) = body.attachments[Int(place)] {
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

    mutating func setAside(_ single: HopBatch, _ keys: [Locks.Key]?) {
        single.queuedAt = now
        // Waiting for the whole shard, it cannot be overtaken by a later request for another key.
        ordering.locks.wait(single, for: tuning.hasStrictOrder ? nil : keys)
        statistics.counters.requestsDelayedByCalls += 1
    }

    /// Appends the keys of a request that runs on this shard alone. False if it looks at all there are.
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

    /// A request that waited may run; its reply travels alone.
    mutating func serveWaiting(_ batch: HopBatch) {
        // It has been refused meanwhile.
        guard !batch.body.isEmpty else { return }
        followTime(to: Cycles.now())
        // It must not expire a key that is alive for a wave behind it on the other shards.
        let time = batch.waveTime ?? ordering.timeOfWave(behind: batch.queuedAt)
        let realTime = time.map { stopTime(at: $0) }
        batch.body.loans.areAllowed = true
        serveAll(&batch.body, of: batch.origin, mayWait: false)
        if let realTime { letTimePass(from: realTime) }
        if let time = batch.waveTime.take() { endWait(since: time) }
        // Nobody is served while time stands.
        if realTime != nil { serveWaiters() }
        outbox.post(.replies(batch), to: batch.origin)
    }

    /// Gives each request of a batch a reply in place of running it.
    mutating func refuseAll(
        _ body: inout HopBatch.Body, _ write: (inout CoreState, HopRequest, inout ReplyWriter) -> Void
    ) {
        for index in body.requests.indices {
            if !body.requests[index].isServedApart { refuse(at: index, &body, write) }
            body.replyEnds.append(body.replies.buffer.count)
        }
    }

    mutating func refuseAll(_ body: inout HopBatch.Body, with error: String) {
        refuseAll(&body) { $0.write(error, refusing: $1, to: &$2) }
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
        if let place = body.requests[index].attachment,
            case .exec(_, let watched) = body.attachments[Int(place)]
        {
            // That ends the watches.
            _ = hasChanged(watched)
        }
    }

    private mutating func write(_ error: String, refusing request: HopRequest, to reply: inout ReplyWriter) {
        reply.error(request.command == .exec ? Refusal.discarded(error) : error)
        if request.asker.isWholeCall { noteRefusal(of: request.command, reply: reply.buffer.bytes) }
    }

    // MARK: Memory

    /// Whether the core that runs a client's writes has to judge them again. Many may be on their way, and grow far beyond their size.
    @inline(__always)
    func judgesMemory(of index: ConnectionIndex) -> Bool {
        (tuning.maxMemory > 0 || memory.groups.areEnforced)
            && connections[index].flags.isDisjoint(with: [.executing, .primaryLink])
    }

    @inline(__always)
    func needsMemory(_ index: ConnectionIndex, _ call: borrowing Call) -> Bool {
        judgesMemory(of: index) && commands.profile(of: call.command).flags.contains(.denyOOM)
            && !isCopy(index, call.command)
    }

    /// A limit is passed when a write of a batch is about to run. False if the write is refused, or set aside until other cores have
    /// evicted. A share of a divided transaction cannot be refused, since the other shards run theirs.
    @inline(never)
    mutating func makeRoom(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool)
        -> Bool
    {
        let (request, group) = (body.requests[index], body.group(at: index))
        var (demand, keys) = (Demand(flags: .unrefused), [Locks.Key]())
        let bytes = group.reduce(0) { $0 + Int(body.requests[$1].length) }
        demand.bytesOverLimit = WriteCost.bytesBrought(byteCount: bytes, keys: group.count)
        if request.attachment == nil {
            demand.groups = groupsWritten(by: request.command, body.arguments(of: request))
            demand.soleGroup = soleGroupWritten(by: request.command, body.arguments(of: request))
        }
        var error = "\(Refusal.outOfMemory)"
        switch admit(demand) {
        case .admitted, .refused, .paused: return true
        case .later:
            guard mayWait, listLockKeys(of: group, in: body, WatchList(), to: &keys), !keys.isEmpty,
                !ordering.locks.areLocked(keys)
            else { return true }
            let hold = Hold(ShardSet(id))
            lockOwnShard(for: hold, of: .none, at: now, only: keys)
            ordering.roomWaits.append(hold)
            setAside(at: index, &body, of: origin, keys)
            return false
        case .groupIsFull(let group): error = memory.groups.refusalOfFull(group)
        case .lacksMemory: break
        }
        if request.asker.isShare { return true }
        if let place = request.attachment, case .script(var script) = body.attachments[Int(place)],
            !script.script.flags.declaresWrites
        {
            script.lacksMemory = true
            body.attachments[Int(place)] = .script(script)
            return true
        }
        if Self.removesItemOnFailure(request.command, body.arguments(of: request)) {
            body.requests[index].command = .mcalter
            return true
        }
        refuse(at: index, &body) { $0.write(error, refusing: $1, to: &$2) }
        return false
    }

    /// In each turn while writes wait for other cores to evict: lets them go on in their order.
    @inline(never)
    mutating func serveRoomWaits() {
        while let hold = ordering.roomWaits.first {
            if case .later = admit(Demand(flags: .unrefused, bytesOverLimit: 0)) { return }
            ordering.roomWaits.removeFirst()
            letGo(of: hold, isOnlyHere: true)
        }
    }
}
