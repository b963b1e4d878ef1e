import BasicContainers
import Caching
import Commands
import Keyspace
import Statistics
import Wire

/// An MGET, MSET, DEL or the like, split by core, while all its other cores are borrowed at once. Each core reuses one.
struct BorrowedCall: ~Copyable {
    /// More cores are seldom asleep together.
    static let partsMax = 8
    static let keysMax = 256

    struct Part {
        let core: CoreID
        /// Its places in `hashes` and `ranges`.
        let keys: Range<Int>
        let arguments: Range<Int>
    }

    var parts = UniqueArray<Part>()
    var hashes = UniqueArray<KeyHash>()
    /// For each part: the command's name, and its keys with their values.
    var ranges = UniqueArray<ArgumentRange>()
    var replies = ReplyMerge()
    var isWrite = false
    var version = RESPVersion.v2
    var author = ClientAddress(core: 0, connection: 0)
}

// Whoever holds all cores of a command needs no messages and no key locks to make it atomic. No core waits for another here: if one is
// awake, or has anything under way that could come first, nothing is done and the command takes its usual way.
extension CoreState {
    /// Executes and answers a command whose keys are in `ordering.split`, or returns false.
    mutating func executeOnBorrowedCores(_ slot: Int, _ call: borrowing Call, _ profile: CommandProfile)
        -> Bool
    {
        guard case .eachKey(let merge) = profile.route, mayBorrowAll(for: slot, call) else { return false }
        var work = BorrowedCall()
        swap(&work, &borrowing.call)
        defer { swap(&work, &borrowing.call) }
        describe(call, profile, of: slot, in: &work)
        guard holdAndExecute(from: 0, call, &work) else {
            work.replies.reset()
            return false
        }
        if work.isWrite {
            statistics.counters.multiShardCalls += 1
        } else {
            statistics.counters.hops += UInt64(ordering.split.cores.count { $0 != id })
        }
        let start = beginReply(slot: slot)
        work.replies.write(merge, into: &connections[slot].reply)
        noteExecution(slot, of: StatIndex(call), replySince: start, call)
        endReply(slot: slot, since: start)
        if shard.awaited.hasWritten { serveWaiters() }
        return true
    }

    private func mayBorrowAll(for slot: Int, _ call: borrowing Call) -> Bool {
        guard ordering.split.cores.count <= BorrowedCall.partsMax,
            ordering.split.partOfKey.count <= BorrowedCall.keysMax,
            call.arguments.bytes.byteCount <= BorrowingState.bytesMax
        else { return false }
        for core in ordering.split.cores where core != id && !mayBorrow(core) { return false }
        // Tracked reads and output limits travel with a request's messages.
        return connections[slot].order.isEmpty && tuning.ordersMultiShardCalls
            && call.flags.isDisjoint(with: [.holdsKeys, .replays, .checksKeys])
            && !connections[slot].flags.contains(.tracking) && clientBudget.replying == nil
    }

    private func describe(
        _ call: borrowing Call, _ profile: CommandProfile, of slot: Int, in work: inout BorrowedCall
    ) {
        work.parts.removeAll(keepingCapacity: true)
        work.hashes.removeAll(keepingCapacity: true)
        work.ranges.removeAll(keepingCapacity: true)
        let step = Int(profile.keys.step)
        for part in ordering.split.cores.indices {
            let (firstKey, firstRange) = (work.hashes.count, work.ranges.count)
            work.ranges.append(call.arguments.ranges[0])
            for index in ordering.split.keyIndices(of: part) ?? [] {
                work.hashes.append(shard.hash(call.arguments[index]))
                for offset in 0..<step { work.ranges.append(call.arguments.ranges[index + offset]) }
            }
            work.parts.append(
                BorrowedCall.Part(
                    core: ordering.split.cores[part], keys: firstKey..<work.hashes.count,
                    arguments: firstRange..<work.ranges.count))
        }
        work.replies.begin(partCount: work.parts.count)
        if profile.route == .eachKey(.gather) { work.replies.partOfKey += ordering.split.partOfKey }
        work.isWrite = profile.flags.contains(.write)
        work.version = connections[slot].reply.version
        work.author = ClientAddress(connections[slot].socket, on: id)
    }

    /// Takes the cores of the parts from `number` on. If it gets them all, it executes each part on the way back.
    private mutating func holdAndExecute(from number: Int, _ call: borrowing Call, _ work: inout BorrowedCall)
        -> Bool
    {
        guard number < work.parts.count else { return true }
        let core = work.parts[number].core
        if core == id {
            guard admits(number, call, work), holdAndExecute(from: number + 1, call, &work) else {
                return false
            }
            execute(number, call, &work)
            return true
        }
        let lock = borrowing.locks[core.index]
        let isDone = lock.borrow { other in
            guard other.office.isEmpty, other.admits(number, call, work),
                holdAndExecute(from: number + 1, call, &work)
            else { return false }
            let mark = other.beginBorrowedTurn(at: instant, now: now)
            other.execute(number, call, &work)
            if !work.isWrite { other.statistics.counters.hopsServed += 1 }
            if other.shard.awaited.hasWritten { other.serveWaiters() }
            other.endBorrowedTurn(since: mark, leaving: &borrowing.toWake)
            return true
        }
        return isDone == true
    }

    /// Whether a part may run on this shard now. Starts to fetch its keys.
    private func admits(_ number: Int, _ call: borrowing Call, _ work: borrowing BorrowedCall) -> Bool {
        if work.isWrite {
            // The journal needs the whole command in one record. A read copy would show an old value beside another shard's new one.
            guard !effects.isOn, shard.observation.copied.count == 0 else { return false }
            if call.command == .mset, !shard.hasRoom(for: call.arguments) { return false }
        }
        for key in work.parts[number].keys {
            if !ordering.locks.isIdle, ordering.locks.isLocked(.init(hash: work.hashes[key].rawValue)) {
                return false
            }
            shard.prefetchBucket(work.hashes[key], in: call.database)
        }
        return true
    }

    private mutating func execute(_ number: Int, _ call: borrowing Call, _ work: inout BorrowedCall) {
        let part = work.parts[number]
        var reply = work.replies.borrowWriter(version: work.version)
        let start = reply.buffer.count
        let mine = Call(
            call.command,
            Arguments(bytes: call.arguments.bytes, ranges: work.ranges.span.extracting(part.arguments)),
            hash: work.hashes[part.keys.lowerBound], database: call.database, now: max(call.now, now),
            flags: call.flags, stringLengthMax: tuning.parserLimits.maxBulkLength,
            databaseCount: tuning.databases)
        chooseExpiryView(for: call.flags)
        if shard.observation.isActive { shard.observation.author = work.author }
        if effects.isOn {
            executeJournaled(mine, reply: &reply)
        } else {
            Executor.execute(mine, on: &shard, reply: &reply)
        }
        endAttribution()
        work.replies.giveBack(&reply, withReplyOf: number, from: start)
        guard work.isWrite else { return }
        // For reads that are gathering meanwhile.
        let time = node.multiWrites.tick(on: id)
        for key in part.keys { ordering.releases.note(work.hashes[key].rawValue, at: time) }
    }
}
