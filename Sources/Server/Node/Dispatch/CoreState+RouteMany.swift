import Commands
import Hooks
import Service
import Wire

extension CoreState {
    /// A command with several keys, or for every shard. If all its keys belong to one core it goes there as if it had one;
    /// otherwise it becomes a gathering (reads) or a step (writes).
    mutating func routeMany(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        if mayBlock(call, profile) { return attempt(index, call, profile) }
        if coreCount == 1, connections[index].flags.isDisjoint(with: .spread),
            ordering.locks.isIdle || call.flags.contains(.holdsKeys) || profile.keys.first > 0
        {
            return executeInTurn(index, call)
        }
        // Clients of a cluster ask all of its endpoints, each for its own keys.
        if case .everyShard = profile.route, !profile.flags.contains(.write),
            connections[index].flags.contains(.corePort)
        {
            guard connections[index].flags.isDisjoint(with: .spread) else { return stopUntilAnswered(index) }
            return executeInTurn(index, call)
        }
        connections[index].lastCommand = StatIndex(call.command)
        // MSET with a key and no value cannot be split by key, nor a call with a bad number of keys; any core refuses them.
        if !profile.pairsUp(argumentCount: call.arguments.count)
            || profile.route == .multiKey && call.keyIndices.isEmpty
        {
            executeHere(index, call)
            return .goOn
        }
        if connections[index].flags.isDisjoint(with: .spread), let owner = soleOwner(of: call, profile) {
            notePlace(index, owner, isWrite: profile.flags.contains(.write))
            return owner == id ? executeInTurn(index, call) : hop(index, call, to: owner)
        }
        if call.command.readsUndeclaredKeys(call.arguments), let progress = sortInStep(index, call, profile) {
            return progress
        }
        let isOnLoan = hasShards(index, for: call, profile)
        guard mayGoNow(index, profile) else { return stopUntilAnswered(index) }
        switch profile.route {
        case .everyShard(.cursor): return scan(index, call)
        case .everyShard(.draw): return draw(index, call)
        default: break
        }
        if joinSplitBatch(index, call, profile) || joinPairBatch(index, call, profile) { return .goOn }
        splitKeys(of: call, profile)
        defer { ordering.split.trim() }
        let locksReads = tuning.hasStrictOrder && !call.flags.contains(.holdsKeys)
        if profile.needsStep || locksReads || isOnLoan || connections[index].flags.contains(.ordering) {
            return beginStep(index, call, profile)
        }
        beginGathering(index, call, profile)
        return .goOn
    }

    /// Whether a command for several shards may be sent while earlier ones of the connection are on their way. A gathering
    /// travels behind them; a step takes several steps, and stays in order only with its like.
    private func mayGoNow(_ index: ConnectionIndex, _ profile: CommandProfile) -> Bool {
        if connections[index].flags.contains(.sampling) { return mayAwaitMore(index) }
        let isGathering = !profile.needsStep && !profile.isShardByShard
        guard isGathering || connections[index].flags.contains(.ordering) && !profile.isShardByShard else {
            return connections[index].order.isEmpty
        }
        return mayAwaitMore(index)
    }

    /// The core that can execute a command by itself, as one of a transaction; nil if there is none.
    func executor(of call: borrowing Call, _ profile: CommandProfile) -> CoreID? {
        switch profile.route {
        case .connection: return nil
        case .everyShard: return coreCount == 1 ? id : nil
        case .firstKey, .eachKey, .multiKey:
            let hasKeys = !call.keyIndices.isEmpty && profile.pairsUp(argumentCount: call.arguments.count)
            return hasKeys ? soleOwner(of: call, profile) : id
        }
    }

    /// The core that owns all keys of a command; nil if there are several.
    private func soleOwner(of call: borrowing Call, _ profile: CommandProfile) -> CoreID? {
        if case .everyShard = profile.route { return nil }
        if coreCount > 1, call.command.readsUndeclaredKeys(call.arguments) { return nil }
        let indices = call.keyIndices
        let sole = owner(of: call.arguments[indices[0]])
        for index in indices.dropFirst() where owner(of: call.arguments[index]) != sole { return nil }
        return sole
    }

    /// Fills `ordering.split`.
    mutating func splitKeys(of call: borrowing Call, _ profile: CommandProfile) {
        if profile.isForEveryShard || call.command.readsUndeclaredKeys(call.arguments) {
            return ordering.split.assignShards(coreCount: coreCount)
        }
        let (count, width) = (coreCount, cluster.stripeWidth)
        ordering.split.assign(call.keyIndices, coreCount: count) {
            Slot.of(key: call.arguments[$0]).owner(amongCores: count, stripeWidth: width)
        }
    }

    /// The shards' shares of a command, for a step.
    mutating func parts(of call: borrowing Call, _ profile: CommandProfile) -> [Part] {
        splitKeys(of: call, profile)
        defer { ordering.split.trim() }
        return splitParts()
    }

    /// The same for the command in `ordering.split`.
    func splitParts() -> [Part] {
        var parts: [Part] = []
        parts.reserveCapacity(ordering.split.cores.count)
        for part in ordering.split.cores.indices {
            let keys = ordering.split.keyIndices(of: part).map { Array($0) }
            parts.append(Part(core: ordering.split.cores[part], keyIndices: keys))
        }
        return parts
    }
}
