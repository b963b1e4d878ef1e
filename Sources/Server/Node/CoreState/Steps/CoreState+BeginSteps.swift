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
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _: Pipeline.Permit
    ) {
        let step = makeStep(index, call, profile)
        if step.parent == nil, clients.replyAccount(index, base) == nil { ordering.keepRecent(step) }
        launch(step)
    }

    /// Takes the place of its reply.
    mutating func makeStep(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) -> Step {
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
        return step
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
    /// - Parameter isDirect: it involves one shard only, and takes its place there like a hop, or at once.
    package mutating func launch(_ step: Step, isDirect: Bool = false) {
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
