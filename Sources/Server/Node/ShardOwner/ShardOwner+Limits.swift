import Bounds
import MemoryBudget
import Commands
import Keyspace
import Memcached
import Wire

// Which memory limits are in a write's way.
extension ShardOwner {
    /// The shards use more than `maxmemory`, or a key group more than its `max`; or this shard has grown so much that `askLimit` has to
    /// look at the other cores again.
    @inline(__always)
    package func isOverMemory(_ base: borrowing CoreBase) -> Bool {
        shard.isGroupStrained
            || base.tuning.maxMemory > 0 && (pressure(base).isOver || memory.hasGrown(shard))
    }

    /// A limit is passed, or may be too small for the value that a request brings.
    @inline(__always)
    func isOverMemory(with command: CommandID, _ arguments: Arguments, _ base: borrowing CoreBase) -> Bool {
        isOverMemory(base)
            || arguments.bytes.byteCount > Self.surelyFittingBytes
                && (base.tuning.maxMemory > 0 && exceedsNode(command, arguments, base)
                    || arguments.bytes.byteCount > shard.entryBytesSure)
    }

    /// No `maxmemory` is too small for a value of this size.
    private static var largeBytes: Int { Bound.fixed(64 << 10, .promised) }
    /// The same for a request, in which a compressed value takes more than a 128th of its size.
    static var surelyFittingBytes: Int { largeBytes / 128 }

    /// The groups with limits that a command may add data to.
    func groupsWritten(by command: CommandID, _ arguments: Arguments) -> [Int] {
        guard memory.groups.areEnforced else { return [] }
        return memory.groups.limitedGroups(
            of: command.grownKeyIndices(in: arguments), in: arguments, on: shard)
    }

    /// What a request asks of the limits.
    func pendingWrite(
        _ kind: WriteKind, of command: CommandID, _ arguments: Arguments, keys: Int = 1
    ) -> PendingWrite {
        let bytes = arguments.byteCount + (kind.mayWait ? command.unpackedBytes(in: arguments) : 0)
        var write = PendingWrite(kind, bytes: PendingWrite.bytesBrought(byteCount: bytes, keys: keys))
        guard memory.groups.areEnforced else { return write }
        let grown = command.grownKeyIndices(in: arguments)
        write.groups = memory.groups.limitedGroups(of: grown, in: arguments, on: shard)
        let later = !kind.mayWait ? kind : mayOutgrowRequest(command, arguments) ? .unbounded : .asSent
        write.payer = memory.groups.soleGroup(of: grown, in: arguments, on: shard).map { ($0, later) }
        return write
    }

    /// A limit that could never hold a value, as far as the request shows it. The shard refuses what gets so large in another way.
    func tooSmallLimit(for command: CommandID, _ arguments: Arguments, _ base: borrowing CoreBase)
        -> KeyScope?
    {
        if base.tuning.maxMemory > 0, exceedsNode(command, arguments, base) { return .all }
        guard memory.groups.areEnforced else { return nil }
        let keys = command.grownKeyIndices(in: arguments)
        let hasPairs = command == .mset || command == .msetnx || command == .msetex
        for key in keys where hasPairs ? key + 1 < arguments.count : keys.count == 1 {
            let bytes =
                hasPairs
                ? arguments[key].byteCount + arguments[key + 1].byteCount
                : arguments.byteCount + command.unpackedBytes(in: arguments)
            if shard.isOversized(bytes, key: arguments[key]) {
                return .group(shard.keyGroup(of: arguments[key]))
            }
        }
        return nil
    }

    @inline(never)
    private func exceedsNode(_ command: CommandID, _ arguments: Arguments, _ base: borrowing CoreBase) -> Bool
    {
        let bytes = arguments.byteCount + command.unpackedBytes(in: arguments)
        guard bytes > Self.largeBytes else { return false }
        let reserved = memory.groups.reservedBytes(besides: groupsWritten(by: command, arguments), on: shard)
        return bytes > Thresholds(max(1, base.tuning.maxMemory - reserved)).largestValue
    }

    /// The error for a script's first write if one of its groups is full for good.
    /// - Parameter isJudged: the script has come from its connection earlier, and this core has evicted for it what it could.
    mutating func refusalByFullGroup(_ command: CommandID, _ arguments: Arguments, isJudged: Bool) -> String?
    {
        guard shard.isGroupStrained else { return nil }
        for group in groupsWritten(by: command, arguments) where memory.review(group, on: &shard) {
            if memory.verdict(for: .unbounded, above: .group(group), hasEvicted: isJudged, on: shard)
                == .refuse
            {
                return error(for: MemoryRefusal(by: .group(group)))
            }
        }
        return nil
    }

    /// Besides the commands that always may, those that append to a value do: a compressed one is unpacked for that.
    @inline(__always)
    func mayOutgrowRequest(_ command: CommandID, _ arguments: Arguments) -> Bool {
        command.mayOutgrowRequest
            || compression.isInUse && (command == .append || Self.extendsItem(command, arguments))
    }

    func mayOutgrow(_ requests: Range<Int>, in body: borrowing HopBatch.Body) -> Bool {
        for index in requests {
            let request = body.requests[index]
            if mayOutgrowRequest(request.command, body.arguments(of: request)) { return true }
        }
        return false
    }

    func groupsWritten(by requests: Range<Int>, in body: borrowing HopBatch.Body, _ base: borrowing CoreBase)
        -> [Int]
    {
        var groups: [Int] = []
        for index in requests {
            let request = body.requests[index]
            guard
                base.commands.profile(of: request.command).deniesOOM(
                    request.command, body.arguments(of: request))
            else { continue }
            for group in groupsWritten(by: request.command, body.arguments(of: request))
            where !groups.contains(group) {
                groups.append(group)
            }
        }
        return groups
    }

    func error(for refusal: MemoryRefusal) -> String {
        guard case .group(let group) = refusal.limit else { return "\(Refusal.outOfMemory)" }
        let name = memory.groups.rules[group].name
        return refusal.isHopeless
            ? "OOM the value is larger than the 'max' of key group '\(name)'."
            : "OOM command not allowed when key group '\(name)' uses more than its 'max'."
    }

    /// On the owner, after it has stored a result: how many such results may be on their way.
    mutating func resultWindow(after command: CommandID, _ arguments: Arguments, in database: DatabaseIndex)
        -> Int
    {
        guard let place = command.grownKeyIndices(in: arguments).first else { return .max }
        let key = arguments[place]
        // At a time at which nothing has expired, so that looking removes nothing.
        let entry = shard.find(key, shard.hash(key), in: database, at: UnixMillis(rawValue: 1), .peek)
        return memory.resultWindow(
            ofBytes: entry.map { shard.bytes(of: $0) } ?? 0, in: groupsWritten(by: command, arguments),
            on: shard)
    }

    static func storeRequest(_ command: CommandID, _ arguments: Arguments) -> ItemRequest? {
        guard command == .mcstore, arguments.cameAsItemStore, let verb = ItemVerb(arguments[2]) else {
            return nil
        }
        return try? ItemRequest(
            verb, options: arguments.count > 3 ? arguments[3] : arguments[2].extracting(0..<0))
    }

    /// A Memcached request that has something to do without memory goes to its shard as this command when a limit refuses it.
    static func commandOfRefused(_ command: CommandID, _ arguments: Arguments) -> CommandID? {
        storeRequest(command, arguments)?.runsWithoutMemory == true ? .mcalter : nil
    }

    static func extendsItem(_ command: CommandID, _ arguments: Arguments) -> Bool {
        let mode = storeRequest(command, arguments)?.mode
        return mode == .append || mode == .prepend
    }

    /// A larger write across cores is a wave of its own.
    static var waveBytesMax: Int { Bound.varied(64 << 10, atLeast: 128) }

    /// Whether a write can be divided among shards without a round of agreement. That needs certainty that no shard will refuse its share.
    func mayDivideWrite(of byteCount: Int, storesValues: Bool, _ base: borrowing CoreBase) -> Bool {
        base.mayFormBlocks && byteCount <= Self.waveBytesMax
            && (!storesValues || base.node.multiWrites.haveRoom && byteCount <= shard.entryBytesSure)
    }
}
