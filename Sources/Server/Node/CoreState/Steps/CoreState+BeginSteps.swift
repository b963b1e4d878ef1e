import Buffers
import Commands
import Hooks
import Migration

/// Something done to shards at one point of the order of all writes.
package final class StepTask: Sendable {
    package typealias Body = CoreState.CoreTask<Void>

    /// On each core.
    let body: Body
    /// On the origin, after every body and before any shard is released: no core can append a write.
    let whileHeld: Body
    /// On the origin, when all have done it.
    let finish: Body

    package init(_ body: @escaping Body, whileHeld: @escaping Body = { _ in }, finish: @escaping Body) {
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
        let account = clients.replyAccount(index, base)
        let client = (
            clients.connections[index].socket, clients.awaitPlace(index, for: call),
            clients.connections[index].reply.version
        )
        let step =
            profile.route == .multiKey
            ? makeStep(planning: call, profile, for: client, account: account)
            : makeStep(dividing: call, profile, for: client, account: account)
        (step.time, step.needsMemory) = (call.time, mayOutgrowLimit(index, call))
        if call.flags.contains(.holdsKeys) { step.parent = clients.connections[index].heldLocks?.step }
        if account == nil, step.parent == nil { ordering.keepRecent(step) }
        if hasShards(index, for: call, profile) {
            let mayMoveData = profile.route == .multiKey && step.isWrite && step.parts.count > 1
            guard mayMoveData, movesTooMuchForLoans(call) else {
                let first = own.shard.events.count
                runOnLoans(step)
                if own.shard.events.count > first + 1 { own.shard.events.sort(from: first, asIn: call) }
                return
            }
            // The transaction's later commands must not overtake this one.
            exclusive.activeClientHasShards = false
        }
        withKeys(of: call) { $0.clients.noteStep(of: index, on: $1, ticket: client.1, $0.base) }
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
            parts: parts, isWrite: profile.flags.contains(.write), origin: base.id, at: call.now,
            answering: client
        )
    }

    /// Adds a command to the open `RelayBatch`, or returns false.
    mutating func joinRelay(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) -> Bool {
        guard profile.route == .multiKey, base.sharesSteps, !call.flags.contains(.holdsKeys) else {
            return false
        }
        var (result, groups): (Int?, [Int]) = (nil, [])
        if mayOutgrowLimit(index, call) {
            let grown = call.command.grownKeyIndices(in: call.arguments)
            result = grown.first
            groups = own.memory.groups.limitedGroups(of: grown, in: call.arguments, on: own.shard)
        }
        // The results of a batch are judged alike.
        if result != nil, ordering.relay.groups ?? groups != groups { launchRelay() }
        let (version, width) = (clients.connections[index].reply.version, base.stripeWidth)
        while !ordering.relay.append(
            call, version: version, on: own.shard, coreCount: base.coreCount, stripeWidth: width)
        {
            guard !ordering.relay.isEmpty else { return false }
            launchRelay()
        }
        if !ordering.relay.isEmpty { base.statistics.counters.multiShardCalls += 1 }
        if let result {
            ordering.relay.judgeLast(
                on: base.owner(of: call.arguments[result]), in: call.databaseOfResult, groups: groups)
        }
        if let account = clients.replyAccount(index, base) { ordering.relay.chargeLast(to: account) }
        let ticket = clients.awaitPlace(index, for: call)
        ordering.relay.noteAsker(clients.connections[index].socket, ticket: ticket)
        withKeys(of: call) { $0.clients.noteStep(of: index, on: $1, ticket: ticket, $0.base) }
        if profile.flags.contains(.write) { base.node.multiWrites.begin(on: base.id) }
        return true
    }

    /// At the end of the turn, and before a step that may depend on it.
    @inline(never)
    mutating func launchRelay() {
        guard let relay = ordering.relay.take() else { return }
        let parts = relay.cores.map { Part(core: $0, keyIndices: []) }
        send(
            Step(
                .relay(relay), flags: ordering.relay.isReplayed ? .replays : [], parts: parts,
                isWrite: relay.batch.isWrite, origin: base.id, at: base.now))
    }

    var allShards: [Part] { (0..<base.coreCount).map { Part(core: CoreID($0)) } }

    /// Runs a `StepTask` on all shards: no write lies between what two of them see.
    /// - Parameters:
    ///   - keepsShards: everybody else waits until the step that is returned is let go. Nil is returned where nobody waits.
    ///   - mayStartJournal: the body may give the journal its first consumer. All cores hear of that before the step begins, since a
    ///     write across cores that is ordered behind it has to leave its origin with a `WaveBlock`.
    @discardableResult
    package mutating func beginStepOnAllShards(
        keepsShards: Bool = false, mayStartJournal: Bool = false, _ body: @escaping StepTask.Body,
        whileHeld: @escaping StepTask.Body = { _ in },
        finish: @escaping StepTask.Body
    ) -> Step? {
        // Not in the middle of a transaction.
        if base.coreCount == 1, own.locks.isIdle {
            performTask(body)
            whileHeld(&self)
            finish(&self)
            return nil
        }
        let starts = mayStartJournal && base.coreCount > 1 ? 1 : 0
        let task = StepTask(
            { state in
                body(&state)
                state.own.journaling.startsExpected -= starts
            }, whileHeld: whileHeld, finish: finish)
        let step = Step(
            .task(task, keepsKeys: keepsShards), parts: allShards, isWrite: false, origin: base.id,
            at: base.now)
        // Later tasks stay behind one that is being announced.
        guard starts > 0 || own.journaling.tasksAnnounced > 0 else {
            launch(step)
            return step
        }
        own.journaling.tasksAnnounced += 1
        collect({ $0.own.journaling.startsExpected += starts }) { state, _ in
            state.own.journaling.tasksAnnounced -= 1
            state.launch(step)
        }
        return step
    }

    /// Sends a step on its way, behind all that this core has begun.
    package mutating func launch(_ step: Step, isDirect: Bool = false) {
        launchRelay()
        send(step, isDirect: isDirect)
    }

    /// Sends a step on its way, ahead of the relay that is still open.
    /// - Parameter isDirect: it involves one shard only, and need not stay behind steps that involve more.
    mutating func send(_ step: Step, isDirect: Bool = false) {
        base.statistics.counters.multiShardCalls += 1
        if step.isWrite { base.node.multiWrites.begin(on: base.id) }
        // Here it takes its place at once: before the connection's next request is looked at.
        if isDirect {
            return step.parts[0].core == base.id
                ? receive(.run(.first), of: step) : base.tell(step, .run(.first))
        }
        guard base.coreCount > 1, base.takesLocks(step) else {
            if step.isWrite { base.requestFence() }
            return base.tell(step, .run(.first))
        }
        // The fence gives it the same place among other cores' steps on every shard.
        base.office.needsFence = true
        if base.hasFenceTime(step) { base.office.hasTimedWave = true }
        for part in step.parts { base.outbox.postInOrder(.step(.run(.first), step), to: part.core) }
    }

    /// A step that keeps some keys locked after its task, until it is let go.
    package func makeStep(_ task: StepTask, locking keys: KeySelection) -> Step {
        let parts = keys.byCore.indices.filter { !keys.byCore[$0].isEmpty }.map {
            Part(core: CoreID($0), keyIndices: keys.byCore[$0])
        }
        return Step(
            .task(task, keepsKeys: true), of: keys.request, parts: parts, isWrite: false, origin: base.id,
            at: base.now)
    }
}
