import Caching
import Cluster
import ClusterProtocol
import Commands
import Hooks
import Reactor
import Service
import Synchronization
import Wire

// Decides on the connection's core whether a request is served here: MOVED, ASK, TRYAGAIN, CROSSSLOT, CLUSTERDOWN.
extension CoreState {
    package mutating func refreshRoutes() {
        guard let change = cluster.refreshRoutes(on: &own.shard) else { return }
        pubsub.noteNewRoutes()
        if let source = change.formerSource { requestClose(source) }
        CoreCaching.followSlots(from: change.oldTable, to: cluster.routes.table, on: &own.shard)
    }

    /// Before a slot is refused. Another core may have admitted the request, or told its client that the slot is served, under newer routes.
    mutating func refreshRoutes(for slot: Int) {
        guard !cluster.routes.table.served.contains(slot) else { return }
        refreshRoutes()
        noteSituation(
            "a request reaches its core before the news that the cluster is up",
            if: cluster.routes.table.served.contains(slot))
    }

    /// Refuses or postpones a request; or returns nil and sets `cluster.target`.
    @inline(__always)
    mutating func checkSlot(
        _ connection: ConnectionIndex, _ command: CommandID, _ profile: CommandProfile,
        _ arguments: Arguments,
        known: Slot? = nil
    ) -> Progress? {
        guard profile.hasOneFixedKey else { return checkKeys(connection, command, profile, arguments) }
        let slot = known ?? Slot.of(key: arguments[1])
        guard isServed(slot, connection, profile) else {
            return checkRoute(connection, slot, command, profile)
        }
        cluster.target = .core(base.coreCount == 1 ? base.id : base.owner(of: slot))
        return nil
    }

    /// For `executePlain`: the core of a request's only key. Nil unless this node serves the slot, and the request brings no copy.
    @inline(never)
    func plainOwner(
        _ connection: ConnectionIndex, _ command: CommandID, _ profile: CommandProfile,
        _ arguments: Arguments,
        known: Slot?
    ) -> CoreID? {
        guard profile.hasOneFixedKey, command != .restorePiece, !isCopy(connection, command) else {
            return nil
        }
        let slot = known ?? Slot.of(key: arguments[1])
        return !isServed(slot, connection, profile)
            ? nil : base.coreCount == 1 ? base.id : base.owner(of: slot)
    }

    @inline(__always)
    private func isServed(_ slot: Slot, _ connection: ConnectionIndex, _ profile: CommandProfile) -> Bool {
        let (word, bit) = (Int(slot.rawValue >> 6), UInt64(1) &<< UInt64(slot.rawValue & 63))
        if cluster.servedWords[word] & bit != 0 {
            return base.instant.nanoseconds < cluster.routes.leaseEnd.nanoseconds
        }
        return cluster.readableWords[word] & bit != 0
            && clients.connections[connection].flags.contains(.readOnly)
            && !profile.flags.contains(.write)
    }

    /// Other refusals come first, and what has been admitted as a whole, or comes from the primary, is not checked again.
    private func isExempt(_ connection: ConnectionIndex) -> Bool {
        clients.connections[connection].flags.intersection([.authenticated, .executing]) != .authenticated
            || clients.isPrimaryLink(connection)
            || clients.connections[connection].id == cluster.routes.importClient
    }

    /// For any number of keys but exactly one.
    @inline(never)
    private mutating func checkKeys(
        _ connection: ConnectionIndex, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> Progress? {
        cluster.target = .ordinary
        if isExempt(connection) { return nil }
        if command.invalidatesTags { return routeTags(connection, command, arguments) }
        if command == .swapdb || command == .select && Decimal.parse(arguments[1]) ?? 0 != 0 {
            return redirect(
                connection, command, "ERR \(arguments[0].text.uppercased()) is not allowed in cluster mode")
        }
        if let error = command.crossSlotPatternError(arguments) {
            return redirect(connection, command, error)
        }
        let keys = command.slotKeyIndices(in: arguments)
        guard let first = keys.first else { return nil }
        let slot = Slot.of(key: arguments[first])
        for index in keys.dropFirst() where Slot.of(key: arguments[index]) != slot {
            return maySpanSlots(connection, profile, keys, arguments)
                ? nil : redirect(connection, command, RoutingTable.crossSlot)
        }
        return isServed(slot, connection, profile) ? nil : checkRoute(connection, slot, command, profile)
    }

    /// A proxy sends one MGET, EXISTS or TOUCH for all keys of this node. It splits the command by slot if that is refused.
    private func maySpanSlots(
        _ connection: ConnectionIndex, _ profile: CommandProfile, _ keys: KeyIndices, _ arguments: Arguments
    ) -> Bool {
        guard case .eachKey = profile.route, !profile.flags.contains(.write),
            clients.connections[connection].flags.intersection([.shared, .inTransaction]) == .shared
        else { return false }
        for index in keys where !isServed(Slot.of(key: arguments[index]), connection, profile) {
            return false
        }
        return true
    }

    @inline(never)
    private mutating func checkRoute(
        _ connection: ConnectionIndex, _ slot: Slot, _ command: CommandID, _ profile: CommandProfile
    ) -> Progress? {
        cluster.target = .ordinary
        if isExempt(connection) { return nil }
        // Until the node has joined the bus it knows no routes.
        if base.conditions.contains(.loading), !base.node.isServing.load(ordering: .relaxed) { return nil }
        var request = request(connection, slot, isWrite: profile.flags.contains(.write))
        if profile.flags.contains(.asking) { request.isAsking = true }
        if profile.flags.contains(.pubsub) { request.acceptsReplica = true }
        switch verdict(on: request) {
        case nil: return clients.postpone(connection)
        case .refuse(let error): return redirect(connection, command, error)
        case .checkKeys
        where command != .clusterscan && !profile.flags.contains(.pubsub):
            cluster.target = .checkedCore(base.owner(of: slot))
        case .serve, .checkKeys: break
        }
        return nil
    }

    /// In a slot that is migrating or importing, MIGRATE runs here whether or not the keys exist.
    package mutating func checkSlot(
        _ connection: ConnectionIndex, ofMigrating keys: Range<Int>, _ arguments: Arguments
    )
        -> Progress?
    {
        let slot = Slot.of(key: arguments[keys.lowerBound])
        var crossesSlots = false
        for index in keys where Slot.of(key: arguments[index]) != slot { crossesSlots = true }
        var request = request(connection, slot, isWrite: true)
        request.isAsking = true
        switch crossesSlots ? .refuse(RoutingTable.crossSlot) : verdict(on: request) {
        case nil: return clients.postpone(connection)
        case .refuse(let error):
            clients.connections[connection].reply.error(error)
            return .goOn
        case .serve, .checkKeys: return nil
        }
    }

    func request(_ connection: ConnectionIndex, _ slot: Slot, isWrite: Bool) -> RoutingTable.Request {
        let flags = clients.connections[connection].flags
        var request = RoutingTable.Request(slot: Int(slot.rawValue))
        request.isWrite = isWrite
        request.acceptsReplica = flags.contains(.readOnly)
        request.isAsking =
            flags.contains(.asking) || clients.connections[connection].transaction?.routing.isAsking == true
        request.isOnCorePort = flags.contains(.corePort)
        request.usesOtherPort = clients.usesOtherPort(connection, base)
        return request
    }

    /// Nil if the request has to wait. An expired lease ends with core 0's next turn, which decides whether the node still serves.
    mutating func verdict(on request: RoutingTable.Request) -> RoutingTable.Verdict? {
        if base.instant >= cluster.routes.leaseEnd {
            refreshRoutes()
        } else {
            refreshRoutes(for: request.slot)
        }
        let verdict = cluster.routes.table.verdict(on: request)
        if case .refuse = verdict { return verdict }
        return base.instant >= cluster.routes.leaseEnd || cluster.routes.waiting.contains(request.slot)
            ? nil : verdict
    }

    private mutating func redirect(_ connection: ConnectionIndex, _ command: CommandID, _ error: String)
        -> Progress
    {
        reject(connection, StatIndex(command)) { $0.error(error) }
    }

    // MARK: Execution

    /// Sends an admitted call to the core that `checkSlot` has found; nil leaves it to ordinary dispatch.
    @inline(__always)
    mutating func routeInCluster(
        _ connection: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    )
        -> Progress?
    {
        guard case .core(let owner) = cluster.target, case .firstKey = profile.route,
            !clients.connections[connection].flags.contains(.asking)
        else { return routeSpecially(connection, call) }
        notePlace(connection, owner, isWrite: profile.flags.contains(.write))
        return route(connection, call, profile, to: owner)
    }

    @inline(never)
    private mutating func routeSpecially(_ connection: ConnectionIndex, _ call: borrowing Call) -> Progress? {
        if call.command.runsScript { return nil }
        guard case .checkedCore(let owner) = cluster.target else {
            if clients.connections[connection].flags.contains(.asking), call.command == .multi {
                clients.transaction(of: connection, &base).routing.isAsking = true
            }
            return nil
        }
        // It travels as mail even to this core, so nothing else of the connection may be under way.
        if let waiting = waitForReplies(connection) { return waiting }
        if call.command.isContainer, refusesSubcommand(connection, call) { return .goOn }
        // Its handler has the keys checked.
        if call.command == .watch { return nil }
        var flags = call.flags.union(.checksKeys)
        if clients.connections[connection].flags.contains(.corePort) { flags.insert(.redirectsToCore) }
        let hash = own.shard.hash(call.arguments[call.command.slotKeyIndices(in: call.arguments)[0]])
        let checked = Call(
            call.command, call.arguments, hash: hash, database: call.database, now: call.now, flags: flags)
        let profile = base.commands.profile(of: call.command)
        if mayBlock(call, profile) { return attempt(connection, checked, profile, checkedOwner: owner) }
        hopChecked(connection, checked, to: owner)
        _ = stopUntilAnswered(connection)
        return .stopAfter
    }

    /// Sends a call whose keys the owner has to check, for a connection that has all its replies.
    mutating func hopChecked(_ connection: ConnectionIndex, _ call: borrowing Call, to owner: CoreID) {
        if usesLoans(connection) { leaveLoan() }
        guard case .send(let permit) = schedule(connection, owner == base.id ? .lockedKey : .shard(owner))
        else {
            preconditionFailure("nothing is in the way of a connection that has all its replies")
        }
        _ = hop(connection, call, to: owner, permit)
        guard clients.usesOtherPort(connection, base) else { return }
        base.outbox.changeLast(in: base.outbox.lane(to: owner, permit)) { $0.usesOtherPort = true }
    }

    // MARK: Transactions

    private func namesOnlyChannels(_ body: borrowing HopBatch.Body) -> Bool {
        for index in 0..<body.requests.count {
            let request = body.requests[index]
            if base.commands.profile(of: request.command).flags.contains(.pubsub) { continue }
            if !request.command.slotKeyIndices(in: body.arguments(of: request)).isEmpty { return false }
        }
        return true
    }

    /// EXEC is routed like one command with the keys of all that are queued. A refusal discards the transaction.
    mutating func checkSlot(_ connection: ConnectionIndex, of transaction: Transaction) -> Progress? {
        if isExempt(connection) { return nil }
        var (last, crossesSlots) = (Slot?.none, false)
        forEachKey(of: transaction.commands.body) {
            if let other = exchange(&last, with: Slot.of(key: $0)), other != last { crossesSlots = true }
        }
        var keys: NeededKeys?
        transaction.routing.check = nil
        var request = last.map { self.request(connection, $0, isWrite: transaction.writes) }
        // A replica serves shard channels, as it does outside a transaction.
        if namesOnlyChannels(transaction.commands.body) { request?.acceptsReplica = true }
        if let request {
            switch crossesSlots ? .refuse(RoutingTable.crossSlot) : verdict(on: request) {
            case nil: return clients.postpone(connection)
            case .serve: break
            case .checkKeys: keys = neededKeys(of: transaction.commands.body)
            case .refuse(let error):
                forgetTransaction(connection)
                return redirect(connection, .exec, error)
            }
        }
        guard noteWatches(of: transaction, in: last, &keys) else {
            forgetTransaction(connection)
            let start = clients.beginReply(connection)
            clients.connections[connection].reply.nullArray()
            endReply(connection, since: start)
            return .goOn
        }
        if let request, let keys { transaction.routing.check = (request, keys) }
        return nil
    }

    private func neededKeys(of queued: borrowing HopBatch.Body) -> NeededKeys {
        var keys = NeededKeys()
        for place in queued.requests.indices {
            let request = queued.requests[place]
            note(request.command, queued.arguments(of: request), in: &keys)
        }
        return keys
    }

    private func forEachKey(of queued: borrowing HopBatch.Body, _ body: (RawSpan) -> Void) {
        for place in queued.requests.indices {
            let request = queued.requests[place]
            let arguments = queued.arguments(of: request)
            for index in request.command.slotKeyIndices(in: arguments) { body(arguments[index]) }
        }
    }
}

extension CommandProfile {
    /// The first argument is the only key.
    @inline(__always)
    fileprivate var hasOneFixedKey: Bool {
        keys.first == 1 && keys.last == 1 && !flags.contains(.movableKeys)
    }
}
