import Commands
import Hooks
import Wire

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
            case let division = base.division(of: call, profile),
            division != .malformed
        else { return stopUntilAnswered(index) }
        if !caching.copies.table.isEmpty { prepareCopies(index, forSpread: call) }
        return cross(index, call, profile, division, verdict)
    }

    /// Whether a request shares keys with the steps that its connection has in flight.
    mutating func hasDependencies(_ index: ConnectionIndex, _ call: borrowing Call) -> Bool {
        clients.connections[index].flags.contains(.hasDependencies)
            && withKeys(of: call) { $0.clients.verdict(on: $1, of: index, $0.base) } != .now
    }

    private mutating func verdict(
        on call: borrowing Call, _ profile: CommandProfile, of index: ConnectionIndex
    )
        -> Dependencies.Verdict
    {
        let flags = clients.connections[index].flags
        switch profile.route {
        case .connection:
            switch call.command {
            case .ping, .echo, .time, .select, .multi, .discard, .unwatch, .publish, .spublish: return .now
            case .watch:
                // The profile of a connection's command has no keys. A watch of this core's key begins at once.
                var keys: [LockKey] = []
                for key in 1..<call.arguments.count {
                    if flags.contains(.inWave), base.owner(of: call.arguments[key]) == base.id {
                        return .wait
                    }
                    keys.append(LockKey(hash: own.shard.hash(call.arguments[key]).rawValue))
                }
                return clients.verdict(on: keys, of: index, base) == .now ? .now : .wait
            case _ where call.command.onlyReports(call.arguments):
                return !clients.connections[index].order.isEmpty && clients.mayReportInPipeline(index, base)
                    ? .now : .wait
            // Which keys a script can reach is known once it has been found (`beginScript`).
            default: return call.command.runsScript ? .now : .wait
            }
        case .everyShard(.cursor), .everyShard(.draw):
            return flags.contains(.hasDependencies)
                && clients.dependencies[clients.connections[index].dependencies].isScanning
                ? .now : .wait
        default: break
        }
        // A tracked read must not be entered ahead of the client's own write.
        if flags.isSuperset(of: [.inWave, .tracking]), profile.flags.contains(.readonly), !caching.tracksHop {
            return .wait
        }
        return flags.contains(.hasDependencies)
            ? withKeys(of: call) { $0.clients.verdict(on: $1, of: index, $0.base) } : .now
    }

    /// Whether a request can travel behind steps, whoever owns its keys.
    private func canFollow(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) -> Bool {
        let flags = clients.connections[index].flags
        // These have ways of their own, and nobody but the connection's core can refuse a subcommand.
        if call.flags.contains(.mayBlock) || mayBlock(call, profile) || call.command == .leaseGet
            || profile.keys.first > 1 && profile.route == .firstKey
            || call.command.readsUndeclaredKeys(call.arguments)
        {
            return false
        }
        if profile.isForEveryShard ? flags.contains(.corePort) : cluster.isOn { return false }
        // Inside a transaction no locks keep steps in order. A tracked read must not be entered ahead of the client's own write.
        return base.coreCount > 1 && base.tuning.ordersMultiShardCalls && !call.flags.contains(.holdsKeys)
            && !(flags.contains(.tracking) && profile.flags.contains(.readonly))
    }

    /// Lists the keys of a command for `body`; nil for all there are, and for more than a filter can tell apart.
    @inline(__always)
    mutating func withKeys<Result>(of call: borrowing Call, _ body: (inout CoreState, [LockKey]?) -> Result)
        -> Result
    {
        var keys = own.borrowKeys()
        defer { own.giveBack(&keys) }
        let isListed = own.listKeys(of: call, atMost: KeyFilter.keysMax, in: &keys, base)
        return body(&self, isListed ? keys : nil)
    }

    /// Replies have come, or the connection is closed.
    @inline(never)
    mutating func settleDependencies(_ index: ConnectionIndex, isClosed: Bool = false) {
        if clients.connections[index].order.isEmpty { clients.connections[index].gotAllReplies() }
        guard clients.connections[index].flags.contains(.hasDependencies) else { return }
        let (number, head) = (
            clients.connections[index].dependencies, clients.connections[index].order.headTicket
        )
        let messages = clients.dependencies[number].takeMessages(before: isClosed ? nil : head)
        if !messages.isEmpty {
            own.publishEffects(base)
            replication.sendToReplicas(messages)
        }
        guard isClosed || clients.dependencies[number].isOver(at: head) else { return }
        clients.dependencies.close(number)
        clients.connections[index].endDependencies()
    }
}

extension CommandID {
    /// Whether a command of the connection changes nothing that another one shows, so that it need not wait for one like it.
    package func onlyReports(_ arguments: Arguments) -> Bool {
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
