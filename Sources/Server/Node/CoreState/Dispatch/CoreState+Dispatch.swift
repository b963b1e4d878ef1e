import Buffers
import Commands
import Hooks
import Reactor
import Service
import Wire

extension CoreState {
    /// Executes requests of one connection. Returns the first that must not be executed now, because the
    /// connection has been blocked or sent away, or the turn has no time left; nil if all were executed and more may follow.
    @inline(never)
    mutating func run(
        _ requests: Range<Int>, of batch: borrowing RequestBatch, in bytes: RawSpan
    ) -> Int? {
        guard let first = requests.first else { return nil }
        let connection = batch.requests[first].connection
        guard beginRun(of: connection) else { return first }
        let ahead = own.shard.lookahead
        var isPlain = self.isPlain && !clients.connections[connection].pipeline.credit.wantsLoan
        if clients.flight.isOn, mayNeedTrial(batch.requests[first], isAlone: requests.count == 1) {
            isPlain = false
        }
        for index in requests {
            prefetch(behind: index, of: batch, ahead)
            let request = batch.requests[index]
            let arguments = batch.arguments(of: request, in: bytes)
            let progress: Progress
            if isPlain, let done = executePlain(request, arguments) {
                progress = done
            } else {
                clients.flightLooks.isAtLastRequest = Int(request.base &+ request.length) == bytes.byteCount
                progress =
                    concernsLoans(connection)
                    ? executeBesideLoans(request, arguments, input: bytes.from(Int(request.base)))
                    : execute(request, arguments)
                if progress != .stopBefore { endDispatch(of: request) }
                isPlain = self.isPlain && !clients.connections[connection].pipeline.credit.wantsLoan
            }
            switch progress {
            case .goOn: continue
            case .stopBefore: return index
            case .stopAfter: return index + 1
            }
        }
        return nil
    }

    @inline(__always)
    private mutating func endDispatch(of request: PendingRequest) {
        clients.endAsking(after: request)
        guard clients.connections[request.connection].flags.contains(.awaitsReplicas) else { return }
        replication.endHeldRequest(of: clients.connections[request.connection].socket)
    }

    /// False if the turn has no time left, and the connection goes on in the next.
    @inline(__always)
    mutating func beginRun(of index: ConnectionIndex) -> Bool {
        let began = Cycles.now()
        base.followTime(to: began)
        guard base.slice.takeMore(at: began) else {
            clients.putOff(index, &base)
            return false
        }
        base.statistics.cyclesMark = began
        if base.coreCount > 1 { beginOrder(of: index) }
        return true
    }

    /// Whether nothing on this core refuses, delays, limits or watches requests. It is derived, so that no feature has to keep it
    /// up to date: once for a client's requests of a turn, and again after each one that `executePlain` has not taken.
    @inline(__always)
    var isPlain: Bool { base.conditions.isEmpty && isUnhindered && !clients.flightLooks.isShortForPins }

    /// All of `isPlain` that concerns a primary's stream too.
    @inline(__always)
    var isUnhindered: Bool {
        !pause.isActive && !snapshots.isWalking
            && monitors.isEmpty && !pause.isForTransaction && !base.tuning.limitsClients
            && !exclusive.isLocked
    }

    /// The short form of `execute` for a command with one key on a core that `isPlain`. Nil for any other request.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    mutating func executePlain(_ request: PendingRequest, _ arguments: Arguments, isFromPrimary: Bool = false)
        -> Progress?
    {
        let index = request.connection
        let flags = clients.connections[index].flags.intersection(.diverting)
        guard
            flags.subtracting(.restricted)
                == (isFromPrimary ? [.authenticated, .primaryLink] : .authenticated),
            let command = request.command,
            case let profile = base.commands.profile(of: command), case .firstKey = profile.route,
            profile.accepts(argumentCount: arguments.count), command != .leaseGet, command != .restore,
            !caching.stampedePrefixes.isOn || !caching.protects(command, arguments),
            profile.flags.isDisjoint(with: .addingData) || !own.isOverMemory(with: command, arguments, base)
        else { return nil }
        if flags.contains(.restricted), !clients.isPermitted(index, command, arguments, base) { return nil }
        var servingCore: CoreID?
        if cluster.isOn {
            servingCore = plainOwner(index, command, profile, arguments, known: request.place.slot)
            if servingCore == nil { return nil }
        } else if let slot = request.place.slot {
            servingCore = base.owner(of: slot)
        }
        let call = Call(
            command, arguments, hash: request.hash, database: clients.connections[index].database,
            now: base.now,
            lateMillis: base.clock.time.lateMillis,
            flags: isFromPrimary ? base.tuning.callFlags.union(.replays) : base.tuning.callFlags,
            stringLengthMax: base.tuning.parserLimits.maxBulkLength,
            databaseCount: base.tuning.databases, random: base.statistics.chance,
            maxMemory: base.tuning.maxMemory)
        return routeByKey(index, call, profile, knownOwner: servingCore)
    }

    /// Executes one request of a connection, or sends it where it belongs.
    mutating func execute(_ request: PendingRequest, _ arguments: Arguments) -> Progress {
        let index = request.connection
        if request.command == nil, let progress = executeRenamed(request, arguments) { return progress }
        if lending.isHolding, !isStepInUse, let progress = executeOnLoan(request, arguments) {
            return progress
        }
        if pause.isForTransaction, let progress = waitForNodeChange(index, request.command) {
            return progress
        }
        if request.command == .command, clients.isPrimaryLink(index), TagRequest.isRecord(arguments) {
            var record = request
            record.command = .tagApply
            return execute(record, arguments)
        }
        if clients.connections[index].flags.contains(anyOf: .hindering),
            let progress = checkBeforeDispatch(index, request, arguments)
        {
            return progress
        }
        guard let command = request.command else {
            return arguments.count > 0 ? rejectUnknown(index, arguments) : passEmpty(index)
        }
        let profile = base.commands.profile(of: command)
        guard profile.accepts(argumentCount: arguments.count) else {
            return rejectCount(index, command)
        }
        if cluster.isOn,
            let progress = checkSlot(index, command, profile, arguments, known: request.place.slot)
        {
            return progress
        }
        if let progress = admit(index, command, profile, arguments) { return progress }
        if base.conditions.contains(.synchronous), profile.flags.contains(.write),
            let progress = holdReplyForReplicas(index, for: command)
        {
            return progress
        }
        let call = Call(
            command, arguments, hash: request.hash, database: clients.connections[index].database,
            now: base.now,
            lateMillis: base.clock.time.lateMillis,
            flags: clients.connections[index].flags.isDisjoint(with: [
                .noTouch, .executing, .primaryLink, .importSource,
            ])
                ? base.tuning.callFlags : callFlags(index),
            stringLengthMax: base.tuning.parserLimits.maxBulkLength, databaseCount: base.tuning.databases,
            random: base.statistics.chance, maxMemory: base.tuning.maxMemory, slot: request.place.slot)
        let progress =
            if command == .leaseGet || clients.connections[index].flags.contains(.tracking)
                || caching.stampedePrefixes.isOn && caching.protects(command, arguments)
            {
                routeCaching(index, call, profile)
            } else if clients.flight.isOn, let progress = routeOnTrial(request, call, profile) {
                progress
            } else if let account = clients.replyAccount(index, base) {
                routeLimited(index, call, profile, account)
            } else {
                route(index, call, profile)
            }
        if command.flushesAll(arguments), progress != .stopBefore {
            noteFlush(by: clients.connections[index].socket)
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
        // A tracked read must not be entered ahead of the client's own write.
        if caching.hasTrackedAtOnce, clients.followsMail(index, base), let waiting = waitForReplies(index) {
            return waiting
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
        var owner = base.id
        if base.coreCount > 1, Int(profile.keys.first) < call.arguments.count {
            owner =
                knownOwner
                ?? base.owner(of: call.knownSlot ?? Slot.of(key: call.arguments[Int(profile.keys.first)]))
            notePlace(index, owner, isWrite: profile.flags.contains(.write))
        }
        // With nothing in flight, there is nothing to schedule.
        if owner == base.id, clients.connections[index].order.isEmpty { return executeInTurn(index, call) }
        return profile.flags.contains(.write)
            ? routeWrite(index, call, to: owner) : routeRead(index, call, to: owner)
    }

    /// Runs a command that needs one shard, or sends it there.
    mutating func route(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, to owner: CoreID
    ) -> Progress {
        if owner == base.id, clients.connections[index].order.isEmpty {
            return executeNow(index, call, on: owner)
        }
        return profile.flags.contains(.write)
            ? routeWrite(index, call, to: owner) : routeRead(index, call, to: owner)
    }

    @inline(never)
    private mutating func routeRead(_ index: ConnectionIndex, _ call: borrowing Call, to owner: CoreID)
        -> Progress
    {
        route(index, call, nil, to: owner)
    }

    @inline(never)
    private mutating func routeWrite(_ index: ConnectionIndex, _ call: borrowing Call, to owner: CoreID)
        -> Progress
    {
        route(index, call, write(of: call), to: owner)
    }

    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func route(
        _ index: ConnectionIndex, _ call: borrowing Call, _ write: Pipeline.Write?, to owner: CoreID
    ) -> Progress {
        switch schedule(index, .shard(owner), write, hasShards: hasShard(of: owner, for: index)) {
        case .wait: return stopUntilAnswered(index)
        case .runHere: return executeNow(index, call, on: owner)
        case .send(let permit): return hop(index, call, to: owner, permit)
        }
    }

    @inline(never)
    private mutating func executeNow(_ index: ConnectionIndex, _ call: borrowing Call, on owner: CoreID)
        -> Progress
    {
        guard owner != base.id else { return executeInTurn(index, call) }
        executeOnLoan(index, call, of: owner)
        return .goOn
    }

    /// Runs a data command on this core's shard, after the steps that hold its keys.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    mutating func executeInTurn(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        if !own.locks.isIdle, let progress = waitForLock(index, call) { return progress }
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
        let start = clients.beginReply(connection)
        var pinnedBytes = 0
        if call.isPlainGet {
            let pin = Executor.get(call, on: &own.shard, reply: &clients.connections[connection].reply)
            if let pin { pinnedBytes = attach(pin, to: connection, since: start) }
        } else if call.pinsValues {
            pinnedBytes = executePinning(connection, call, since: start)
        } else if own.effects.isOn {
            executeLogged(connection, call)
        } else {
            Executor.execute(call, on: &own.shard, reply: &clients.connections[connection].reply)
        }
        let index = StatIndex(call)
        clients.connections[connection].lastCommand = index
        noteExecution(connection, of: index, replySince: start, call, pinnedBytes: pinnedBytes)
        endReply(connection, since: start)
        if own.shard.awaited.hasWritten, !call.flags.contains(.holdsKeys) { serveWaiters() }
    }

    /// The same with a log: the connection's replies wait for what this one changes.
    mutating func executeLogged(_ index: ConnectionIndex, _ call: borrowing Call) {
        let holder = call.flags.contains(.holdsKeys) ? own.beginCollecting(forTransactionOf: call, base) : nil
        let before = own.effects.count
        Executor.execute(
            call, on: &own.shard, reply: &clients.connections[index].reply, effects: &own.effects)
        if own.effects.count != before { noteWrite(index) }
        if let holder { own.endCollecting(for: holder, base) }
    }

    /// Asks the owner of the key; the reply takes its place among the connection's replies when it comes.
    @inline(__always)
    mutating func hop(
        _ index: ConnectionIndex, _ call: borrowing Call, to owner: CoreID, _ permit: Pipeline.Permit
    ) -> Progress {
        if !caching.copies.table.isEmpty, let done = consultCopies(index, call, owner: owner) {
            notePlace(index, base.id, isWrite: false)
            return done
        }
        if owner != base.id { base.statistics.counters.hops &+= 1 }
        let (account, lane) = (clients.replyAccount(index, base), base.outbox.lane(to: owner, permit))
        let asker = Asker.connection(
            clients.connections[index].socket, ticket: clients.awaitPlace(index, for: call))
        var request = HopRequest(call, of: asker, version: clients.connections[index].reply.version)
        (request.isTracked, request.needsMemory) = (caching.tracksHop, needsMemory(index, call))
        base.outbox.append(request, call, in: lane)
        base.outbox.chargeLast(in: lane, to: account)
        return .goOn
    }

    /// Sends a request to this core's own shard if a key of it is locked or marked. Nil if it may run at once.
    @inline(never)
    private mutating func waitForLock(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress? {
        guard !call.flags.contains(.holdsKeys), !usesLoans(index) else { return nil }
        var list = own.borrowKeys()
        defer { own.giveBack(&list) }
        let hasKeys = own.listLockKeys(of: call, to: &list, base)
        guard own.locks.areLocked(hasKeys ? list : nil) else { return nil }
        let write = base.commands.profile(of: call.command).flags.contains(.write) ? write(of: call) : nil
        noteSituation(
            "a write waits on its own core while keys have read copies",
            if: !caching.copies.table.isEmpty && write != nil)
        guard case .send(let permit) = schedule(index, .lockedKey, write) else {
            return stopUntilAnswered(index)
        }
        return hop(index, call, to: base.id, permit)
    }

    /// Something is in the way of a connection's next request. Returns nil if it is not in the way of this one.
    @inline(never)
    private mutating func checkBeforeDispatch(
        _ index: ConnectionIndex, _ request: PendingRequest, _ arguments: Arguments
    ) -> Progress? {
        let flags = clients.connections[index].flags
        guard flags.isDisjoint(with: .refusing) else { return .stopBefore }
        if flags.contains(.inReserve), !passesReserve(index, request.command, arguments) { return .stopAfter }
        if flags.contains(.awaitsReplicas), waitsBehindHeldWrites(index, request.command, arguments) {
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
        if flags.contains(.awaitsWatch), !staysBehindWatches(index, request.command, arguments),
            let waiting = waitForReplies(index)
        {
            return waiting
        }
        return flags.contains(.restricted) ? executeNarrowed(request, arguments) : nil
    }

    func callFlags(_ index: ConnectionIndex) -> CallFlags {
        var flags = base.tuning.callFlags
        if clients.connections[index].flags.contains(.noTouch) { flags.insert(.noTouch) }
        if clients.connections[index].flags.contains(.executing) { flags.insert(.holdsKeys) }
        if clients.isPrimaryLink(index)
            || clients.connections[index].flags.contains(.importSource) && replication.importMode.isOn
        {
            flags.insert(.replays)
        }
        return flags
    }
}
