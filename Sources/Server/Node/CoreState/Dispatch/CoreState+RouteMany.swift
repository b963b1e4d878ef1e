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
    /// Sends on a command with several keys, or for every shard.
    mutating func routeMany(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        switch target(of: call, profile, index) {
        case .attempt: return attempt(index, call, profile)
        case .ownShard: return route(index, call, profile, to: base.id)
        case .owner(let owner):
            notePlace(index, owner, isWrite: profile.flags.contains(.write))
            return route(index, call, profile, to: owner)
        case .refusal:
            executeHere(index, call)
            return .goOn
        case .shardByShard: return beginScan(index, call, profile)
        case .acrossCores(let division): return cross(index, call, profile, division)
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

    /// A command whose keys have several owners: in a wave, in a step, or on borrowed shards.
    private mutating func cross(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ division: Division
    ) -> Progress {
        let write = profile.flags.contains(.write) ? write(of: call) : nil
        let hasShards = hasShards(index, for: call, profile) && !movesTooMuchForLoans(call, profile)
        // Only one core can follow the patterns of SORT, or put the keyspace events of several keys in their order.
        if !hasShards, !usesLoans(index),
            call.command.readsUndeclaredKeys(call.arguments)
                || write?.isHeard == true && call.command.announcesSeveralKeys,
            let waiting = awaitLoan(index, for: call)
        {
            return waiting
        }
        if mayOutgrowLimit(index, call),
            clients.connections[index].order.count >= clients.connections[index].resultWindow,
            let waiting = waitForReplies(index)
        {
            return waiting
        }
        let isWave = dividesInWave(call, profile, division)
        switch schedule(index, isWave ? .shares : .locks, write, hasShards: hasShards) {
        case .wait: return stopUntilAnswered(index)
        case .runHere: runOnLoans(index, call, profile)
        case .send(let permit):
            if lending.isHolding, index == exclusive.activeClient { leaveLoan() }
            if isWave {
                joinWave(index, call, profile, permit)
            } else {
                beginStep(index, call, profile, permit)
            }
        }
        return .goOn
    }

    /// Whether the shards can run their shares of a command without locks.
    private func dividesInWave(_ call: borrowing Call, _ profile: CommandProfile, _ division: Division)
        -> Bool
    {
        if profile.readsByShard { return base.coreCount > 1 }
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
