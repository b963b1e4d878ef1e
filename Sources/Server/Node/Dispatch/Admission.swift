import Commands
import Hooks
import Keyspace
import MemoryBudget
import Persistence
import Reactor
import Service
import Wire

extension CoreState {
    /// The one place that decides whether work may run. Its callers differ only in what they demand and how they report the answer.
    mutating func admit(_ demand: Demand) -> Admission {
        if let obstacle = conditions.obstacle(to: demand.flags) {
            return error(for: obstacle).map { .refused($0) } ?? .later()
        }
        if let refusal = demand.refusal { return .refused(refusal) }
        if snapshots.isWalking, demand.flags.union(demand.pausesAs ?? []).contains(.write) { weighHeld() }
        if let flags = demand.pausesAs, pause.holds(flags) { return .paused }
        // During CLIENT PAUSE, keys are evicted only for the writes that were under way when it began.
        guard let bytes = demand.bytesOverLimit, !pause.isTimed else { return .admitted }
        var marks = WaitingWrites.Marks()
        guard let sender = demand.sender else { return makeRoom(for: bytes, demand, marks: &marks) }
        let earlier = memory.takeMarks(of: sender.offset, on: shard)
        marks = earlier ?? marks
        let admission = makeRoom(for: bytes, demand, marks: &marks)
        guard case .later = admission else { return admission }
        return .later(place: memory.waiting.keep(marks, of: sender.offset, hasWaited: earlier != nil))
    }

    private mutating func makeRoom(for bytes: Int, _ demand: Demand, marks: inout WaitingWrites.Marks)
        -> Admission
    {
        // Such a script is refused only when it writes to a group that is full.
        for group in demand.mayWriteAnyGroup ? memory.overfullGroups(on: &shard) : []
        where makeRoom(for: 0, in: .group(group), marks: &marks) == .later {
            return .later()
        }
        for group in demand.groups {
            let room = makeRoom(for: bytes, in: .group(group), isCopy: demand.isCopy, marks: &marks)
            if room == .none, demand.isImport, memory.groups.isNearItsMax(group, on: shard) { continue }
            guard room == .made else { return room == .later ? .later() : .groupIsFull(group) }
        }
        var room = makeRoom(for: bytes, isCopy: demand.isCopy, bytesToFit: demand.bytesToFit, marks: &marks)
        if room == .none, demand.bytesToFit == 0, let group = demand.soleGroup {
            room = memory.evictOwnKeys(of: group, for: bytes, on: &shard, at: moment)
        }
        return room == .made ? .admitted : room == .later ? .later() : .lacksMemory
    }

    /// Whether a refusal may not hold once the client's earlier requests have run: they may free memory, or be the script that keeps the node busy.
    func dependsOnEarlierRequests(_ admission: Admission, of index: ConnectionIndex) -> Bool {
        guard !connections[index].order.isEmpty, !connections[index].flags.contains(.executing) else {
            return false
        }
        return switch admission {
        case .lacksMemory, .groupIsFull: true
        case .refused: conditions.contains(.busyScript)
        case .admitted, .paused, .later: false
        }
    }

    /// The demand of work with these flags, which a passive region refuses if it writes.
    func demand(_ flags: CommandFlags, pausesAs: CommandFlags? = nil) -> Demand {
        Demand(flags: flags, refusal: flags.contains(.write) ? regions.writeRefusal : nil, pausesAs: pausesAs)
    }

    /// Makes a client wait, or tells it why its request does not run. Nil if it was admitted.
    mutating func report(
        _ admission: Admission, to index: ConnectionIndex, _ command: CommandID, as name: StatIndex? = nil
    )
        -> Progress?
    {
        switch admission {
        case .admitted: return nil
        case .refused(let error): return refuse(index, name ?? StatIndex(command), with: error)
        case .paused: return waitForEndOfPause(index, command)
        case .later(let place): return postpone(index, at: place)
        case .lacksMemory: return refuse(index, StatIndex(command), with: "\(Refusal.outOfMemory)")
        case .groupIsFull(let group):
            return refuse(index, name ?? StatIndex(command), with: memory.groups.refusalOfFull(group))
        }
    }

    /// The error reply for an obstacle. Nil while a script is not overdue yet.
    private func error(for obstacle: Obstacle) -> String? {
        switch obstacle {
        case .busyScript: node.scripting.running.busyError
        case .loading: "\(Refusal.loading)"
        case .cannotLog: "MISCONF Errors writing to the AOF file: \(errorName(aof.refusal))"
        case .readOnlyReplica: "READONLY You can't write against a read only replica."
        case .lacksReplicas: "NOREPLICAS Not enough good replicas to write."
        case .staleReplica: "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
        case .cannotPersist: "\(Refusal.cannotPersist)"
        }
    }
}

extension Connection.Flags {
    /// It has used RESTORE.PIECE in a cluster, as `coronet cluster restore` does first: all that it writes has fitted on a node before.
    static var sendsCopies: Self { Self(.sendsCopies) }
}

// Which memory limits are in a request's way. `makeRoom` deals with them.
extension CoreState {
    /// The shards use more than `maxmemory`, or a key group more than its `max`; or this shard has grown so much that `makeRoom` has to
    /// look at the other cores again.
    @inline(__always)
    var isOverMemory: Bool {
        shard.isGroupStrained || tuning.maxMemory > 0 && (pressure.isOver || memory.hasGrown(shard))
    }

    /// A limit is passed, or would be with the value that a request brings.
    @inline(__always)
    func isOverMemory(with command: CommandID, _ arguments: Arguments) -> Bool {
        isOverMemory
            || arguments.bytes.byteCount > Self.largeBytes / 128
                && (isTooLarge(command, arguments) || arguments.bytes.byteCount > shard.entryBytesSure)
    }

    /// Smaller values are let in to the last. A compressed one takes more than a 128th of its size.
    private static var largeBytes: Int { 64 << 10 }

    /// Whether a request brings data from another node or a backup.
    @inline(__always)
    func isCopy(_ index: ConnectionIndex, _ command: CommandID) -> Bool {
        if command == .restore || command == .restoreAsking { return true }
        guard cluster.isOn else { return false }
        return connections[index].id == cluster.routes.importClient
            || connections[index].flags.intersection([.sendsCopies, .regionLink]) == .sendsCopies
    }

    /// The groups with limits that a command may add data to.
    func groupsWritten(by command: CommandID, _ arguments: Arguments) -> [Int] {
        guard memory.groups.areEnforced else { return [] }
        return memory.groups.limitedGroups(
            of: command.grownKeyIndices(in: arguments), in: arguments, on: shard)
    }

    /// The group that gets all the data that a command adds, if there is one.
    func soleGroupWritten(by command: CommandID, _ arguments: Arguments) -> Int? {
        guard memory.groups.areEnforced else { return nil }
        return memory.groups.soleGroup(of: command.grownKeyIndices(in: arguments), in: arguments, on: shard)
    }

    // MARK: Values that can never fit

    /// Such a value would keep all later writes out, or cost every other key and then go itself.
    @inline(never)
    func isTooLarge(_ command: CommandID, _ arguments: Arguments) -> Bool {
        guard tuning.maxMemory > 0 else { return false }
        let bytes = arguments.byteCount + command.unpackedBytes(in: arguments)
        guard bytes > Self.largeBytes else { return false }
        if tuning.eviction.policy == .noEviction { return pressure.used + bytes > tuning.maxMemory }
        let reserved = memory.groups.reservedBytes(besides: groupsWritten(by: command, arguments), on: shard)
        return bytes > Shard.valueBytesMax(under: max(1, tuning.maxMemory - reserved))
    }

    /// The same for a key group, as far as the request shows it. The shard refuses what gets so large in another way.
    func refusalOfOversized(_ command: CommandID, _ arguments: Arguments) -> String? {
        guard memory.groups.areEnforced else { return nil }
        let keys = command.grownKeyIndices(in: arguments)
        let hasPairs = command == .mset || command == .msetnx || command == .msetex
        for key in keys where hasPairs ? key + 1 < arguments.count : keys.count == 1 {
            let bytes =
                hasPairs
                ? arguments[key].byteCount + arguments[key + 1].byteCount
                : arguments.byteCount + command.unpackedBytes(in: arguments)
            if let error = memory.groups.refusal(ofValue: bytes, key: arguments[key], on: shard) {
                return error
            }
        }
        return nil
    }

    /// The error for a script's first write if one of its groups is full for good.
    /// - Parameter isJudged: the script has come from its connection earlier, and this core has evicted for it what it could.
    mutating func refusalByFullGroup(_ command: CommandID, _ arguments: Arguments, isJudged: Bool) -> String?
    {
        guard shard.isGroupStrained else { return nil }
        for group in groupsWritten(by: command, arguments) where memory.review(group, on: &shard) {
            if !memory.hasKeysToEvict(in: .group(group), with: shard)
                || isJudged && memory.hasOutgrown(group, on: shard)
            {
                return memory.groups.refusalOfFull(group)
            }
        }
        return nil
    }
}
