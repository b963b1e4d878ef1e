import Bounds
import Commands
import Hooks
import Reactor
import Synchronization
import Wire

// Tells `InFlight` what a connection has sent and what its next request needs.
extension CoreState {
    /// Before the requests that a connection has for this turn.
    @inline(__always)
    mutating func beginOrder(of index: ConnectionIndex) {
        if own.writesFormBlocks { separateIfStalled(index) }
        if clients.connections[index].order.isEmpty {
            clients.connections[index].chain = base.outbox.writeOrder.chain
        }
    }

    /// A core counts as stalled when one of its turns has taken so long.
    private static var stallMillis: UInt64 { Bound.varied(20, atLeast: 1) }

    /// While a core is stalled or runs a long script, connections share no block, so that only those wait who need that core.
    @inline(never)
    private mutating func separateIfStalled(_ index: ConnectionIndex) {
        if ordering.stalled.at != base.clock.present {
            let isStalled = (0..<base.coreCount).contains { core in
                let began = Instant(nanoseconds: base.node.cores[core].turnBeganAt.load(ordering: .relaxed))
                return began.advanced(byMillis: Self.stallMillis) < base.instant
            }
            ordering.stalled = (isStalled || !base.node.scripting.running.isEmpty, base.clock.present)
        }
        if ordering.stalled.isAny, exchange(&ordering.lastSender, with: index) != index {
            base.outbox.endChain()
        }
    }

    /// Before a request of a connection that awaits replies is dispatched.
    @inline(__always)
    mutating func followEarlierRequests(_ index: ConnectionIndex, isWrite: Bool) {
        let keepsOneOrder = clients.keepsOneOrder(index, base)
        if keepsOneOrder || isWrite { base.requestFence() }
        if keepsOneOrder, base.coreCount > 1 { enterWave(index) }
    }

    /// The way of a connection's next request. A write that may leave follows the earlier ones from now on.
    /// - Parameter steps: for the request's keys; nil for all there are.
    @inline(__always)
    mutating func way(
        of index: ConnectionIndex, for need: InFlight.Need, isWrite: Bool = false,
        steps: Dependencies.Verdict? = nil, followsSteps: Bool = false
    ) -> InFlight.Way {
        guard !clients.connections[index].order.isEmpty else { return InFlight().way(for: need) }
        var sent = InFlight(
            awaitsReplies: true, hasRoom: clients.mayAwaitMore(index, base),
            isInWave: clients.connections[index].flags.contains(.inWave),
            keepsOneOrder: clients.keepsOneOrder(index, base),
            steps: steps ?? clients.verdict(on: nil, of: index, base))
        if isWrite { sent.writes = writes(of: index) }
        let way = sent.way(for: need, isWrite: isWrite, followsSteps: followsSteps)
        if way == .inWave, sent.writes == .blocks {
            base.outbox.writeOrder.follow(&clients.connections[index].chain)
        }
        return way
    }

    /// Stops a connection whose next request needs all its earlier replies. Nil if it has them.
    package mutating func waitForReplies(_ index: ConnectionIndex) -> Progress? {
        way(of: index, for: .allReplies) == .wait ? stopUntilAnswered(index) : nil
    }

    /// Records, invalidations and keyspace events leave each core when its turn ends, whatever place the fence has given their writes.
    /// Blocks order the first two.
    @inline(__always)
    func writes(of index: ConnectionIndex) -> InFlight.Writes {
        let announces = announcesWrites
        guard own.writesFormBlocks || announces, clients.keepsOneOrder(index, base) else { return .nothing }
        return !announces && base.sharesSteps
            && base.outbox.writeOrder.hasBlocks(clients.connections[index].chain)
            ? .blocks : .replies
    }

    /// Whether writes cause keyspace events that somebody may hear.
    @inline(__always)
    var announcesWrites: Bool {
        own.shard.eventClasses.rawValue != 0 && own.shard.eventClasses.hasWrites
            && base.node.subscriptions.listeningCoreCount > 0
    }

    /// What the connection has just begun may write outside any block, so its next write must not rely on one.
    mutating func leaveChain(_ index: ConnectionIndex) {
        clients.connections[index].chain = base.outbox.writeOrder.withoutBlock
    }

    func mayWrite(_ command: CommandID?) -> Bool {
        guard let command else { return false }
        return base.commands.profile(of: command).flags.contains(.write) || command == .exec
            || command.runsScript
    }

    /// Makes a command wait, or sends it behind its connection's steps. Nil if it goes on as if nothing were in flight.
    @inline(never)
    mutating func routeBehind(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress?
    {
        let need = need(of: call, profile, index)
        let steps = need == .shares ? verdictOfSteps(on: call, of: index) : nil
        let division =
            steps == .behindSteps && canFollow(index, call, profile)
            ? base.division(of: call, profile) : .malformed
        guard
            way(
                of: index, for: need, isWrite: profile.flags.contains(.write), steps: steps,
                followsSteps: division != .malformed) != .wait
        else { return stopUntilAnswered(index) }
        guard steps == .behindSteps else { return nil }
        if !caching.copies.table.isEmpty { prepareCopies(index, forSpread: call) }
        return cross(index, call, profile, division, .behindSteps)
    }

    /// What the connection's steps mean for the keys of a request.
    @inline(__always)
    mutating func verdictOfSteps(on call: borrowing Call, of index: ConnectionIndex) -> Dependencies.Verdict {
        guard clients.connections[index].flags.contains(.hasDependencies) else { return .now }
        if clients.keepsOneOrder(index, base) { return clients.verdict(on: nil, of: index, base) }
        return withKeys(of: call) { $0.clients.verdict(on: $1, of: index, $0.base) }
    }

    /// The least that a command needs. Those that are `connection` here, and need more, ask again once they know it.
    private func need(of call: borrowing Call, _ profile: CommandProfile, _ index: ConnectionIndex)
        -> InFlight.Need
    {
        guard case .connection = profile.route else {
            if profile.isShardByShard { return .scan }
            // A tracked read must not be entered ahead of the client's own write.
            return clients.connections[index].flags.isSuperset(of: [.inWave, .tracking])
                && caching.hasTrackedAtOnce
                ? .allReplies : .shares
        }
        switch call.command {
        case .ping, .echo, .time, .select, .multi, .discard, .watch, .unwatch, .publish, .spublish, .asking,
            .readonly,
            .readwrite:
            return .connection
        case .client where call.command.concernsOnlyItsConnection(call.arguments): return .connection
        case .memory where CommandTable.namedSubcommand(of: .memory, call.arguments) == .memoryUsage:
            return .shard(isOwn: false)
        case _ where call.command.onlyReports(call.arguments):
            return clients.mayReportInPipeline(index, base) ? .report : .allReplies
        default: return call.command.runsScript ? .connection : .allReplies
        }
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
            && !(flags.contains(.tracking) && caching.hasTrackedAtOnce)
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
    fileprivate func concernsOnlyItsConnection(_ arguments: Arguments) -> Bool {
        switch CommandTable.namedSubcommand(of: self, arguments) {
        case .clientCaching, .clientID, .clientSetName, .clientGetName, .clientSetInfo, .clientReply: true
        default: false
        }
    }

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
