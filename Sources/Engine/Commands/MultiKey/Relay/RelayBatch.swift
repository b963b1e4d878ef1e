import Bounds
import Keyspace
import Wire

/// Multi-key commands that one core has received one after the other, and whose keys all lie on the same two shards, its **sides**. They share
/// one set of locks, and their messages. Belongs to one core at a time.
///
/// When both sides hold their keys, the batch travels between them. In each `visit` every member does what it can on that shard, and takes
/// along what the other one needs:
///
///     LMOVE a b      a: copies the element       b: pushes it       a: pops it
///     COPY a b       a: copies the value         b: stores it
///
/// A member starts when the earlier ones that conflict with it are done: those that write one of its keys, or use one that it writes.
/// So the outcome is that of running them one after the other.
package struct RelayBatch: ~Copyable {
    /// One key, however many members name it.
    struct Key {
        let hash: KeyHash
        let database: DatabaseIndex
        let side: UInt8
        /// How often members name the key, and how often they write it. The last two count only the members that are done.
        var uses: Int32 = 0
        var writes: Int32 = 0
        var usesDone: Int32 = 0
        var writesDone: Int32 = 0
        /// The last member that names the key, and the last such member that is done.
        var lastMember: Int32 = -1
        var lastDone: Int32 = -1
        /// A member other than a pop writes the key, so an empty key may get elements.
        var mayGrow = false
    }

    /// A batch locks all of its keys at once, so it is kept short. A larger request becomes a step of its own.
    private static var membersMax: Int { Bound.varied(256, atLeast: 1) }
    private static var usesMax: Int { Bound.varied(8, atLeast: 1) * requestKeysMax }
    private static var bytesMax: Int { Bound.varied(4, atLeast: 1) * requestBytesMax }
    private static var requestKeysMax: Int { Bound.varied(256, atLeast: 2) }
    private static var requestBytesMax: Int { Bound.varied(32 << 10, atLeast: 32) }

    /// The core of each side. The second is negative while all keys lie on the first.
    package private(set) var cores = (first: -1, second: -1)
    package private(set) var isWrite = false
    /// `RelayMember.judgedSides` of all members.
    private var judgedSides: UInt8 = 0
    var bytes = ByteBuffer()
    var ranges: [ArgumentRange] = []
    var members: [RelayMember] = []
    var uses: [KeyUse] = []
    var keys: [Key] = []
    /// Finds a key by its hash: linear probing over positions in `keys`, at most half full. -1 is empty.
    private var table: [Int16] = []
    /// The time and the limits of the member that was added last. All members run with them.
    var setting = (
        now: UnixMillis(rawValue: 0), lateMillis: Int32(0), stringLengthMax: 0, databaseCount: 0, maxMemory: 0
    )

    var progress = Progress()
    var work = RelayVisit()
    /// What the previous visit has copied for this one.
    var arrived = ByteBuffer()
    var held = HeldRecords()

    package init() {}

    /// A larger buffer is freed when the batch is done.
    static var keptBytesMax: Int { Bound.varied(1 << 20, atLeast: 1) }

    package var count: Int { members.count }

    /// The approximate memory of its buffers.
    package var capacity: Int {
        bytes.capacity + arrived.capacity + work.leaving.capacity + work.reply.buffer.capacity
    }

    /// Adds a command with the route `multiKey`. False if it does not fit into this batch, or has keys on a third core.
    /// - Parameter owner: the core of a key.
    package mutating func append(
        _ call: borrowing Call, version: RESPVersion, on shard: borrowing Shard, owner: (RawSpan) -> Int
    ) -> Bool {
        let (indices, size) = (call.keyIndices, call.arguments.bytes.byteCount)
        guard indices.count <= Self.requestKeysMax, size <= Self.requestBytesMax,
            members.count < Self.membersMax, uses.count + indices.count <= Self.usesMax,
            bytes.count + size <= Self.bytesMax, !call.command.readsUndeclaredKeys(call.arguments)
        else { return false }
        let (first, writes) = (uses.count, WrittenKeys(by: call.command))
        var (pair, sides) = (cores, UInt8(0))
        for position in indices.indices {
            let key = call.arguments[indices[position]]
            let core = owner(key)
            if pair.first < 0 { pair.first = core }
            if pair.second < 0, core != pair.first { pair.second = core }
            guard core == pair.first || core == pair.second else {
                uses.removeLast(position)
                return false
            }
            let side: UInt8 = core == pair.first ? 0 : 1
            sides |= 1 << side
            uses.append(
                KeyUse(
                    hash: shard.hash(key), argument: Int32(indices[position]), side: side,
                    isWritten: writes.contains(position)))
        }
        var member = RelayMember(
            call, version: version, sides: sides, writes: writes, first: uses[first],
            bytes: bytes.count..<bytes.count + size,
            ranges: ranges.count..<ranges.count + call.arguments.count,
            uses: first..<uses.count)
        // A command in phases that changes both sides (XREADGROUP) needs a step of its own, whose records enter the journal as one block.
        guard member.kind != .phases || writes == .none else {
            uses.removeLast(indices.count)
            return false
        }
        member.author = shard.observation.author
        enterKeys(of: &member, call)
        members.append(member)
        bytes.append(call.arguments.bytes)
        for index in 0..<call.arguments.count { ranges.append(call.arguments.ranges[index]) }
        (cores, isWrite) = (pair, isWrite || writes != .none)
        setting = (call.now, call.lateMillis, call.stringLengthMax, call.databaseCount, call.maxMemory)
        return true
    }

    /// Limits the reply of the latest member.
    package mutating func limitLast(by limiter: any ReplyLimiter) {
        if work.limiters.last !== limiter { work.limiters.append(limiter) }
        members[members.count - 1].limiter = Int32(work.limiters.count - 1)
    }

    /// Marks the latest member as one that may store far more than its request, so that `Terms.refusal` applies to it.
    package mutating func judgeLast() {
        let last = members.count - 1
        for use in uses[members[last].uses] where use.isWritten { members[last].judgedSides |= 1 << use.side }
        judgedSides |= members[last].judgedSides
    }

    package func hasJudgedResults(on side: Int) -> Bool { judgedSides & (1 << UInt8(side)) != 0 }

    /// Whether its keys on a side may be evicted now. No member may be half done, except for results that have not been there yet. And
    /// none may miss a key that a later one has already read.
    package func mayLoseKeys(on side: Int) -> Bool {
        let here = UInt8(1) << side
        for number in progress.firstOpen..<members.count {
            let member = members[number]
            guard member.state == .waiting || member.state == .underWay else { continue }
            if member.state == .underWay, member.judgedSides & ~member.visitedSides & here == 0 {
                return false
            }
            for use in member.uses where keys[Int(uses[use].key)].lastDone > number { return false }
        }
        return true
    }

    /// Notes what the member has to wait for.
    private mutating func enterKeys(of member: inout RelayMember, _ call: borrowing Call) {
        if 2 * (keys.count + member.uses.count) > table.count { growTable(for: member.uses.count) }
        for index in member.uses {
            var use = uses[index]
            use.key = Int32(place(of: use, in: call.database))
            use.awaited = use.isWritten ? keys[Int(use.key)].uses : keys[Int(use.key)].writes
            uses[index] = use
        }
        if member.kind == .listMove || member.kind == .setMove { member.leader = leader(of: member, call) }
        for index in member.uses {
            let key = Int(uses[index].key)
            keys[key].uses += 1
            if uses[index].isWritten { keys[key].writes += 1 }
            if uses[index].isWritten, RelayMember.Kind(of: member.command) != .firstPop {
                keys[key].mayGrow = true
            }
            keys[key].lastMember = Int32(members.count)
        }
    }

    /// The previous member that names a move's keys, if that is the same kind of move in the same direction; otherwise -1.
    private func leader(of member: RelayMember, _ call: borrowing Call) -> Int32 {
        let number = keys[Int(uses[member.uses.lowerBound].key)].lastMember
        guard number >= 0, number == keys[Int(uses[member.uses.lowerBound + 1].key)].lastMember,
            members[Int(number)].kind == member.kind, members[Int(number)].database == member.database
        else { return -1 }
        let earlier = arguments(at: Int(number))
        return earlier[1].isEqual(to: call.key) && earlier[2].isEqual(to: call.arguments[2]) ? number : -1
    }

    /// The key's position in `keys`, to which it is added if it is new.
    private mutating func place(of use: KeyUse, in database: DatabaseIndex) -> Int {
        var slot = Int(truncatingIfNeeded: use.hash.rawValue) & (table.count - 1)
        while case let place = Int(table[slot]), place >= 0 {
            if keys[place].hash == use.hash, keys[place].side == use.side { return place }
            slot = (slot + 1) & (table.count - 1)
        }
        table[slot] = Int16(keys.count)
        keys.append(Key(hash: use.hash, database: database, side: use.side))
        return keys.count - 1
    }

    @inline(never)
    private mutating func growTable(for added: Int) {
        var size = max(32, table.count)
        while size < 2 * (keys.count + added) { size *= 2 }
        table = Array(repeating: -1, count: size)
        for place in keys.indices {
            var slot = Int(truncatingIfNeeded: keys[place].hash.rawValue) & (size - 1)
            while table[slot] >= 0 { slot = (slot + 1) & (size - 1) }
            table[slot] = Int16(place)
        }
    }

    /// Hands on the hash of each key of a side, once.
    package func forEachKey(on side: Int, _ body: (KeyHash) -> Void) {
        for key in keys where key.side == side { body(key.hash) }
    }

    /// Before the first visit: the time at which both sides hold their keys.
    package mutating func setTime(_ now: UnixMillis, lateMillis: Int32 = 0) {
        (setting.now, setting.lateMillis) = (now, lateMillis)
    }

    // MARK: When all are done

    package func command(at number: Int) -> CommandID { members[number].command }

    /// Processor cycles that both sides have spent on a member.
    package func cycles(at number: Int) -> UInt64 { members[number].cycles }

    /// What a blocking member waits for; nil if it has a reply.
    package func wait(at number: Int) -> Wait? {
        members[number].wait < 0 ? nil : work.waits[Int(members[number].wait)]
    }

    @_lifetime(borrow self)
    package func reply(at number: Int) -> RawSpan {
        work.reply.buffer.bytes.extracting(members[number].reply)
    }

    @_lifetime(borrow self)
    package func arguments(at number: Int) -> Arguments {
        Arguments(
            bytes: bytes.bytes.extracting(members[number].bytes),
            ranges: ranges.span.extracting(members[number].ranges))
    }

    /// Makes it ready to be filled again.
    package mutating func reset() {
        (cores, isWrite, judgedSides, progress) = ((-1, -1), false, 0, Progress())
        bytes.removeAll()
        ranges.removeAll(keepingCapacity: true)
        members.removeAll(keepingCapacity: true)
        uses.removeAll(keepingCapacity: true)
        keys.removeAll(keepingCapacity: true)
        var slots = table.mutableSpan
        slots.update(repeating: -1)
        arrived.removeAll(keepingCapacity: arrived.capacity <= Self.keptBytesMax)
        work.reset()
        held.reset()
    }
}
