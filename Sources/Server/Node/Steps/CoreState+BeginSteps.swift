import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

/// Something done to shards at one point of the order of all writes.
final class StepTask: Sendable {
    typealias Body = CoreState.CoreTask<Void>

    /// On each core.
    let body: Body
    /// On the origin, after every body and before any shard is released: no core can append a write.
    let whileHeld: Body
    /// On the origin, when all have done it.
    let finish: Body

    init(_ body: @escaping Body, whileHeld: @escaping Body = { _ in }, finish: @escaping Body) {
        (self.body, self.whileHeld, self.finish) = (body, whileHeld, finish)
    }

    static func of(_ object: AnyObject) -> StepTask {
        guard let task = object as? StepTask else { preconditionFailure("a step's task is Node's") }
        return task
    }
}

// Making steps, on their origin.
extension CoreState {
    /// Begins a step for one command. More of them may follow at once: all shards see them in their order.
    mutating func beginStep(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile,
        _ verdict: Dependencies.Verdict
    ) {
        let account = replyAccount(index)
        let client = (
            connections[index].socket, awaitPlace(index, for: call), connections[index].reply.version
        )
        let step =
            profile.route == .multiKey
            ? makeStep(planning: call, profile, for: client, account: account)
            : makeStep(dividing: call, profile, for: client, account: account)
        (step.time, step.needsMemory) = (call.time, mayOutgrowLimit(index, call))
        if call.flags.contains(.holdsKeys) { step.parent = connections[index].hold?.step }
        if account == nil, step.parent == nil { ordering.keepRecent(step) }
        if hasShards(index, for: call, profile) { return runOnLoans(step) }
        withKeys(of: call) { $0.noteStep(of: index, on: $1, ticket: client.1) }
        let needsAllKeys = profile.isForEveryShard || call.command.readsUndeclaredKeys(call.arguments)
        if verdict == .now, !needsAllKeys { send(step) } else { launch(step) }
    }

    private mutating func makeStep(
        planning call: borrowing Call, _ profile: CommandProfile, for client: Step.Client,
        account: OutputAccount?
    ) -> Step {
        let parts = parts(of: call, profile)
        if account != nil { for part in parts { part.charge(to: account) } }
        let planning = Planning(Plan(call, version: client.version, isAlone: parts.count == 1))
        return Step(
            .planned(StepCommand(call, profile), planning), of: RequestCopy(call.arguments),
            flags: call.flags,
            parts: parts, isWrite: profile.flags.contains(.write), origin: id, at: call.now, answering: client
        )
    }

    /// Adds a command to the open `RelayBatch`, or returns false.
    mutating func joinRelay(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile,
        _ verdict: Dependencies.Verdict
    ) -> Bool {
        guard profile.route == .multiKey, sharesSteps, !call.flags.contains(.holdsKeys) else { return false }
        let result =
            mayOutgrowLimit(index, call) ? call.command.grownKeyIndices(in: call.arguments).first : nil
        let groups = result == nil ? [] : groupsWritten(by: call.command, call.arguments)
        if verdict != .now { launchLockingWave() }
        // The results of a batch are judged alike.
        if result != nil, ordering.relay.groups ?? groups != groups { launchRelay() }
        let (version, width) = (connections[index].reply.version, stripeWidth)
        while !ordering.relay.append(
            call, version: version, on: shard, coreCount: coreCount, stripeWidth: width)
        {
            guard !ordering.relay.isEmpty else { return false }
            launchRelay()
        }
        if !ordering.relay.isEmpty { statistics.counters.multiShardCalls += 1 }
        if let result {
            ordering.relay.judgeLast(
                on: owner(of: call.arguments[result]), in: call.databaseOfResult, groups: groups)
        }
        if let account = replyAccount(index) { ordering.relay.chargeLast(to: account) }
        let ticket = awaitPlace(index, for: call)
        ordering.relay.noteAsker(connections[index].socket, ticket: ticket)
        withKeys(of: call) { $0.noteStep(of: index, on: $1, ticket: ticket) }
        if profile.flags.contains(.write) { node.multiWrites.begin(on: id) }
        return true
    }

    /// Whether commands may wait for the end of the turn, to share a step. A region stamps each write in its own.
    var sharesSteps: Bool {
        coreCount > 1 && tuning.ordersMultiShardCalls && !isInCluster && !conditions.contains(.region)
    }

    mutating func launchRelay() {
        guard let relay = ordering.relay.take() else { return }
        let parts = relay.cores.map { Part(core: $0, keyIndices: []) }
        send(
            Step(
                .relay(relay), flags: ordering.relay.isReplayed ? .replays : [], parts: parts,
                isWrite: relay.batch.isWrite, origin: id, at: now))
    }

    /// At the end of the turn, and before a step that may depend on them.
    @inline(never)
    mutating func launchOpenSteps() {
        launchLockingWave()
        launchRelay()
    }

    var allShards: [Part] { (0..<coreCount).map { Part(core: CoreID($0)) } }

    /// Runs a `StepTask` on all shards: no write lies between what two of them see.
    /// - Parameters:
    ///   - keepsShards: everybody else waits until the step that is returned is let go. Nil is returned where nobody waits.
    ///   - mayStartJournal: the body may give the journal its first consumer. All cores hear of that before the step begins, since a
    ///     write across cores that is ordered behind it has to leave its origin in a `LockingWave`.
    @discardableResult
    mutating func beginStepOnAllShards(
        keepsShards: Bool = false, mayStartJournal: Bool = false, _ body: @escaping StepTask.Body,
        whileHeld: @escaping StepTask.Body = { _ in },
        finish: @escaping StepTask.Body
    ) -> Step? {
        // Not in the middle of a transaction.
        if coreCount == 1, locks.isIdle {
            performTask(body)
            whileHeld(&self)
            finish(&self)
            return nil
        }
        let starts = mayStartJournal && coreCount > 1 ? 1 : 0
        let task = StepTask(
            { state in
                body(&state)
                state.journaling.startsExpected -= starts
            }, whileHeld: whileHeld, finish: finish)
        let step = Step(
            .task(task, keepsKeys: keepsShards), parts: allShards, isWrite: false, origin: id, at: now)
        // Later tasks stay behind one that is being announced.
        guard starts > 0 || journaling.tasksAnnounced > 0 else {
            launch(step)
            return step
        }
        journaling.tasksAnnounced += 1
        collect({ $0.journaling.startsExpected += starts }) { state, _ in
            state.journaling.tasksAnnounced -= 1
            state.launch(step)
        }
        return step
    }

    /// Sends a step on its way, behind all that this core has begun.
    mutating func launch(_ step: Step, isDirect: Bool = false) {
        launchOpenSteps()
        send(step, isDirect: isDirect)
    }

    /// Sends a step on its way, ahead of the locking wave and the relay that are still open.
    /// - Parameter isDirect: it involves one shard only, and need not stay behind steps that involve more.
    mutating func send(_ step: Step, isDirect: Bool = false) {
        statistics.counters.multiShardCalls += 1
        if step.isWrite { node.multiWrites.begin(on: id) }
        // Here it takes its place at once: before the connection's next request is looked at.
        if isDirect {
            return step.parts[0].core == id ? receive(.run(.first), of: step) : tell(step, .run(.first))
        }
        guard coreCount > 1, takesLocks(step) else {
            if step.isWrite { requestFence() }
            return tell(step, .run(.first))
        }
        // The fence gives it the same place among other cores' steps on every shard.
        office.needsFence = true
        if hasFenceTime(step) { office.hasTimedWave = true }
        for part in step.parts { outbox.postInOrder(.step(.run(.first), step), to: part.core) }
    }

    /// Whether a step's parts take the time of the fence that brings them. FLUSHALL and SWAPDB look at no deadline.
    func hasFenceTime(_ step: Step) -> Bool {
        if step.isWrite, case .everyShard = step.work.command?.route { return false }
        return step.parts.count > 1 && !step.isTimed && takesLocks(step)
    }

    /// Not a command of a transaction: that holds the keys already.
    func takesLocks(_ step: Step) -> Bool {
        tuning.ordersMultiShardCalls && !step.flags.contains(.holdsKeys)
            || step.work.hold?.runsScripts == true
    }
}
