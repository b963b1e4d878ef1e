import Buffers
import Commands
import Hooks
import Service
import Wire

extension CoreState {
    /// Whether nothing on this core refuses, delays, limits or watches requests. It is derived, so that no feature has to keep it
    /// up to date: once for a client's requests of a turn, and again after each one that `executePlain` has not taken.
    @inline(__always)
    var isPlain: Bool {
        conditions.isEmpty && !tuning.hasStrictOrder && !pause.isActive && !snapshots.isWalking
            && monitors.isEmpty && !pause.isForTransaction && !tuning.limitsClients
    }

    /// The short form of `execute` for a command with one key on a core that `isPlain`. Nil for any other request.
    @inline(__always)
    mutating func executePlain(_ request: PendingRequest, _ arguments: Arguments) -> Progress? {
        let index = request.connection
        let flags = connections[index].flags.intersection(.diverting)
        guard flags.subtracting(.restricted) == .authenticated, let command = request.command,
            case let profile = commands.profile(of: command), case .firstKey = profile.route,
            profile.accepts(argumentCount: arguments.count), command != .leaseGet, command != .restore,
            !caching.stampedePrefixes.isOn || !caching.protects(command, arguments),
            !profile.flags.contains(.denyOOM) || !isOverMemory(with: command, arguments)
        else { return nil }
        if flags.contains(.restricted), !isPermitted(index, command, arguments) { return nil }
        var servingCore: CoreID?
        if cluster.isOn {
            servingCore = plainOwner(index, command, profile, arguments, known: request.place.slot)
            if servingCore == nil { return nil }
        } else if let slot = request.place.slot {
            servingCore = owner(of: slot)
        }
        if profile.flags.contains(.write), !connections[index].order.isEmpty { requestFence() }
        let call = Call(
            command, arguments, hash: request.hash, database: connections[index].database, now: now,
            lateMillis: clock.time.lateMillis,
            flags: tuning.callFlags, stringLengthMax: tuning.parserLimits.maxBulkLength,
            databaseCount: tuning.databases, random: statistics.chance, maxMemory: tuning.maxMemory)
        return routeByKey(index, call, profile, knownOwner: servingCore)
    }

    /// Executes one request of a connection, or sends it where it belongs.
    mutating func execute(_ request: PendingRequest, _ arguments: Arguments) -> Progress {
        let index = request.connection
        if request.command == nil, let progress = executeRenamed(request, arguments) { return progress }
        if pause.isForTransaction, let progress = waitForNodeChange(index, request.command) {
            return progress
        }
        if request.command == .command, isPrimaryLink(index), TagRequest.isRecord(arguments) {
            var record = request
            record.command = .tagApply
            return execute(record, arguments)
        }
        if tuning.hasStrictOrder || !connections[index].order.isEmpty, !keepsOrder(index, request, arguments)
        {
            return stopUntilAnswered(index)
        }
        if connections[index].flags.contains(anyOf: .hindering),
            let progress = checkBeforeDispatch(index, request, arguments)
        {
            return progress
        }
        guard let command = request.command else {
            return arguments.count > 0 ? rejectUnknown(index, arguments) : passEmpty(index)
        }
        let profile = commands.profile(of: command)
        guard profile.accepts(argumentCount: arguments.count) else {
            return rejectCount(index, command)
        }
        if cluster.isOn,
            let progress = checkSlot(index, command, profile, arguments, known: request.place.slot)
        {
            return progress
        }
        if let progress = admit(index, command, profile, arguments) { return progress }
        if conditions.contains(.synchronous), profile.flags.contains(.write),
            let progress = holdReplyForReplicas(index, for: command)
        {
            return progress
        }
        let call = Call(
            command, arguments, hash: request.hash, database: connections[index].database, now: now,
            lateMillis: clock.time.lateMillis,
            flags: connections[index].flags.isDisjoint(with: [
                .noTouch, .executing, .primaryLink, .importSource,
            ])
                ? tuning.callFlags : callFlags(index),
            stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases,
            random: statistics.chance, maxMemory: tuning.maxMemory, slot: request.place.slot)
        let progress =
            if command == .leaseGet || connections[index].flags.contains(.tracking)
                || caching.stampedePrefixes.isOn && caching.protects(command, arguments)
            {
                routeCaching(index, call, profile)
            } else if let account = replyAccount(index) {
                routeLimited(index, call, profile, account)
            } else {
                route(index, call, profile)
            }
        // Afterwards, as Redis: SELECT shows the database it has selected; and what has to wait is not shown twice.
        if !monitors.isEmpty, progress != .stopBefore { showMonitors(index, command, arguments) }
        return progress
    }

    /// Executes an admitted command, or sends it to the cores that own its keys.
    @inline(__always)
    mutating func route(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        if connections[index].flags.contains(anyOf: [.hasDependencies, .inWave]),
            let routed = routeBehind(index, call, profile)
        {
            return routed
        }
        if cluster.isOn, let routed = routeInCluster(index, call, profile) { return routed }
        return switch profile.route {
        case .connection: performHere(index, call, profile)
        case .firstKey: routeByKey(index, call, profile)
        default: routeSpread(index, call, profile)
        }
    }

    @inline(__always)
    private mutating func routeSpread(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    )
        -> Progress
    {
        if !caching.copies.table.isEmpty { prepareCopies(index, forSpread: call) }
        return routeMany(index, call, profile)
    }

    /// The common case: one key, one shard.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func routeByKey(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, knownOwner: CoreID? = nil
    ) -> Progress {
        // Behind a subcommand (OBJECT), whose number of arguments the profile does not know.
        if profile.keys.first > 1, refusesSubcommand(index, call) { return .goOn }
        if coreCount > 1, Int(profile.keys.first) < call.arguments.count {
            let owner =
                knownOwner
                ?? owner(of: call.knownSlot ?? Slot.of(key: call.arguments[Int(profile.keys.first)]))
            notePlace(index, owner, isWrite: profile.flags.contains(.write))
            if owner != id || connections[index].flags.contains(.inWave) {
                return hop(index, call, to: owner)
            }
        }
        return executeInTurn(index, call)
    }

    /// Runs a command that needs one shard: at once if that is this core's, and nothing of its connection is ahead of it in the wave.
    mutating func route(_ index: ConnectionIndex, _ call: borrowing Call, to owner: CoreID) -> Progress {
        owner == id && !connections[index].flags.contains(.inWave)
            ? executeInTurn(index, call) : hop(index, call, to: owner)
    }

    /// Runs a data command on this core's shard, after the steps that hold its keys.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    mutating func executeInTurn(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        if !locks.isIdle, let progress = waitForLock(index, call) { return progress }
        executeHere(index, call)
        return .goOn
    }

    /// Runs a data command on this core's shard and answers.
    #if compiler(>=6.3)
        // The optimizer passes over `__always` here and in its two callers above, which costs GET up to 70 instructions.
        @inline(always)
    #else
        @inline(__always)
    #endif
    mutating func executeHere(_ connection: ConnectionIndex, _ call: borrowing Call) {
        chooseExpiryView(for: call.flags)
        let start = beginReply(connection)
        var lentBytes = 0
        if call.isPlainGet {
            let loan = Executor.get(call, on: &shard, reply: &connections[connection].reply)
            if let loan { lentBytes = attach(loan, to: connection, since: start) }
        } else if call.lendsValues {
            lentBytes = executeLending(connection, call, since: start)
        } else if effects.isOn {
            executeLogged(connection, call)
        } else {
            Executor.execute(call, on: &shard, reply: &connections[connection].reply)
        }
        let index = StatIndex(call)
        connections[connection].lastCommand = index
        noteExecution(connection, of: index, replySince: start, call, lentBytes: lentBytes)
        endReply(connection, since: start)
        if shard.awaited.hasWritten, !call.flags.contains(.holdsKeys) { serveWaiters() }
    }

    /// The same with a log: the connection's replies wait for what this one changes.
    mutating func executeLogged(_ index: ConnectionIndex, _ call: borrowing Call) {
        let holder = call.flags.contains(.holdsKeys) ? beginCollecting(forTransactionOf: call) : nil
        let before = effects.count
        Executor.execute(call, on: &shard, reply: &connections[index].reply, effects: &effects)
        if effects.count != before { noteWrite(index) }
        if let holder { endCollecting(for: holder) }
    }

    /// Asks the owner of the key; the reply takes its place among the connection's replies when it comes.
    mutating func hop(_ index: ConnectionIndex, _ call: borrowing Call, to owner: CoreID) -> Progress {
        if lending.isHolding, executeOnLoan(index, call, of: owner) { return .goOn }
        guard mayAwaitMore(index) else { return stopUntilAnswered(index) }
        if !caching.copies.table.isEmpty, let done = consultCopies(index, call, owner: owner) {
            notePlace(index, id, isWrite: false)
            return done
        }
        forward(index, call, to: owner, in: lane(to: owner, of: index))
        return .goOn
    }

    /// Adds a command with one owner to the batch of a lane.
    @inline(__always)
    mutating func forward(
        _ index: ConnectionIndex, _ call: borrowing Call, to owner: CoreID, in lane: Outbox.Lane
    ) {
        if owner != id { statistics.counters.hops &+= 1 }
        let account = replyAccount(index)
        let asker = Asker.connection(connections[index].socket, ticket: awaitPlace(index, for: call))
        var request = HopRequest(call, of: asker, version: connections[index].reply.version)
        (request.isTracked, request.needsMemory) = (caching.tracksHop, needsMemory(index, call))
        outbox.append(request, call, in: lane)
        outbox.chargeLast(in: lane, to: account)
    }

    /// Sets a request aside if a step holds a key of it at the moment; nil if none does.
    private mutating func waitForLock(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress? {
        guard !call.flags.contains(.holdsKeys) else { return nil }
        var list = borrowKeys()
        defer { giveBack(&list) }
        let hasKeys = listLockKeys(of: call, to: &list)
        guard locks.areLocked(hasKeys ? list : nil) else { return nil }
        guard mayAwaitMore(index) else { return stopUntilAnswered(index) }
        // Its client's later writes go on, and whoever sees those must not find the old value in a copy.
        if !caching.copies.table.isEmpty { revokeCopies(writtenBy: call.command, call.arguments) }
        let account = replyAccount(index)
        let asker = Asker.connection(connections[index].socket, ticket: awaitPlace(index, for: call))
        let single = outbox.smallBatch(for: id)
        single.body.append(call, from: asker, version: connections[index].reply.version)
        single.body.requests[0].needsMemory = needsMemory(index, call)
        single.body.charge(to: account)
        setAside(single, hasKeys ? list : nil)
        return .goOn
    }

    /// Whether another request may wait for its reply. A transaction's are in memory until the last has left.
    @inline(__always)
    func mayAwaitMore(_ index: ConnectionIndex) -> Bool {
        let bytes = connections[index].flags.contains(.executing) ? .max : tuning.blockedCarryLimit
        return !connections[index].order.isFull(repliesTaking: hopReplyBytes, requestBytes: bytes)
    }

    /// Something is in the way of a connection's next request. Returns nil if it is not in the way of this one.
    @inline(never)
    private mutating func checkBeforeDispatch(
        _ index: ConnectionIndex, _ request: PendingRequest, _ arguments: Arguments
    ) -> Progress? {
        let flags = connections[index].flags
        guard flags.isDisjoint(with: .refusing) else { return .stopBefore }
        if flags.contains(.inReserve), !passesReserve(index, request.command, arguments) { return .stopAfter }
        if flags.contains(.awaitsReplicas), waitsBehindHeldWrites(index, request.command) {
            return .stopBefore
        }
        if flags.contains(.restricted), let progress = refuseIfDenied(index, request.command, arguments) {
            return progress
        }
        if flags.contains(.subscribed),
            let progress = refuseWhileSubscribed(index, request.command, arguments)
        {
            return progress
        }
        if flags.contains(.inTransaction) {
            if request.command == .exec, !caching.copies.table.isEmpty { prepareCopiesForExec(index) }
            return queue(index, request, arguments)
        }
        if flags.contains(.awaitsWatch), !staysBehindWatches(index, request.command, arguments) {
            return stopUntilAnswered(index)
        }
        return nil
    }

    func callFlags(_ index: ConnectionIndex) -> CallFlags {
        var flags = tuning.callFlags
        if connections[index].flags.contains(.noTouch) { flags.insert(.noTouch) }
        if connections[index].flags.contains(.executing) { flags.insert(.holdsKeys) }
        if isPrimaryLink(index)
            || connections[index].flags.contains(.importSource) && replication.importMode.isOn
        {
            flags.insert(.replays)
        }
        return flags
    }
}
