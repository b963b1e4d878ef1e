import Bounds
import Commands
import Hooks
import Keyspace
import Reactor
import Synchronization
import Wire

// Tells a connection's `Pipeline` what its next request needs.
extension CoreState {
    /// How a connection's next request goes. Every request for a shard passes here, since only the permit opens a lane of the outbox.
    /// - Parameter hasShards: all shards that it needs are here, on loan.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    mutating func schedule(
        _ index: ConnectionIndex, _ need: Pipeline.Need, _ write: Pipeline.Write? = nil,
        hasShards: Bool = false
    ) -> Pipeline.Decision {
        var facts = clients.orderFacts(index, base)
        (facts.hasRoom, facts.hasShards) = (
            !facts.awaitsReplies || clients.mayAwaitMore(index, base), hasShards
        )
        if write != nil {
            (facts.needsBlocks, facts.mayFormBlocks) = (own.writesFormBlocks, base.mayFormBlocks)
        }
        if case .message = need { facts.isTracked = own.shard.observation.tracking.hasClients }
        // A copy, since a change in place would call the table's accessor as a coroutine.
        var pipeline = clients.connections[index].pipeline
        defer { clients.connections[index].pipeline = pipeline }
        return pipeline.schedule(
            need, write, facts, &base.outbox.writeOrder, needsFence: &base.office.needsFence)
    }

    /// Stops a connection whose next request needs all its earlier replies. Nil if it has them.
    package mutating func waitForReplies(_ index: ConnectionIndex) -> Progress? {
        schedule(index, .allReplies) == .wait ? stopUntilAnswered(index) : nil
    }

    /// The same for a refusal that may not hold once those requests have run: they may free memory, or be the script that keeps the node busy.
    mutating func waitForReplies(_ index: ConnectionIndex, before admission: Admission) -> Progress? {
        guard !clients.connections[index].order.isEmpty,
            !clients.connections[index].flags.contains(.executing)
        else { return nil }
        return switch admission {
        case .lacksMemory: waitForReplies(index)
        case .refused: base.conditions.contains(.busyScript) ? waitForReplies(index) : nil
        case .admitted, .paused, .later: nil
        }
    }

    @inline(__always)
    func write(of call: borrowing Call) -> Pipeline.Write {
        Pipeline.Write(isHeard: base.tuning.keyEvents.rawValue != 0 && isHeard(call.eventClasses))
    }

    /// Whether somebody may receive the keyspace events of a write that causes these.
    @inline(__always)
    func isHeard(_ classes: KeyEventClasses = .ofWrites) -> Bool {
        !base.tuning.keyEvents.isDisjoint(with: classes) && base.node.subscriptions.hasWriteListeners
    }

    /// Before the requests that a connection has for this turn.
    @inline(__always)
    mutating func beginOrder(of index: ConnectionIndex) {
        if own.writesFormBlocks { separateIfStalled(index) }
    }

    /// A core counts as stalled when one of its turns has taken so long.
    private static var stallMillis: UInt64 { Bound.varied(20, atLeast: 1) }

    /// While a core is stalled, connections share no block, so that only those wait who need that core.
    @inline(never)
    private mutating func separateIfStalled(_ index: ConnectionIndex) {
        if hasStalledCore(), exchange(&ordering.lastSender, with: index) != index { base.outbox.endChain() }
    }

    /// Whether some core has been in one turn for long, or runs a long script.
    mutating func hasStalledCore() -> Bool {
        if ordering.stalled.at != base.clock.present {
            let isStalled = (0..<base.coreCount).contains { core in
                let began = Instant(nanoseconds: base.node.cores[core].turnBeganAt.load(ordering: .relaxed))
                return began.advanced(byMillis: Self.stallMillis) < base.instant
            }
            ordering.stalled = (isStalled || !base.node.scripting.running.isEmpty, base.clock.present)
        }
        return ordering.stalled.isAny
    }

    /// Whether a request is neither administration, which asks the other cores, nor a read that may wait for a loader.
    @inline(__always)
    func flowsWithData(_ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments) -> Bool {
        guard profile.accepts(argumentCount: arguments.count) else { return false }
        if case .connection = profile.route { return command.isPipelinedWithData(arguments) }
        return command != .leaseGet
            && !(caching.stampedePrefixes.isOn && caching.protects(command, arguments))
    }

    @inline(never)
    mutating func administrationMustWait(_ index: ConnectionIndex, _ call: borrowing Call) -> Bool {
        let isReport = call.command.onlyReports(call.arguments) && clients.mayReportInPipeline(index, base)
        return schedule(index, isReport ? .report : .allReplies) == .wait
    }
}

extension CommandID {
    /// Whether a command of the connection is no administration, so that it neither waits for all replies nor ends a loan.
    func isPipelinedWithData(_ arguments: Arguments) -> Bool {
        switch self {
        case .ping, .echo, .time, .select, .multi, .exec, .discard, .watch, .unwatch, .publish, .spublish,
            .asking,
            .readonly, .readwrite:
            return true
        case .client, .memory:
            return switch CommandTable.namedSubcommand(of: self, arguments) {
            case .clientCaching, .clientID, .clientSetName, .clientGetName, .clientSetInfo, .clientReply,
                .memoryUsage:
                true
            default: false
            }
        default: return runsScript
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
