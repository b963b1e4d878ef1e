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
    /// Begins a step for a command whose keys are in `ordering.split`. More of them may follow at once: all shards see them in their order.
    mutating func beginStep(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        let (account, command, version) = (
            replyAccount(index), StepCommand(call, profile), connections[index].reply.version
        )
        let (parts, ticket) = (splitParts(), awaitPlace(index, for: call))
        let work: Work =
            profile.route == .multiKey
            ? .planned(command, Planning(Plan(call, version: version, isAlone: parts.count == 1)))
            : .split(command, nil)
        let step = Step(
            work, of: RequestCopy(call.arguments), flags: call.flags, parts: parts,
            isWrite: profile.flags.contains(.write), origin: id, at: call.now,
            answering: (connections[index].socket, ticket, version))
        connections[index].flags.insert(.ordering)
        if call.flags.contains(.holdsKeys) { step.parent = connections[index].hold?.step }
        if account != nil {
            for part in parts { part.charge(to: account) }
        } else if step.parent == nil {
            ordering.keepRecent(step)
        }
        if hasShards(index, for: call, profile) { runOnLoans(step) } else { launch(step) }
        return .goOn
    }

    /// Adds a small DEL, UNLINK or MSET to the open `SplitBatch`, or returns false. Its replies are too short to need an account.
    mutating func joinSplitBatch(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Bool
    {
        guard case .eachKey = profile.route, profile.flags.contains(.write), mayBatch(call),
            call.arguments.bytes.byteCount <= OpenSplitBatch.requestBytesMax
        else { return false }
        let (client, isTracking) = (connections[index].socket, connections[index].flags.contains(.tracking))
        let source = SplitBatch.Source(
            call, author: isTracking ? client : nil, version: connections[index].reply.version)
        if ordering.writes.accepts(source) {
            statistics.counters.multiShardCalls += 1
        } else {
            launchBatch()
            // It has been admitted, so whoever waits for the node's writes must see it before the batch is launched.
            node.multiWrites.begin(on: id)
        }
        ordering.writes.append(
            call.arguments, from: source, client: client, ticket: awaitPlace(index, for: call))
        connections[index].flags.insert(.ordering)
        return true
    }

    /// Adds a command to the open `PairBatch`, or returns false.
    mutating func joinPairBatch(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Bool
    {
        guard profile.route == .multiKey, mayBatch(call), !cluster.isOn else { return false }
        if !ordering.writes.isEmpty { launchBatch() }
        let (version, width) = (connections[index].reply.version, cluster.stripeWidth)
        while !ordering.pairs.append(
            call, version: version, on: shard, coreCount: coreCount, stripeWidth: width)
        {
            guard !ordering.pairs.isEmpty else { return false }
            launchBatch()
        }
        if !ordering.pairs.isEmpty { statistics.counters.multiShardCalls += 1 }
        if let account = replyAccount(index) { ordering.pairs.chargeLast(to: account) }
        ordering.pairs.noteAsker(connections[index].socket, ticket: awaitPlace(index, for: call))
        connections[index].flags.insert(.ordering)
        if profile.flags.contains(.write) { node.multiWrites.begin(on: id) }
        return true
    }

    private func mayBatch(_ call: borrowing Call) -> Bool {
        coreCount > 1 && tuning.ordersMultiShardCalls && call.flags.isDisjoint(with: [.holdsKeys, .replays])
            && !conditions.contains(.region)
    }

    /// Launches the open batch, if there is one: before any other step, and at the end of the turn.
    @inline(never)
    mutating func launchBatch() {
        if let pairs = ordering.pairs.take() {
            let parts = pairs.cores.map { Part(core: $0, keyIndices: []) }
            return launch(
                Step(.pairs(pairs), parts: parts, isWrite: pairs.batch.isWrite, origin: id, at: now))
        }
        guard let (source, first, request, batch) = ordering.writes.take() else { return }
        let profile = commands.profile(of: source.command)
        let merged = Call(source.command, request.arguments, hash: .none, database: source.database, now: now)
        let step = Step(
            .split(StepCommand(merged, profile), batch), of: request, flags: source.flags,
            parts: parts(of: merged, profile), isWrite: true, origin: id, at: now,
            answering: (first.client, first.ticket, source.version))
        ordering.keepRecent(step)
        launch(step)
        node.multiWrites.end(on: id)
    }

    var allShards: [Part] { (0..<coreCount).map { Part(core: CoreID($0)) } }

    /// Runs a `StepTask` on all shards: no write lies between what two of them see.
    /// - Parameter keepsShards: everybody else waits until the step that is returned is let go. Nil is returned where nobody waits.
    @discardableResult
    mutating func beginStepOnAllShards(
        keepsShards: Bool = false, _ body: @escaping StepTask.Body,
        whileHeld: @escaping StepTask.Body = { _ in },
        finish: @escaping StepTask.Body
    ) -> Step? {
        // Not in the middle of a transaction.
        if coreCount == 1, ordering.locks.isIdle {
            performTask(body)
            whileHeld(&self)
            finish(&self)
            return nil
        }
        let work = Work.task(StepTask(body, whileHeld: whileHeld, finish: finish), keepsKeys: keepsShards)
        let step = Step(work, parts: allShards, isWrite: false, origin: id, at: now)
        launch(step)
        return step
    }

    /// Sends a step on its way.
    /// - Parameter isDirect: it involves one shard only, and need not stay behind steps that involve more.
    mutating func launch(_ step: Step, isDirect: Bool = false) {
        launchBatch()
        statistics.counters.multiShardCalls += 1
        if step.isWrite { node.multiWrites.begin(on: id) }
        // Here it takes its place at once: before the connection's next request is looked at.
        if isDirect {
            return step.parts[0].core == id ? receive(.run(.lock), of: step) : tell(step, .run(.lock))
        }
        guard coreCount > 1, takesLocks(step) else {
            if step.isWrite { requestFence() }
            return tell(step, .run(.lock))
        }
        // The fence gives it the same place among other cores' steps on every shard.
        office.needsFence = true
        for part in step.parts { outbox.postInOrder(.step(.run(.lock), step), to: part.core) }
    }

    /// Not a command of a transaction: that holds the keys already.
    func takesLocks(_ step: Step) -> Bool {
        tuning.ordersMultiShardCalls && !step.flags.contains(.holdsKeys)
            || step.work.hold?.runsScripts == true
    }
}
