import CacheTables
import Caching
import Commands
import Hooks
import Keyspace
import PubSub
import Reactor
import Scripting
import Service
import Wire

extension CoreState {
    /// The feature works at the end of a turn (`advanceCaching`), so the loop needs only its deadline.
    var isCachingInUse: Bool { caching.deadline != nil }

    mutating func runCachingFeature() {}

    mutating func cachingFeatureDeadline() -> Instant? { caching.deadline }

    /// At the end of a turn, before its replies and mail leave.
    @inline(__always)
    mutating func advanceCaching() {
        if own.shard.observation.copied.count != 0 { tendCopies() }
        if caching.hasWork || own.shard.observation.isActive || base.instant >= caching.windowEnd {
            performCachingWork()
        }
    }

    @inline(never)
    private mutating func tendCopies() {
        // It holds the whole shard, but revokes the copies of its own keys itself.
        if own.locks.holder(of: nil)?.work.command?.id.invalidatesTags == true { return }
        let mayCopy = !base.conditions.contains(.loading) && !base.isStopping
        caching.tendCopies(on: &own.shard, locks: own.locks, at: base.moment, mayCopy: mayCopy)
        performCachingActions()
    }

    @inline(never)
    private mutating func performCachingWork() {
        if base.instant >= caching.windowEnd {
            tuneCaching()
            caching.closeWindow(
                on: &own.shard, at: base.moment,
                hasSubscribers: base.node.subscriptions.listeningCoreCount > 0)
            performCachingActions()
        }
        if own.shard.observation.leases.isSweeping {
            own.shard.observation.leases.sweep(at: base.now.rawValue)
            own.shard.updateObservation()
            base.slice.hasLeftWork = true
        }
        for name in caching.takeDueLeases(of: &own.shard, at: base.instant, isStopping: base.isStopping) {
            park(caching.takeWaiters(for: name), for: name)
        }
        caching.advanceTracking(on: &own.shard, at: base.instant)
        performCachingActions()
        for client in caching.clientsWithHeldInvalidations { sendHeldInvalidations(to: client) }
        for client in caching.pacing.takeDue(at: base.instant) where clients.isCurrent(client) {
            endPush(client.index)
        }
        caching.endTurn()
        if isCachingInUse { base.active.insert(.caching) }
    }

    package mutating func tuneCaching() {
        own.shard.observation.leases.refusal = regions.writeRefusal
        caching.apply(
            base.tuning.caching, maxMemory: replication.configuredMaxMemory, on: &own.shard, at: base.now)
    }

    /// The connection is closed or reset.
    package mutating func endCaching(_ index: ConnectionIndex, isClosed: Bool = false) {
        if clients.connections[index].flags.contains(.tracking) { setTracking(nil, target: nil, of: index) }
        dropInvalidations(of: index)
        caching.endReadWaits(of: clients.connections[index].socket, isClosed: isClosed)
        _ = cutLeaseWaitShort(index)
    }

    private mutating func receiveCaching(_ message: CoreCaching.Message) {
        caching.receive(message, on: &own.shard, locks: own.locks, at: base.instant)
        performCachingActions()
    }

    mutating func performCachingActions() {
        while !caching.actions.isEmpty, let action = caching.actions.next() {
            switch perform(action, deliver: { $0.receiveCaching($1) }) {
            case .sendFirst(let message, let core):
                let call = ControlCall(origin: base.id, question: 0, core: core) {
                    $0.receiveCaching(message)
                }
                base.outbox.postFirst(.control(call), to: core)
                base.office.needsFence = true
            case .invalidate(let notices):
                for each in notices {
                    for client in each.clients { invalidate(each.keys, for: client.clientID) }
                }
            case .deliver(let notices):
                for each in notices { for client in each.clients { deliver(each.keys, to: client.clientID) } }
            case .sendRedirects: caching.sendRedirects()
            case .redirect(let items):
                for item in items {
                    let target = isReachable(item.target) ? recipient(item.target) : nil
                    if caching.accept(item, target) { write(item.keys, to: item.target) }
                    sendHeldInvalidations(to: item.target)
                }
            case .reportBrokenRedirect(let client, let frame, let isRepeated):
                guard recipient(client)?.wantsBrokenRedirect(isRepeated: isRepeated) == true else { break }
                sendFrame(frame.span.raw, to: client.index)
            case .park(let waiter, let name): park([waiter], for: name)
            case .answerBusy(let waiter): answerBusy(waiter.batch)
            case .resume(let client):
                guard clients.isCurrent(client) else { break }
                if clients.connections[client.index].wait == .lease {
                    clients.connections[client.index].awaitOnlyReplies()
                }
                clients.resumeWhenAnswered.append(client)
            case .announce(let news): announce(news)
            case nil: break
            }
        }
    }

    /// Takes the place of `route` for `LEASE.GET`, for reads under `stampede-prefix`, and for every command of a tracking client.
    @inline(never)
    mutating func routeCaching(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        let isTracking = clients.connections[index].flags.contains(.tracking)
        let lastCommand = clients.connections[index].lastCommand
        if isTracking { beginTrackedCommand(index, call, profile) }
        let progress =
            if call.command == .leaseGet, let waiting = waitForLease(index, call) {
                waiting
            } else if !isTracking, call.command != .leaseGet {
                routeProtected(index, call, profile)
            } else {
                routeWithinLimit(index, call, profile)
            }
        guard isTracking else { return progress }
        own.endAttribution()
        (caching.tracksHop, caching.hasTrackedAtOnce) = (false, false)
        // `CLIENT CACHING` still applies when the command is tried again.
        if progress == .stopBefore { clients.connections[index].lastCommand = lastCommand }
        return progress
    }

    private mutating func routeWithinLimit(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    )
        -> Progress
    {
        guard let account = clients.replyAccount(index, base) else { return route(index, call, profile) }
        return routeLimited(index, call, profile, account)
    }

    // MARK: Waiting for leases

    /// Nil if the command is to run like any other.
    private mutating func waitForLease(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress? {
        guard let millis = CoreCaching.waitMillis(of: call) else { return nil }
        let (client, owner) = (clients.connections[index].socket, base.owner(of: call.arguments[1]))
        if owner == base.id, own.locks.isIdle, !clients.followsMail(index, base),
            Leases.prospect(of: call, on: &own.shard) == .value
        {
            return nil
        }
        if let waiting = waitForReplies(index) { return waiting }
        if owner != base.id, !caching.copies.table.isEmpty,
            !clients.connections[index].flags.contains(.asking),
            !cluster.isOn || cluster.target == .core(owner),
            let served = consultCopies(index, call, owner: owner)
        {
            return served
        }

        let batch = singleBatch(call, of: index)
        batch.body.mayPin = true
        let deadline = base.instant.advanced(byMillis: millis)
        caching.beginLeaseWait(of: client, request: batch, for: call, owner: owner, until: deadline)
        performCachingActions()
        clients.addToFlushList(index)
        block(index, for: .lease)
        return .stopAfter
    }

    /// A client's current command as a batch of its own.
    private mutating func singleBatch(_ call: borrowing Call, of index: ConnectionIndex) -> HopBatch {
        let asker = Asker.connection(
            clients.connections[index].socket, ticket: clients.awaitPlace(index, for: call))
        return singleBatch(call, from: asker, version: clients.connections[index].reply.version, of: index)
    }

    mutating func singleBatch(
        _ call: borrowing Call, from asker: Asker, version: RESPVersion, of index: ConnectionIndex
    )
        -> HopBatch
    {
        let (batch, flags) = (base.outbox.emptyBatch(), clients.connections[index].flags)
        batch.timeOfHolders = nil
        batch.body.append(call, from: asker, version: version)
        batch.body.charge(to: clients.replyAccount(index, base))
        // The slot may move while the request waits.
        let readsReplica = own.shard.isReplica && flags.contains(.readOnly)
        if cluster.isOn, !readsReplica { batch.body.requests[0].flags.insert(.checksKeys) }
        if flags.contains(.corePort) { batch.body.requests[0].flags.insert(.redirectsToCore) }
        batch.body.requests[0].usesOtherPort = cluster.isOn && clients.usesOtherPort(index, base)
        return batch
    }

    /// False if the client is not waiting for a lease.
    mutating func cutLeaseWaitShort(_ index: ConnectionIndex) -> Bool {
        defer { performCachingActions() }
        return caching.cancelLeaseWait(of: clients.connections[index].socket)
    }

    /// Runs the requests that need not wait, and queues the others. One that takes the lease makes all behind it wait.
    private mutating func park(_ waiters: [LeaseWaiter], for name: LeaseName) {
        var retry: Instant?
        for waiter in waiters {
            let batch = waiter.batch
            retry = retry ?? nextAttempt(of: batch.body)
            if caching.park(waiter, for: name, until: retry, at: base.instant, isStopping: base.isStopping) {
                continue
            }
            let keys = [Locks.Key(hash: batch.body.requests[0].hash.rawValue)]
            batch.mark = base.expiryPins.mark
            if own.locks.mustQueue(keys) {
                own.queue(batch, for: keys)
            } else {
                serveWaiting(batch)
            }
            performCachingActions()
        }
    }

    private mutating func nextAttempt(of body: borrowing HopBatch.Body) -> Instant? {
        chooseExpiryView(for: [])
        let call = body.call(of: body.requests[0], at: base.now, base.tuning)
        if call.flags.contains(.checksKeys), redirection(of: call, usesOtherPort: false) != nil { return nil }
        return CoreCaching.nextAttempt(of: call, on: &own.shard, locks: own.locks, at: base.instant)
    }

    private mutating func answerBusy(_ batch: HopBatch) {
        batch.body.replies.version = batch.body.requests[0].version
        Leases.writeBusy(to: &batch.body.replies)
        batch.body.endReply()
        base.outbox.post(.replies(batch), to: batch.origin)
    }

    /// Marks the read, so that its shard answers a miss with a `MissReport`. That has to come as mail, even from this core.
    private mutating func routeProtected(
        _ index: ConnectionIndex, _ plain: borrowing Call, _ profile: CommandProfile
    )
        -> Progress
    {
        let flags = clients.connections[index].flags
        let isHere = base.owner(of: plain.arguments[1]) == base.id && !clients.followsMail(index, base)
        chooseExpiryView(for: plain.flags)
        let isSingle = Stampede.isSingleRead(plain.command, plain.arguments)
        let way = ProtectedRead.choose(flags, isSingle: isSingle) {
            if isHere, own.locks.isIdle, Stampede.isPlainHit(plain, on: &own.shard) {
                return false
            }
            return clients.mayFill(plain.arguments[1], index, base)
        }
        switch way {
        case .plain: return routeWithinLimit(index, plain, profile)
        case .keyByKey: return routeProtectedKeys(index, plain, profile)
        case .marked: break
        }
        guard !lending.isHolding else { return clients.postpone(index) }
        let call = Stampede.marked(plain)
        guard isHere else { return routeWithinLimit(index, call, profile) }
        guard schedule(index, .shard(base.id)) == .runHere, clients.mayAwaitMore(index, base) else {
            return stopUntilAnswered(index)
        }
        let batch = singleBatch(call, of: index)
        serveAll(batch)
        base.outbox.post(.replies(batch), to: base.id)
        return .goOn
    }

    /// A read of several keys runs as usual, once the place of its reply in the output is known. A proxy protects it by itself.
    private mutating func routeProtectedKeys(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    )
        -> Progress
    {
        let flags = clients.connections[index].flags
        guard !flags.contains(.takesMissReports), call.command == .mget || flags.contains(.memcached) else {
            return routeWithinLimit(index, call, profile)
        }
        if let waiting = waitForReplies(index) { return waiting }
        let offset = clients.connections[index].reply.buffer.count
        let progress = routeWithinLimit(index, call, profile)
        guard progress != .stopBefore else { return progress }
        var places: [(key: [UInt8], hash: KeyHash, owner: CoreID)?] = []
        for name in Stampede.keys(ofMultiRead: call.command, call.arguments) ?? [] {
            let key = name.span.raw
            let isProtected = caching.stampedePrefixes.contains(key) && clients.mayFill(key, index, base)
            places.append(isProtected ? (name, own.shard.hash(key), base.owner(of: key)) : nil)
        }
        let (client, version) = (clients.connections[index].socket, clients.connections[index].reply.version)
        if caching.noteMultiRead(
            call, places: places, version: version, of: client, offset: offset, at: base.instant)
        {
            clients.connections[index].holdReplies(for: .missedKeys)
        }
        return progress
    }

    // MARK: Hot keys

    /// Only to subscribers of the channel itself: those of a pattern such as `*` have not asked for key names.
    private mutating func announce(_ news: [HotKey]) {
        let subscribers = pubsub.subscriptions.clients(of: HotKey.channel, .channel)
        for hot in news where !subscribers.isEmpty {
            let allowed = subscribers.filter {
                clients.visibility(to: clients.connections[$0].socket, base).reveals(hot)
            }
            _ = deliver(
                Publication(channel: HotKey.channel, payload: hot.announcement), matching: nil, to: allowed)
        }
    }

    /// Before a request is forwarded to the one core that owns its keys. Returns nil if it is to be forwarded.
    @inline(never)
    mutating func consultCopies(_ index: ConnectionIndex, _ call: borrowing Call, owner: CoreID) -> Progress?
    {
        let isAlone = clients.connections[index].order.isEmpty
        // A request for this core's own shard is forwarded only to stay behind others in the wave.
        guard owner != base.id, call.command == .get || call.command == .leaseGet,
            isAlone || !clients.orderFacts(index, base).keepsOneOrder
        else {
            revokeCopies(writtenBy: call.command, call.arguments)
            caching.copies.noteForwarded(by: index.offset, to: owner, isAlone: isAlone)
            return nil
        }
        let needsOwner =
            clients.connections[index].flags.contains(.tracking) || call.flags.contains(.checksKeys)
        switch caching.copies.consult(
            call, of: index.offset, owner: owner, isAlone: isAlone, needsOwner: needsOwner)
        {
        case .forward: return nil
        case .wait: return stopUntilAnswered(index)
        case .serve(let position):
            #if DEBUG
                own.shard.showWitness(call, way: .withoutOwner)
            #endif
            let start = clients.beginReply(index)
            caching.copies.serve(position, as: call.command, to: &clients.connections[index].reply)
            own.shard.countHitOfCopy(of: call.arguments[1])
            clients.connections[index].lastCommand = StatIndex(call.command)
            noteExecution(index, of: StatIndex(call.command), replySince: start, call)
            endReply(index, since: start)
            return .goOn
        }
    }

    /// Before a command that may involve several cores is routed.
    @inline(never)
    mutating func prepareCopies(_ index: ConnectionIndex, forSpread call: borrowing Call) {
        caching.copies.noteForwarded(
            by: index.offset, to: nil, isAlone: clients.connections[index].order.isEmpty)
        revokeCopies(writtenBy: call.command, call.arguments)
    }

    @inline(never)
    mutating func prepareCopiesForExec(_ index: ConnectionIndex) {
        caching.copies.noteForwarded(
            by: index.offset, to: nil, isAlone: clients.connections[index].order.isEmpty)
        if let queued = clients.connections[index].transaction?.commands {
            revokeCopies(writtenBy: queued.body)
        }
    }

    /// Before a script is sent to the one core that runs it.
    @inline(never)
    mutating func prepareCopies(
        _ index: ConnectionIndex, forScript request: ScriptRequest, _ arguments: Arguments, on core: CoreID
    ) {
        caching.copies.noteForwarded(
            by: index.offset, to: core, isAlone: clients.connections[index].order.isEmpty)
        // A script that takes all shards stops its connection until it has run.
        guard !request.isReadOnly, !request.isExclusive else { return }
        let keys = request.script.reach == .declared ? request.keyCount : nil
        caching.copies.revoke(writtenByScript: arguments, declaredKeys: keys, on: core, own.shard)
    }

    private func revokeCopies(writtenBy queued: borrowing HopBatch.Body) {
        for place in queued.requests.indices {
            let request = queued.requests[place]
            revokeCopies(writtenBy: request.command, queued.arguments(of: request))
        }
    }

    func revokeCopies(writtenBy command: CommandID, _ arguments: Arguments) {
        caching.copies.revoke(writtenBy: command, base.commands.profile(of: command), arguments, own.shard)
    }
}

extension LeaseWaiter {
    /// Holds just the waiting request.
    fileprivate var batch: HopBatch {
        guard let batch = request as? HopBatch else { preconditionFailure("a lease waiter keeps a batch") }
        return batch
    }
}
