import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor
import Synchronization
import Wire

extension CoreState {
    // MARK: Origin

    /// Begins a multi-shard call for a connection, whose keys are in `ordering.split`. More of them may follow at once: all shards
    /// see them in their order.
    mutating func beginMultiCall(slot: Int, _ call: borrowing Call, _ profile: CommandProfile) -> Progress {
        let account = replyAccount(slot)
        let ticket = awaitPlace(slot: slot, for: call)
        let shared = MultiCall(
            origin: id, asker: connections[slot].socket, ticket: ticket,
            command: call.command, route: profile.route, step: Int(profile.keys.step),
            database: call.database, flags: call.flags, version: connections[slot].reply.version,
            request: RequestCopy(call.arguments),
            parts: splitParts(),
            isWrite: profile.flags.contains(.write), now: call.now,
            isReversible: call.command == .mset && tuning.ordersMultiShardCalls)
        if profile.route == .multiKey { shared.plan = plan(for: shared) }
        connections[slot].flags.insert(.ordering)
        if call.flags.contains(.holdsKeys) { shared.parent = connections[slot].transaction?.call }
        if account != nil {
            for part in shared.parts { part.charge(to: account) }
        } else if shared.parent == nil {
            ordering.keepRecent(shared)
        }
        if hasShards(slot, for: call, profile) { executeOnLoans(shared) } else { launch(shared) }
        return .goOn
    }

    /// Adds a small DEL, UNLINK or MSET to the open `WriteRun`, or returns false. Its replies are too short to need an account.
    mutating func joinRun(_ index: Int, _ call: borrowing Call, _ profile: CommandProfile) -> Bool {
        guard case .eachKey = profile.route, profile.flags.contains(.write), coreCount > 1,
            call.arguments.bytes.byteCount <= OpenWriteRun.requestBytesMax, tuning.ordersMultiShardCalls,
            call.flags.isDisjoint(with: [.holdsKeys, .replays]), !conditions.contains(.region)
        else { return false }
        let source = WriteRun.Source(
            call, of: connections[index].socket, version: connections[index].reply.version)
        let ticket = awaitPlace(slot: index, for: call)
        if ordering.run.accepts(source, ticket: ticket) {
            statistics.counters.multiShardCalls += 1
        } else {
            launchRun()
        }
        ordering.run.append(call.arguments, from: source, ticket: ticket)
        connections[index].flags.insert(.ordering)
        return true
    }

    /// Adds a command to the open `PairRun`, or returns false.
    mutating func joinPairRun(_ index: Int, _ call: borrowing Call, _ profile: CommandProfile) -> Bool {
        guard profile.route == .multiKey, coreCount > 1, tuning.ordersMultiShardCalls, !cluster.isOn,
            call.flags.isDisjoint(with: [.holdsKeys, .replays]), !conditions.contains(.region)
        else { return false }
        if !ordering.run.isEmpty { launchRun() }
        let (version, width) = (connections[index].reply.version, cluster.stripeWidth)
        while !ordering.pairs.append(
            call, version: version, on: shard, coreCount: coreCount, stripeWidth: width)
        {
            guard !ordering.pairs.isEmpty else { return false }
            launchRun()
        }
        if !ordering.pairs.isEmpty { statistics.counters.multiShardCalls += 1 }
        if let account = replyAccount(index) { ordering.pairs.chargeLast(to: account) }
        ordering.pairs.noteAsker(connections[index].socket, ticket: awaitPlace(slot: index, for: call))
        connections[index].flags.insert(.ordering)
        // It has been admitted, so whoever waits for the node's writes must see it before the run is launched.
        if profile.flags.contains(.write) { node.multiWrites.begin(on: id) }
        return true
    }

    private mutating func launch(_ pair: PairCall) {
        let parts = pair.cores.map { MultiPart(core: $0, keyIndices: []) }
        let call = MultiCall(
            origin: id, asker: .none, ticket: 0, command: pair.run.command(at: 0), route: .multiKey, step: 1,
            database: DatabaseIndex(rawValue: 0), flags: [], version: .v2, request: RequestCopy(),
            parts: parts, isWrite: pair.run.isWrite, now: now)
        (call.pair, call.partsAwaited) = (pair, 1)
        launch(call)
    }

    /// Launches the open run, if there is one: before any other call, and a `WriteRun` when its connection's requests have been dispatched.
    @inline(never)
    mutating func launchRun() {
        if let pair = ordering.pairs.take() { return launch(pair) }
        guard let run = ordering.run.take() else { return }
        let (source, request, profile) = (run.source, run.merged, commands.profile(of: run.source.command))
        let merged = Call(source.command, request.arguments, hash: .none, database: source.database, now: now)
        let call = MultiCall(
            origin: id, asker: source.client, ticket: run.ticket, command: source.command,
            route: profile.route,
            step: Int(profile.keys.step), database: source.database, flags: source.flags,
            version: source.version,
            request: request, parts: parts(of: merged, profile), isWrite: true, now: now,
            isReversible: source.command == .mset)
        if run.members.count > 1 { call.run = run }
        ordering.keepRecent(call)
        launch(call)
    }

    /// Does something to all shards as one step, like FLUSHALL: no write lies between what two shards see.
    /// - Parameter keepsShards: whether that goes on when it has been done, until the call that is returned is told `release`. Nil is
    ///   returned where nobody waits.
    @discardableResult
    mutating func beginStepOnAllShards(
        keepsShards: Bool = false, _ body: @escaping @Sendable (inout CoreState) -> Void,
        whileHeld: @escaping @Sendable (inout CoreState) -> Void = { _ in },
        finish: @escaping @Sendable (inout CoreState) -> Void
    ) -> MultiCall? {
        // Not in the middle of a transaction.
        if coreCount == 1, ordering.locks.isIdle {
            performStep(body)
            whileHeld(&self)
            finish(&self)
            return nil
        }
        let step = WholeNodeStep(body: body, whileHeld: whileHeld, finish: finish, keepsShards: keepsShards)
        let call =
            MultiCall(
                origin: id, asker: .none, ticket: 0, command: .bgsave,
                route: .everyShard(.ok), step: 1, database: DatabaseIndex(rawValue: 0), flags: [],
                version: .v2, request: RequestCopy(),
                parts: (0..<coreCount).map { MultiPart(core: CoreID($0), keyIndices: nil) },
                isWrite: false, now: now, wholeNodeStep: step)
        launch(call)
        return call
    }

    /// Sends a call on its way.
    /// - Parameter isDirect: it involves one shard only, and need not stay behind calls that involve more.
    mutating func launch(_ call: MultiCall, isDirect: Bool = false) {
        launchRun()
        statistics.counters.multiShardCalls += 1
        if call.isWrite { node.multiWrites.begin(on: id) }
        // Here it takes its place at once: before the connection's next request is looked at.
        if isDirect { return call.parts[0].core == id ? announce(call) : tell(call, .lock) }
        guard coreCount > 1, isOrdered(call) else {
            if call.isWrite { requestFence() }
            return tell(call, .lock)
        }
        // The fence gives it the same place among other cores' calls on every shard.
        office.needsFence = true
        for part in call.parts { outbox.postInOrder(.ordering(.lock, call), to: part.core) }
    }

    /// Not what belongs to a transaction: that holds the keys already.
    private func isOrdered(_ call: MultiCall) -> Bool {
        tuning.ordersMultiShardCalls && !call.flags.contains(.holdsKeys)
            || call.transaction?.runsScripts == true
    }

    /// A message about a multi-shard call.
    mutating func advance(_ call: MultiCall, _ step: OrderingStep) {
        switch step {
        case .lock: announce(call)
        case .arrived: arrived(call)
        case .gather: gatherAgain(call)
        case .store: store(call)
        case .stored: stored(call)
        case .apply: apply(call)
        case .done: done(call)
        case .release: release(call)
        case .ready, .visit:
            if step == .ready { noteReady(call) } else { visit(call) }
            if call.part(of: id).isLast { release(call) }
        }
    }

    // MARK: Shard

    /// Whether a call may go on without this core's mail. Invalidations, keyspace events and a region's stamps have to leave ahead of it,
    /// and read copies are revoked only when the mail is prepared.
    private var isUnobserved: Bool {
        shard.eventClasses.rawValue == 0 && shard.observation.copied.count == 0 && mayLendShard
    }

    private mutating func announce(_ call: MultiCall) {
        guard isOrdered(call) else { return arrive(call) }
        let part = call.part(of: id)
        var list = ordering.borrowKeys()
        let hasKeys = listLockKeys(of: part, call, in: &list)
        if call.endsOnArrival, !ordering.locks.areLocked(hasKeys ? list : nil) {
            ordering.giveBack(&list)
            arrive(call)
            return serveWaiters()
        }
        let (place, holds) = ordering.locks.announce(call, keys: hasKeys ? list : nil)
        ordering.giveBack(&list)
        (part.place, part.isQueued) = (place, !holds)
        guard holds else { return }
        arrive(call)
        if call.endsOnArrival || part.isLast { release(call) }
    }

    /// Lists the call's keys on this shard. Returns false when it takes the whole shard.
    private func listLockKeys(of part: MultiPart, _ call: MultiCall, in list: inout [Locks.Key]) -> Bool {
        if let transaction = call.transaction, let batch = part.commands {
            return listLockKeys(of: batch, transaction, in: &list)
        }
        guard let indices = part.keyIndices else { return false }
        call.pair?.run.forEachKey(on: part === call.parts[0] ? 0 : 1) {
            list.append(.init(hash: $0.rawValue))
        }
        let request = call.request
        for index in indices { list.append(.init(hash: shard.hash(request.arguments[index]).rawValue)) }
        return true
    }

    /// The call holds its keys here: what it has to read is read now, and what depends on no other shard is done.
    private mutating func arrive(_ call: MultiCall) {
        let part = call.part(of: id)
        readClock(for: part, of: call)
        guard call.pair == nil else {
            // The other side may start at once. So this core's earlier writes must be in the journal, and its invalidations on their way.
            publishEffects()
            guard !isUnobserved, let other = call.parts.first(where: { $0.core != id }) else {
                return noteReady(call)
            }
            return outbox.post(.ordering(.ready, call), to: other.core)
        }
        attributeWrites(to: call.asker, on: call.origin)
        defer { endAttribution() }
        chooseExpiryView(for: call.flags)
        let began = Cycles.now()
        joinBlock(of: call, part)
        beginCollecting(for: part)
        if let transaction = call.transaction {
            part.hasChanged = hasChanged(transaction.watched) || isRedirected(transaction)
            if call.isIndependent { executeCommands(part, at: now) }
        } else if case .multiKey = call.route {
            if call.isTimed { gather(part, of: call) }
        } else if call.strategy == .reversible {
            storePairs(part, of: call)
        } else if !part.isLate, !call.isWrite || call.isIndependent {
            executePart(part, of: call)
        }
        part.cycles &+= Cycles.now() &- began
        endCollecting(for: call)
        outbox.post(.ordering(.arrived, call), to: call.origin)
    }

    /// One side of a `PairRun` holds its keys. The run starts on the core that learns of the last.
    private mutating func noteReady(_ call: MultiCall) {
        if call.readyParts.add(1, ordering: .acquiringAndReleasing).newValue == call.parts.count {
            settleTime(of: call)
            visit(call)
        }
    }

    /// Runs what a `PairRun` can do here, and sends it on. The caller releases the keys if the part `isLast`.
    private mutating func visit(_ call: MultiCall) {
        guard let pair = call.pair else { preconditionFailure("only a run travels between its shards") }
        let side = call.parts[0].core == id ? 0 : 1
        let (part, terms) = (
            call.parts[side], PairRun.Terms(side: side, mayLeave: isUnobserved, cyclesMax: tuning.milliCycles)
        )
        var next = PairRun.Next.serveWaiters
        while next == .serveWaiters {
            recordExpired(of: part)
            chooseExpiryView(for: call.flags)
            next = pair.run.visit(
                terms, on: &shard, effects: &effects, spare: &journaling.spare, clock: Cycles.now)
            let moved = pair.run.takeMovedBytes()
            noteMove(of: moved.stored)
            if moved.removed > 0, tuning.maxMemory > 0 { memory.publish(shard) }
            if moved.removed > 0 { node.memory.endMove(of: moved.removed) }
            if next == .serveWaiters { serveDeferredWaiters(after: call) }
        }
        // This core's notifications must reach a third core before the reply does.
        if coreCount > 2, !isUnobserved { requestFence() }
        part.isLast = next != .travel
        guard next == .finish else {
            return outbox.post(.ordering(.visit, call), to: call.parts[1 - side].core)
        }
        tell(call, .release)
        outbox.post(.ordering(.done, call), to: call.origin)
    }

    /// The call has its time, or needs to know more of its keys, which it still holds.
    private mutating func gatherAgain(_ call: MultiCall) {
        attributeWrites(to: call.asker, on: call.origin)
        defer { endAttribution() }
        chooseExpiryView(for: call.flags)
        let part = call.part(of: id)
        let began = Cycles.now()
        beginCollecting(for: part)
        if call.readsOnArrival { executePart(part, of: call) } else { gather(part, of: call) }
        part.cycles &+= Cycles.now() &- began
        endCollecting(for: call)
        outbox.post(.ordering(.arrived, call), to: call.origin)
    }

    /// Everybody has arrived, and others write too: stores, and keeps the keys until all have found room.
    private mutating func store(_ call: MultiCall) {
        attributeWrites(to: call.asker, on: call.origin)
        defer { endAttribution() }
        chooseExpiryView(for: call.flags)
        let part = call.part(of: id)
        let before = shard.usedBytes
        beginCollecting(for: part)
        storeWrites(part, of: call)
        endCollecting(for: call)
        if call.command.isRename {
            part.bytesMoved = max(0, shard.usedBytes - before)
            noteMove(of: part.bytesMoved)
        }
        outbox.post(.ordering(.stored, call), to: call.origin)
    }

    /// Everybody has arrived: the call's writes are done here and its keys are free.
    private mutating func apply(_ call: MultiCall) {
        attributeWrites(to: call.asker, on: call.origin)
        defer { endAttribution() }
        chooseExpiryView(for: call.flags)
        let part = call.part(of: id)
        let began = Cycles.now()
        beginCollecting(for: part)
        if let transaction = call.transaction {
            executeCommands(part, at: transaction.time)
        } else if case .multiKey = call.route {
            settleWrites(part, of: call)
        } else if call.strategy == .reversible {
            settlePairs(part, of: call)
        } else if call.isWrite {
            executePart(part, of: call)
        }
        part.cycles &+= Cycles.now() &- began
        endCollecting(for: call)
        outbox.post(.ordering(.done, call), to: call.origin)
        if call.wholeNodeStep?.keepsShards != true, !call.hasBlock { release(call) }
    }

    /// The call's keys are free here.
    private mutating func release(_ call: MultiCall) {
        chooseExpiryView(for: call.flags)
        var (first, ended) = (Optional(call), [MultiCall]())
        while let call = first.take() ?? ended.popLast() {
            ordering.resumeExpiry(after: call.part(of: id))
            if call.strategy == .reversible { settlePairs(call.part(of: id), of: call) }
            guard let place = call.part(of: id).place.take() else { continue }
            if call.pair != nil { recordExpired(of: call.part(of: id)) }
            // Where a step has kept everybody away, all may have changed.
            if call.isWrite || call.wholeNodeStep?.keepsShards == true {
                ordering.releases.note(ordering.locks.keys(of: place), at: node.multiWrites.tick(on: id))
            }
            if ordering.locks.keys(of: place) == nil {
                // Both have waited, and the next call may take the whole shard again.
                if effects.isOn { expireBetweenCalls() }
                evictBetweenCalls()
            }
            if !blocking.queued.isEmpty { serveDeferredWaiters(after: call) }
            serve(ordering.locks.finish(place), ended: &ended)
        }
    }

    /// - Parameter ended: gets the calls that are to be released.
    private mutating func serve(_ grants: [Locks.Grant], ended: inout [MultiCall]) {
        for grant in grants {
            switch grant {
            case .call(let next):
                next.part(of: id).isQueued = false
                arrive(next)
                if next.endsOnArrival || next.part(of: id).isLast { ended.append(next) }
            case .request(let batch): serveWaiting(batch)
            }
        }
    }

    /// A call that holds the whole shard keeps only these keys. Earlier scripts of its step may have written any other.
    mutating func narrow(_ call: MultiCall, to keys: [Locks.Key]) {
        guard let place = call.part(of: id).place else { return }
        var ended: [MultiCall] = []
        ordering.releases.note(nil, at: node.multiWrites.tick(on: id))
        serve(ordering.locks.narrow(place, to: keys), ended: &ended)
        for call in ended { release(call) }
        serveDeferredWaiters()
    }

    // MARK: Origin again

    private mutating func arrived(_ call: MultiCall) {
        call.partsAwaited -= 1
        guard call.partsAwaited == 0 else { return }
        for part in call.parts {
            if part.hasFailed { call.phase = .undoing }
            call.audience.formUnion(part.audience)
        }
        call.wholeNodeStep?.whileHeld(&self)
        let mustRead = !call.isTimed && (call.plan != nil || call.parts.contains(where: \.isLate))
        if !call.isIndependent || call.transaction == nil { settleTime(of: call) }
        if mustRead {
            call.partsAwaited = call.parts.count
            return tell(call, .gather)
        }
        if call.strategy == .reversible, call.phase == .undoing {
            call.partsAwaited = call.parts.count
            return tell(call, .apply)
        }
        if call.isIndependent || call.parts.contains(where: { $0.commands != nil && $0.hasChanged }) {
            finish(call)
            return call.endsOnArrival ? () : tell(call, .release)
        }
        if call.isHeldByConnection { return beginExecuting(call) }
        call.partsAwaited = call.parts.count
        if call.transaction != nil { return tell(call, .apply) }
        if case .multiKey = call.route, !combine(call) { return tell(call, .gather) }
        let writers = call.parts.count { !$0.writes.isEmpty }
        if writers > 1 { call.phase = .storing }
        guard writers == 0, call.plan != nil else { return tell(call, writers > 1 ? .store : .apply) }
        finish(call)
        tell(call, .release)
    }

    private mutating func stored(_ call: MultiCall) {
        call.partsAwaited -= 1
        guard call.partsAwaited == 0 else { return }
        call.partsAwaited = call.parts.count
        if call.parts.contains(where: \.hasFailed) { call.phase = .undoing }
        tell(call, .apply)
    }

    mutating func tell(_ call: MultiCall, _ step: OrderingStep) {
        for part in call.parts where !part.isLast { outbox.post(.ordering(step, call), to: part.core) }
    }

    private mutating func done(_ call: MultiCall) {
        call.partsAwaited -= 1
        guard call.partsAwaited == 0 else { return }
        let moved = call.parts.reduce(0) { $0 + $1.bytesMoved }
        if moved > 0 { node.memory.endMove(of: moved) }
        finish(call)
        if call.hasBlock { tell(call, .release) }
    }

    mutating func finish(_ call: MultiCall) {
        publishBlock(of: call)
        if call.isWrite {
            node.multiWrites.end(on: id)
            noteWrite(of: call.asker)
        }
        replyToMultiCall(call)
    }
}
