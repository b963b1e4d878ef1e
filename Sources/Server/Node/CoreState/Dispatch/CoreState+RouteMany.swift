import Commands
import Hooks
import Wire

/// Where a command with several keys, or for every shard, goes.
private enum Target {
    /// It may block, so the connection waits for its outcome.
    case attempt
    /// It needs this core's shard alone.
    case ownShard
    case owner(CoreID)
    /// It gets its error here.
    case refusal
    case shardByShard
    case acrossCores(Division)
}

extension CoreState {
    /// Sends on a command with several keys, or for every shard, that depends on nothing that its connection has in flight.
    mutating func routeMany(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        switch target(of: call, profile, index) {
        case .attempt: return attempt(index, call, profile)
        case .ownShard: return route(index, call, to: base.id)
        case .owner(let owner):
            notePlace(index, owner, isWrite: profile.flags.contains(.write))
            return route(index, call, to: owner)
        case .refusal:
            executeHere(index, call)
            return .goOn
        case .shardByShard: return beginScan(index, call, profile)
        case .acrossCores(let division):
            let isSort = call.command.readsUndeclaredKeys(call.arguments)
            if isSort, let progress = runInPlace(index, call, profile) { return progress }
            return cross(index, call, profile, division, .now)
        }
    }

    private func target(of call: borrowing Call, _ profile: CommandProfile, _ index: ConnectionIndex)
        -> Target
    {
        if mayBlock(call, profile) { return .attempt }
        if base.coreCount == 1, own.locks.isIdle || call.flags.contains(.holdsKeys) || profile.keys.first > 0
        {
            return .ownShard
        }
        guard !profile.isForEveryShard else {
            // Clients of a cluster ask all of its endpoints, each for its own keys.
            if !profile.flags.contains(.write), clients.connections[index].flags.contains(.corePort) {
                return .ownShard
            }
            return profile.isShardByShard ? .shardByShard : .acrossCores(.indivisible)
        }
        return switch base.division(of: call, profile) {
        case .whole(let core): .owner(CoreID(core))
        case .malformed: .refusal
        case let division: .acrossCores(division)
        }
    }

    /// Sends a command on in a wave or a step: because its keys have several owners, or because of what it depends on.
    mutating func cross(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ division: Division,
        _ verdict: Dependencies.Verdict
    ) -> Progress {
        let (isWrite, isBehindSteps) = (profile.flags.contains(.write), verdict == .behindSteps)
        var owner: CoreID?
        if case .whole(let core) = division, !profile.isForEveryShard { owner = CoreID(core) }
        if isWrite, owner == nil, announcesWrites, call.command.announcesSeveralKeys,
            let progress = runInPlace(index, call, profile)
        {
            return progress
        }
        let need: InFlight.Need =
            owner != nil || dividesInWave(index, call, profile, division) ? .shares : .locks
        let way = way(of: index, for: need, isWrite: isWrite, steps: verdict, followsSteps: true)
        if way == .inWave {
            if let owner { notePlace(index, owner, isWrite: isWrite) }
            joinWave(index, call, profile, owner: owner, isBehindSteps: isBehindSteps)
        } else if way == .wait
            || clients.connections[index].order.count >= clients.connections[index].resultWindow
                && mayOutgrowLimit(index, call)
        {
            return stopUntilAnswered(index)
        } else if !joinRelay(index, call, profile) {
            beginStep(index, call, profile, verdict)
        }
        return .goOn
    }

    /// Whether the shards can run their shares of a command without locks.
    private func dividesInWave(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ division: Division
    ) -> Bool {
        if profile.readsByShard { return base.coreCount > 1 && !hasShards(index, for: call, profile) }
        return division == .byKey && !call.flags.contains(.holdsKeys)
            && (!profile.flags.contains(.write) || dividesWrites)
            && own.mayDivideWrite(
                of: call.arguments.bytes.byteCount, storesValues: call.command == .mset, base)
    }

    /// Fills `ordering.split`.
    mutating func splitKeys(of call: borrowing Call, _ profile: CommandProfile) {
        if profile.isForEveryShard || call.command.readsUndeclaredKeys(call.arguments) {
            return ordering.split.assignShards(coreCount: base.coreCount)
        }
        let (count, width, first) = (base.coreCount, base.stripeWidth, Int(profile.keys.first))
        ordering.split.assign(call.command.keyIndices(in: call.arguments, profile), coreCount: count) {
            let known = $0 == first ? call.knownSlot : nil
            return (known ?? Slot.of(key: call.arguments[$0])).owner(amongCores: count, stripeWidth: width)
        }
    }

    /// The shards' shares of a command, for a step.
    mutating func parts(of call: borrowing Call, _ profile: CommandProfile) -> [Part] {
        splitKeys(of: call, profile)
        defer { ordering.split.trim() }
        var parts: [Part] = []
        parts.reserveCapacity(ordering.split.cores.count)
        for part in ordering.split.cores.indices {
            let keys = ordering.split.keyIndices(of: part)
            parts.append(Part(core: ordering.split.cores[part], keyIndices: keys))
        }
        return parts
    }
}
