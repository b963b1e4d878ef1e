import Buffers
import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor
import Scripting
import Service
import Wire

// Requests in a batch that cannot run yet, because a step has locked their keys or memory is short.
extension CoreState {
    /// Whether a request of a batch has to wait for a step that holds one of its keys; if so it is set aside.
    @inline(never)
    mutating func waitsForLock(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID) -> Bool {
        let request = body.requests[index]
        // Scripts and WATCH join the lock queues by themselves.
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
            single.timeHold = ordering.holds.begin(at: now, isFenced: true)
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

    /// Has a request wait for its keys, or for room if nobody holds them.
    mutating func setAside(_ single: HopBatch, _ keys: [Locks.Key]?) {
        single.mark = ordering.holds.mark
        // A request that has got its keys cannot wait any more, so a write that may need to has a hold ahead of it.
        if let keys, !ordering.locks.areLocked(keys) || mayNeedRoom(single.body) {
            queueForRoom(single.body, keys)
        }
        // In strict order the request waits for the whole shard, so that a later request for another key cannot overtake it.
        ordering.locks.wait(single, for: tuning.hasStrictOrder ? nil : keys)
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
        let stopped = (batch.waveTime.take() ?? ordering.holds.timeOfWave(since: batch.mark)).map {
            clock.stop(at: $0)
        }
        batch.body.mayLend = true
        serveAll(&batch.body, of: batch.origin, mayWait: false)
        ordering.holds.end(batch.timeHold.take())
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

// A write that runs later than it was admitted, or on another core, is judged again right before it runs: many may be on their way, and
// each may grow far beyond its size.
//
// If other cores have to evict first, a step holds what the write needs (`OrderingState.roomWaits`). So the write keeps its place in the
// lock table, like any other that waits. One that has its keys already cannot wait, and has its own core evict.
extension CoreState {
    /// Whether the core that runs a client's writes has to judge them again.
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

    /// Whether a command may store far more than it sends, under a limit. It then does not travel where nothing can be evicted for it.
    @inline(__always)
    func mayOutgrowLimit(_ index: ConnectionIndex, _ call: borrowing Call) -> Bool {
        needsMemory(index, call) && mayOutgrowRequest(call.command, call.arguments)
    }

    /// Besides the commands that always may, those that append to a value do: a compressed one is unpacked for that.
    @inline(__always)
    func mayOutgrowRequest(_ command: CommandID, _ arguments: Arguments) -> Bool {
        command.mayOutgrowRequest
            || compression.isInUse && (command == .append || Self.extendsItem(command, arguments))
    }

    private func mayOutgrow(_ requests: Range<Int>, in body: borrowing HopBatch.Body) -> Bool {
        for index in requests {
            let request = body.requests[index]
            if mayOutgrowRequest(request.command, body.arguments(of: request)) { return true }
        }
        return false
    }

    private func demand(bytes: Int, keys: Int, mayWait: Bool) -> Demand {
        var demand = Demand(
            flags: .unrefused, bytesOverLimit: WriteCost.bytesBrought(byteCount: bytes, keys: keys))
        // No other core evicts during a pause.
        if !mayWait || pause.isTimed { demand.patience = .none }
        return demand
    }

    func groupsWritten(by requests: Range<Int>, in body: borrowing HopBatch.Body) -> [Int] {
        var groups: [Int] = []
        for index in requests {
            let request = body.requests[index]
            guard commands.profile(of: request.command).flags.contains(.denyOOM) else { continue }
            for group in groupsWritten(by: request.command, body.arguments(of: request))
            where !groups.contains(group) {
                groups.append(group)
            }
        }
        return groups
    }

    private func mayNeedRoom(_ body: borrowing HopBatch.Body) -> Bool {
        body.requests[0].needsMemory && mayOutgrow(body.requests.indices, in: body)
    }

    /// Queues a hold for the keys of a write that is about to be set aside. The hold lets go of them when there is room.
    private mutating func queueForRoom(_ body: borrowing HopBatch.Body, _ keys: [Locks.Key]) {
        let hold = Hold(ShardSet(id))
        hold.roomIn = (groupsWritten(by: body.requests.indices, in: body), shard.keyGroupGeneration)
        let holds = queueOnOwnShard(hold, of: .none, only: keys)
        ordering.locks.setUnused(true, hold.step?.parts[0].place)
        if holds { awaitRoom(under: hold) }
    }

    /// Such a hold has got its keys.
    mutating func awaitRoom(under hold: Hold) {
        beginHolding(hold, at: clock.time)
        hold.heldSince = instant
        ordering.roomWaits.append(hold)
    }

    /// A limit is passed when a write of a batch is about to run. False if the write is refused, or set aside until other cores have
    /// evicted. A share of a divided transaction cannot be refused, since the other shards run theirs.
    @inline(never)
    mutating func makeRoom(at index: Int, _ body: inout HopBatch.Body, of origin: CoreID, mayWait: Bool)
        -> Bool
    {
        let (request, group) = (body.requests[index], body.group(at: index))
        var keys: [Locks.Key] = []
        let mayWait =
            mayWait && listLockKeys(of: group, in: body, WatchList(), to: &keys) && !keys.isEmpty
            && !ordering.locks.areLocked(keys)
        var demand = demand(
            bytes: group.reduce(0) { $0 + Int(body.requests[$1].length) }, keys: group.count, mayWait: mayWait
        )
        demand.groups = groupsWritten(by: group, in: body)
        if request.attachment == nil {
            demand.soleGroup = soleGroupWritten(by: request.command, body.arguments(of: request))
        }
        var error = "\(Refusal.outOfMemory)"
        switch admit(demand) {
        case .admitted, .refused, .paused: return true
        case .later where mayWait:
            setAside(at: index, &body, of: origin, keys)
            return false
        // The write cannot wait. It may run if it stores no more than its request, whose bytes are in memory already.
        case .later: guard mayOutgrow(group, in: body) else { return true }
        case .groupIsFull(let group): error = memory.groups.refusalOfFull(group)
        case .lacksMemory: break
        }
        if request.asker.isShare { return true }
        if Self.removesItemOnFailure(request.command, body.arguments(of: request)) {
            body.requests[index].command = .mcalter
            return true
        }
        refuse(at: index, &body) { $0.write(error, refusing: $1, to: &$2) }
        return false
    }

    private mutating func admitResult(of step: Step, mayWait: Bool) -> Admission {
        var demand = demand(bytes: 0, keys: 1, mayWait: mayWait)
        if case .planned(let command, _) = step.work {
            let request = step.request
            demand.groups = groupsWritten(by: command.id, request.arguments)
            demand.soleGroup = soleGroupWritten(by: command.id, request.arguments)
        }
        return admit(demand)
    }

    /// Before a step stores a result on this shard. True if other cores have to evict first: it then gets the message again in the next turn.
    mutating func waitsForRoom(_ step: Step, toReceive message: StepMessage) -> Bool {
        let part = step.part(of: id)
        let since = part.awaitsRoomSince.take() ?? instant
        guard isOverMemory, !keepsOthersFromEvicting(wholeShards: true),
            case .later = admitResult(of: step, mayWait: true),
            instant
                < since.advanced(
                    byMillis: memory.isEvictionStuck ? Self.holderPatienceMillis : Self.stepPatienceMillis)
        else { return false }
        part.awaitsRoomSince = since
        ordering.stepsAwaitingRoom.append((message, step))
        return true
    }

    /// The error for a step's result that does not fit, after `waitsForRoom` has returned false.
    mutating func refusalOfResult(of step: Step) -> String? {
        guard isOverMemory else { return nil }
        return switch admitResult(of: step, mayWait: false) {
        case .admitted, .refused, .paused: nil
        case .groupIsFull(let group): memory.groups.refusalOfFull(group)
        case .later, .lacksMemory: "\(Refusal.outOfMemory)"
        }
    }

    /// Whether a step across cores is waiting on this shard. It has locked its keys on the other cores, and those may be the only keys that
    /// they could evict.
    /// - Parameter wholeShards: only a step that locks the whole shard counts.
    private func keepsOthersFromEvicting(wholeShards: Bool = false) -> Bool {
        ordering.locks.visitors.contains {
            guard case .call(let step) = $0, step.parts.count > 1 else { return false }
            let part = step.part(of: id)
            return part.state == .waiting && (!wholeShards || part.keyIndices == nil)
        }
    }

    /// A script or a step that waits for room keeps others from its keys, which may be all that could be evicted. After so long it goes
    /// on with what its own core can evict.
    private static var holderPatienceMillis: UInt64 { 20 }
    /// A step waits for so long if other cores can evict and are only slow.
    private static var stepPatienceMillis: UInt64 { 2000 }

    /// Before a script runs. False if it has to wait until other cores have evicted.
    mutating func makeRoom(for script: inout ScriptRequest, _ arguments: Arguments, mayWait: Bool) -> Bool {
        guard script.needsMemory else { return true }
        let since = ordering.scriptsWaitSince.take() ?? instant
        guard isOverMemory else { return true }
        var demand = demand(bytes: arguments.byteCount, keys: script.keyCount, mayWait: mayWait)
        demand.groups = memory.groups.limitedGroups(
            of: script.command.keyIndices(in: arguments), in: arguments, on: shard)
        demand.mayWriteAnyGroup = script.script.reach != .declared
        var admission = admit(demand)
        if case .later = admission, mayWait {
            ordering.scriptsWaitSince = since
            demand.patience = .none
            if instant >= since.advanced(byMillis: Self.holderPatienceMillis) { admission = admit(demand) }
        }
        switch admission {
        case .later: return !mayWait || pause.isTimed
        case .lacksMemory: script.lacksMemory = true
        // Its first write to a full group is refused, if it gets there.
        case .admitted, .refused, .paused, .groupIsFull: break
        }
        return true
    }

    /// Runs the script for which a hold has got its shards, unless that has to wait for room. Returns whether it has begun.
    mutating func beginScript(under hold: Hold, mayWait: Bool) -> Bool {
        guard var request = hold.script?.request, let copy = hold.script?.arguments else {
            preconditionFailure("the hold is for a script")
        }
        let place = hold.step?.part(of: id).place
        ordering.locks.setUnused(true, place)
        guard makeRoom(for: &request, copy.arguments, mayWait: mayWait) else { return false }
        ordering.locks.setUnused(false, place)
        hold.script = nil
        followTime(to: Cycles.now())
        runScript(request, copy.arguments, under: hold, replying: .later)
        return true
    }

    /// In each turn while writes wait for other cores to evict: lets them go on in their order.
    @inline(never)
    mutating func serveRoomWaits() {
        for (message, step) in exchange(&ordering.stepsAwaitingRoom, with: []) { receive(message, of: step) }
        let mayWait = !keepsOthersFromEvicting()
        let othersHaveShards = mayWait || !keepsOthersFromEvicting(wholeShards: true)
        while let hold = ordering.roomWaits.first {
            if hold.script != nil {
                // It has the whole shard, so no other waits.
                if beginScript(under: hold, mayWait: mayWait) { ordering.roomWaits.removeFirst() }
                return
            }
            var demand = Demand(flags: .unrefused, bytesOverLimit: 0)
            if memory.groups.areEnforced, let room = hold.roomIn, room.generation == shard.keyGroupGeneration
            {
                demand.groups = room.groups
            }
            let isPatient = instant < hold.heldSince.advanced(byMillis: Self.holderPatienceMillis)
            if mayWait || isPatient && othersHaveShards, case .later = admit(demand) { return }
            ordering.roomWaits.removeFirst()
            letGo(of: hold, isOnlyHere: true)
        }
    }
}
