import BasicContainers
import Buffers
import Commands
import Hooks
import Keyspace
import Wire

// `pipeline-order`: in which order other clients see the commands of one pipeline take effect.
extension CoreState {
    /// Whether a request may be dispatched while earlier ones of its connection may still be running on other cores.
    @inline(__always)
    mutating func keepsOrder(_ index: ConnectionIndex, _ request: PendingRequest, _ arguments: Arguments)
        -> Bool
    {
        guard let command = request.command else { return true }
        let profile = commands.profile(of: command)
        if tuning.hasStrictOrder { return keepsStrictOrder(index, profile, arguments) }
        if profile.flags.contains(.write) || command == .exec { requestFence() }
        return true
    }

    /// Whoever sees an effect of this turn also sees what this core has asked of others so far (`PostOffice`).
    @inline(__always)
    mutating func requestFence() {
        if coreCount > 1, tuning.ordersMultiShardCalls { office.needsFence = true }
    }

    /// Only single-key commands for one and the same core may be outstanding together: that core keeps their order.
    @inline(never)
    private mutating func keepsStrictOrder(
        _ index: ConnectionIndex, _ profile: CommandProfile, _ arguments: Arguments
    )
        -> Bool
    {
        let flags = connections[index].flags
        // It waits anyway, or belongs to a transaction, whose keys nobody else can look at.
        if flags.contains(anyOf: [.refusing, .executing]) { return true }
        var core: CoreID?
        if case .firstKey = profile.route, Int(profile.keys.first) < arguments.count {
            core = owner(of: arguments[Int(profile.keys.first)])
        }
        guard connections[index].order.isEmpty else {
            return core != nil && core == connections[index].awaitedCore
        }
        connections[index].awaitedCore = core
        return true
    }
}

// A connection's own order: which of its requests depend on those in flight (`Dependencies`).
extension CoreState {
    /// Makes a request wait, or sends it behind those that it depends on. Nil if it depends on none.
    @inline(never)
    mutating func routeBehind(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress?
    {
        let verdict = verdict(on: call, profile, of: index)
        guard verdict != .now else { return nil }
        guard verdict != .wait, canFollow(index, call, profile),
            case let division = division(of: call, profile),
            division != .malformed
        else { return stopUntilAnswered(index) }
        if !caching.copies.table.isEmpty { prepareCopies(index, forSpread: call) }
        return cross(index, call, profile, division, verdict)
    }

    /// Whether a request shares keys with the steps that its connection has in flight.
    mutating func hasDependencies(_ index: ConnectionIndex, _ call: borrowing Call) -> Bool {
        connections[index].flags.contains(.hasDependencies)
            && withKeys(of: call) { $0.verdict(on: $1, of: index) } != .now
    }

    private mutating func verdict(
        on call: borrowing Call, _ profile: CommandProfile, of index: ConnectionIndex
    )
        -> Dependencies.Verdict
    {
        let flags = connections[index].flags
        switch profile.route {
        case .connection:
            switch call.command {
            case .ping, .echo, .time, .select, .multi, .discard, .unwatch, .publish, .spublish: return .now
            case .watch:
                // The profile of a connection's command has no keys. A watch of this core's key begins at once.
                var keys: [LockKey] = []
                for key in 1..<call.arguments.count {
                    if flags.contains(.inWave), owner(of: call.arguments[key]) == id { return .wait }
                    keys.append(LockKey(hash: shard.hash(call.arguments[key]).rawValue))
                }
                return verdict(on: keys, of: index) == .now ? .now : .wait
            case _ where call.command.onlyReports(call.arguments):
                return !connections[index].order.isEmpty && mayReportInPipeline(index) ? .now : .wait
            // Which keys a script can reach is known once it has been found (`beginScript`).
            default: return call.command.runsScript ? .now : .wait
            }
        case .everyShard(.cursor), .everyShard(.draw):
            return flags.contains(.hasDependencies)
                && dependencies[connections[index].dependencies].isScanning
                ? .now : .wait
        default: break
        }
        // A tracked read must not be entered ahead of the client's own write.
        if flags.isSuperset(of: [.inWave, .tracking]), profile.flags.contains(.readonly), !caching.tracksHop {
            return .wait
        }
        return flags.contains(.hasDependencies) ? withKeys(of: call) { $0.verdict(on: $1, of: index) } : .now
    }

    /// - Parameter keys: nil for all there are.
    func verdict(on keys: [LockKey]?, of index: ConnectionIndex) -> Dependencies.Verdict {
        guard connections[index].flags.contains(.hasDependencies), tuning.followsDependencies else {
            return .now
        }
        return dependencies[connections[index].dependencies].verdict(on: keys)
    }

    /// Whether a request can travel behind steps, whoever owns its keys.
    private func canFollow(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) -> Bool {
        let flags = connections[index].flags
        // These have ways of their own, and nobody but the connection's core can refuse a subcommand.
        if call.flags.contains(.mayBlock) || mayBlock(call, profile) || call.command == .leaseGet
            || profile.keys.first > 1 && profile.route == .firstKey
            || call.command.readsUndeclaredKeys(call.arguments)
        {
            return false
        }
        if profile.isForEveryShard ? flags.contains(.corePort) : cluster.isOn { return false }
        // Inside a transaction no locks keep steps in order. A tracked read must not be entered ahead of the client's own write.
        return coreCount > 1 && tuning.ordersMultiShardCalls && !call.flags.contains(.holdsKeys)
            && !(flags.contains(.tracking) && profile.flags.contains(.readonly))
    }

    /// Lists the keys of a command for `body`; nil for all there are, and for more than a filter can tell apart.
    @inline(__always)
    mutating func withKeys<Result>(of call: borrowing Call, _ body: (inout CoreState, [LockKey]?) -> Result)
        -> Result
    {
        var keys = borrowKeys()
        defer { giveBack(&keys) }
        let isListed = listKeys(of: call, atMost: KeyFilter.keysMax, in: &keys)
        return body(&self, isListed ? keys : nil)
    }

    /// Appends the keys of a command. False if it uses others too, or has more.
    func listKeys(of call: borrowing Call, atMost countMax: Int = .max, in keys: inout [LockKey]) -> Bool {
        let profile = commands.profile(of: call.command)
        let indices = call.command.keyIndices(in: call.arguments, profile)
        if profile.isForEveryShard || call.command.readsUndeclaredKeys(call.arguments)
            || indices.count > countMax
        {
            return false
        }
        for index in indices {
            let hash = index == Int(profile.keys.first) ? call.hash : shard.hash(call.arguments[index])
            keys.append(LockKey(hash: hash.rawValue))
        }
        return true
    }

    /// The number of the connection's dependencies, to note one more.
    @inline(__always)
    mutating func openDependencies(_ index: ConnectionIndex) -> UInt32 {
        if connections[index].flags.insert(.hasDependencies).inserted {
            connections[index].dependencies = dependencies.open(
                at: connections[index].order.headTicket)
        }
        return connections[index].dependencies
    }

    /// - Parameter ticket: nil for that of the request that takes its place next.
    mutating func noteStep(of index: ConnectionIndex, on keys: [LockKey]?, ticket: UInt32? = nil) {
        let (number, ticket) = (openDependencies(index), ticket ?? connections[index].order.nextTicket)
        dependencies[number].noteStep(on: keys, ticket: ticket)
    }

    /// Replies have come, or the connection is closed.
    @inline(never)
    mutating func settleDependencies(_ index: ConnectionIndex, isClosed: Bool = false) {
        if connections[index].order.isEmpty { connections[index].flags.remove(.awaitsWatch) }
        guard connections[index].flags.contains(.hasDependencies) else { return }
        let (number, head) = (connections[index].dependencies, connections[index].order.headTicket)
        let messages = dependencies[number].takeMessages(before: isClosed ? nil : head)
        if !messages.isEmpty {
            publishEffects()
            replication.sendToReplicas(messages)
        }
        guard isClosed || dependencies[number].isOver(at: head) else { return }
        dependencies.close(number)
        connections[index].flags.remove(.hasDependencies)
    }
}

extension CommandID {
    /// Whether a command of the connection changes nothing that another one shows, so that it need not wait for one like it.
    func onlyReports(_ arguments: Arguments) -> Bool {
        guard isContainer, let subcommand = CommandTable.namedSubcommand(of: self, arguments) else {
            return self == .info || self == .role
        }
        return switch subcommand {
        case .clusterCountKeysInSlot, .clusterGetKeysInSlot, .clusterKeySlot, .clusterInfo, .clusterMyID,
            .clusterMyShardID, .clusterNodes,
            .clusterSlots, .clusterShards, .clusterReplicas, .configGet, .memoryStats, .slowlogGet,
            .slowlogLen, .latencyHistogram,
            .latencyLatest:
            true
        default: false
        }
    }
}
