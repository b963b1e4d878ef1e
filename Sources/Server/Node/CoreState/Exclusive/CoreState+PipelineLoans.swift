import Bounds
import Buffers
import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor
import Service
import Wire

// Ordinary requests in the exclusive step.
//
// The problem: where the order makes a request wait for the one before, a pipeline takes a round trip between cores for each of them.
// The rule: a connection that has waited a few times (`LoanCredit`) borrows the shards of the requests that it has queued. While they are here,
// every request that needs no others runs on them. Whatever cannot run there goes its usual way, behind the step.
extension CoreState {
    // MARK: Asking for a loan

    /// Whether a connection's next request has to pass `executeBesideLoans`.
    @inline(__always)
    func concernsLoans(_ index: ConnectionIndex) -> Bool {
        exclusive.stage != .idle || clients.connections[index].pipeline.credit.wantsLoan

    }

    /// - Parameter input: the connection's bytes from this request on.
    @inline(never)
    mutating func executeBesideLoans(_ request: PendingRequest, _ arguments: Arguments, input: RawSpan)
        -> Progress
    {
        let (index, length) = (request.connection, Int(request.length))
        exclusive.noteRequest(of: index, bytes: length)
        let progress = awaitLoan(index, before: arguments, input: input) ?? execute(request, arguments)
        if progress == .stopBefore { exclusive.noteRequest(of: index, bytes: -length) }
        return progress
    }

    /// Nil if the request goes on, with a loan or without.
    private mutating func awaitLoan(_ index: ConnectionIndex, before arguments: Arguments, input: RawSpan)
        -> Progress?
    {
        let flags = clients.connections[index].flags
        guard clients.connections[index].pipeline.credit.wantsLoan,
            !lending.isHolding || exclusive.stage == .ending, flags.contains(.authenticated),
            flags.isDisjoint(with: Connection.Flags.refusing.union(.inTransaction))
        else { return nil }
        if mayBorrow(index), let wanted = shardsWorthBorrowing(for: input, of: index),
            !isInSmallerStep(index, than: wanted)
        {
            // On the loan, its writes share one round trip to the replicas.
            if flags.contains(.awaitsReplicas), waitsBehindHeldWrites(index, nil, arguments) {
                return .stopBefore
            }
            let isResting =
                exclusive.stage == .ending
                || exclusive.stage == .idle && base.instant < lending.restsUntil
                    && !clients.isPrimaryLink(index)
            if isResting { return clients.postpone(index) }
            if let progress = awaitShards(wanted, for: index, isAdmitted: false) {
                return progress == .goOn ? nil : progress
            }
        }
        clients.connections[index].pipeline.credit.forgo()
        return nil
    }

    /// A script that has got its step runs in it. The larger one might be given up, and the script would begin anew.
    private func isInSmallerStep(_ index: ConnectionIndex, than wanted: ShardSet) -> Bool {
        exclusive.served?.client == clients.connections[index].socket
            && scripting.stepHolder?.shards.isSuperset(of: wanted) == false
    }

    /// An admitted command that only one core can run well. Nil if it goes on as a step.
    @inline(never)
    mutating func awaitLoan(_ index: ConnectionIndex, for call: borrowing Call) -> Progress? {
        guard mayRunInPlace, !cluster.isOn, !call.flags.contains(.holdsKeys),
            let shards = shardsUsed(by: call.command, call.arguments),
            let progress = awaitShards(shards, for: index, isAdmitted: true)
        else { return nil }
        return progress == .goOn ? nil : progress
    }

    /// Everybody would wait for a stalled core. And a write that is refused at the limit must count what the one before has freed.
    private mutating func mayBorrow(_ index: ConnectionIndex) -> Bool {
        mayUseLoans(index) && base.conditions.isSubset(of: [.readOnlyReplica, .synchronous])
            && !pause.isActive
            && !isNearRefusal && !hasStalledCore()
    }

    private var isNearRefusal: Bool {
        base.tuning.maxMemory > 0 && own.pressure(base).isEvicting
            && own.memory.verdict(for: .request, above: .all, on: own.shard) == .refuse
            || own.shard.isGroupStrained && base.tuning.eviction.policy == .noEviction
    }

    /// The shards of the requests that a connection has queued, as far as they can run on a loan. Nil if they are too few for one.
    private func shardsWorthBorrowing(for input: RawSpan, of index: ConnectionIndex) -> ShardSet? {
        let (enough, limits) = (LoanCredit.price(ofShards: base.coreCount), clients.parserLimits(index, base))
        var parser = RequestParser()
        var ranges: [ArgumentRange] = []
        var (shards, count, parsed) = (ShardSet(base.id), 0, 0)
        while count < (shards.isAll ? enough : max(enough, Self.requestsSeenMax)), parsed < input.byteCount,
            case .request(let length) = parser.next(input.from(parsed), limits: limits, appendingTo: &ranges)
        {
            guard
                let used = shardsUsed(
                    by: Arguments(bytes: input.extracting(parsed..<parsed + length), ranges: ranges.span))
            else { break }
            shards = shards.union(used, coreCount: base.coreCount)
            ranges.removeAll(keepingCapacity: true)
            (count, parsed) = (count + 1, parsed + length)
        }
        let shardCount = shards.count(coreCount: base.coreCount)
        return shardCount > 1 && count >= LoanCredit.price(ofShards: shardCount) ? shards : nil
    }

    /// A later request that needs another shard ends the loan.
    private static var requestsSeenMax: Int { Bound.varied(64, atLeast: 1) }

    private func shardsUsed(by arguments: Arguments) -> ShardSet? {
        guard arguments.count > 0, let command = base.commands.find(namedBy: arguments) else {
            return ShardSet(base.id)
        }
        return shardsUsed(by: command, arguments)
    }

    /// Nil if a request cannot run on borrowed shards.
    private func shardsUsed(by command: CommandID, _ arguments: Arguments) -> ShardSet? {
        let profile = base.commands.profile(of: command)
        guard flowsWithData(command, profile, arguments), !profile.writesEveryShard else { return nil }
        guard !profile.isForEveryShard, !command.readsUndeclaredKeys(arguments) else { return .all }
        let publishes = command == .publish || command == .spublish
        var shards = ShardSet(base.id)
        for key in command.slotKeyIndices(in: arguments) where !publishes {
            shards.insert(base.owner(of: arguments[key]), coreCount: base.coreCount)
        }
        guard publishes || command.runsScript else { return shards }
        for core in base.node.subscriptions.listeningCores {
            shards.insert(CoreID(core), coreCount: base.coreCount)
        }
        if publishes, cluster.isOn { shards.insert(.first, coreCount: base.coreCount) }
        return shards
    }

    // MARK: Running on it

    /// The open step, if it has a connection's shards here and may run its next request.
    /// - Parameter shards: asked only if the step lacks some.
    private mutating func loan(for index: ConnectionIndex, needing shards: (borrowing CoreState) -> ShardSet?)
        -> HeldLocks?
    {
        guard hasShardsOfStep, exclusive.isServing, !isStepInUse, clients.connections[index].order.isEmpty,
            let held = scripting.stepHolder?.shards, mayUseLoans(index)
        else { return nil }
        guard let needed = held.isAll ? held : shards(self), held.isSuperset(of: needed) else { return nil }
        return joinExclusiveStep(index, needing: needed)
    }

    /// Executes a request on the borrowed shards. Nil if it has to go its usual way, or finds the step by itself, as EXEC and scripts do.
    @inline(never)
    mutating func executeOnLoan(_ request: PendingRequest, _ arguments: Arguments) -> Progress? {
        let index = request.connection
        guard let command = request.command, case let profile = base.commands.profile(of: command),
            clients.connections[index].flags.isDisjoint(with: [.inTransaction, .executing]),
            profile.route != .connection || command == .publish || command == .spublish || command == .watch
                || command == .memory,
            flowsWithData(command, profile, arguments)
        else { return nil }
        guard let holder = loan(for: index, needing: { $0.shardsUsed(by: command, arguments) }) else {
            // It will wait for the step's locks.
            if exclusive.isServing { exclusive.end() }
            return nil
        }
        let database = clients.connections[index].database
        if isNearRefusal || mayBeSlow(command, arguments, in: database),
            !command.announcesSeveralKeys || !isHeard(), !command.readsUndeclaredKeys(arguments)
        {
            exclusive.end()
            // The owners have counted what they have lost by the time of the next step.
            return isNearRefusal && lending.loans.freedBytes > 0
                ? awaitExclusiveStep(index, needing: holder.shards, isAdmitted: false) : nil
        }
        (exclusive.activeClient, exclusive.activeClientHasShards) = (index, true)
        // A wave that waits behind the step may have no later time than that.
        noteSituation("a request runs at the earlier time of its step", if: holder.time.now < base.now)
        let stopped = base.clock.stop(at: holder.time.now)
        let progress = execute(request, arguments)
        base.clock.resume(stopped)
        base.followTime(to: base.statistics.cyclesMark)
        if !exclusive.activeClientHasShards { exclusive.end() }
        (exclusive.activeClient, exclusive.activeClientHasShards) = (nil, false)
        endRequestInStep()
        return progress
    }

    /// For a command whose shards are here.
    private mutating func mayBeSlow(_ command: CommandID, _ arguments: Arguments, in database: DatabaseIndex)
        -> Bool
    {
        guard !lending.slowCommands.isEmpty, lending.slowCommands.contains(command, at: base.instant) else {
            return false
        }
        for key in command.keyIndices(in: arguments)
        where bytes(ofBorrowed: arguments[key], in: database) >= SlowCommands.keyBytesMin {
            return true
        }
        return false
    }

    /// The shards of the open step, if a transaction can run on them at once.
    mutating func shardsOnLoan(for transaction: Transaction, of index: ConnectionIndex) -> ShardSet? {
        guard !transaction.changesNode, !isNearRefusal,
            let holder = loan(
                for: index, needing: { $0.shardsUsed(by: transaction.commands.body, transaction) })
        else { return nil }
        return !lending.slowCommands.isEmpty && mayBeSlow(transaction.commands.body) ? nil : holder.shards
    }

    private mutating func mayBeSlow(_ queued: borrowing HopBatch.Body) -> Bool {
        for place in queued.requests.indices {
            let request = queued.requests[place]
            if mayBeSlow(request.command, queued.arguments(of: request), in: request.database) { return true }
        }
        return false
    }

    /// Nil if one of its commands cannot run on borrowed shards.
    func shardsUsed(by queued: borrowing HopBatch.Body, _ transaction: Transaction) -> ShardSet? {
        var shards = transaction.wantsAllKeys ? ShardSet.all : ShardSet(base.id)
        for watch in transaction.watched.watches { shards.insert(watch.core, coreCount: base.coreCount) }
        for place in queued.requests.indices {
            let request = queued.requests[place]
            guard let used = shardsUsed(by: request.command, queued.arguments(of: request)) else {
                return nil
            }
            shards = shards.union(used, coreCount: base.coreCount)
        }
        return shards
    }
}
