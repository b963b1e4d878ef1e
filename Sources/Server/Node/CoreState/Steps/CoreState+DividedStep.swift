import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Wire

// The step of `DividedWork`: on its origin, and on the cores that own its keys.
extension CoreState {
    /// Makes a step of a command that divides by key or by shard.
    package mutating func makeStep(
        dividing call: borrowing Call, _ profile: CommandProfile, for client: Step.Client,
        account: OutputAccount?
    ) -> Step {
        let (isWrite, byteCount) = (profile.flags.contains(.write), call.arguments.bytes.byteCount)
        let number = ordering.waves.open(isStep: true)
        if byteCount > ShardOwner.waveBytesMax {
            ordering.waves[number].copies.outside = RequestBytes(ByteBuffer(call.arguments.bytes))
        }
        divide(call, profile, for: client, account: account, nil)
        let parts = base.outbox.takeStepParts()
        var work = DividedWork(
            command: StepCommand(call, profile), number: ordering.waves.close(isStep: true),
            isVerbatim: isWrite && parts.count > 1)
        // While a long script runs, a DEL that waits behind it on one shard is refused on all.
        work.awaitsAllLocks =
            isWrite && !work.storesForNow
            && (profile.isForEveryShard
                || call.flags.isDisjoint(with: [.holdsKeys, .replays])
                    && !base.node.scripting.running.isEmpty)
        return Step(
            .divided(work), flags: call.flags, parts: parts, isWrite: isWrite, origin: base.id, at: call.now,
            answering: client)
    }

    // MARK: On the cores that own its keys

    mutating func run(_ phase: Phase, _ part: Part, _ work: DividedWork, of step: Step) -> Outcome {
        guard let batch = part.commands else { preconditionFailure("a part of a wave has its batch") }
        if phase == .first, let transaction = work.transaction, isAborted(transaction) { return .aborted }
        if work.storesForNow { return run(phase, part, ofMSET: batch.body, step) }
        guard phase == (step.isDoneInFirstPhase ? .first : .apply) else { return .done }
        let stopped =
            step.flags.contains(.holdsKeys)
            ? base.clock.stop(at: step.time)
            : base.clock.stop(at: step.flags.contains(.replays) ? base.now : step.now(of: part))
        batch.body.lateMillisOfShares = step.isDoneInFirstPhase ? 0 : step.time.lateMillis
        batch.body.mayPin = true
        let isLeftToOrigin = work.isVerbatim && own.effects.isOn && !part.audience.isEmpty
        let (changes, author) = (own.shard.changes, own.shard.observation.author)
        if isLeftToOrigin { own.effects.isOn = false }
        serveUnderLocks(&batch.body, of: step.origin)
        if isLeftToOrigin { own.effects.isOn = true }
        base.clock.resume(stopped)
        own.shard.observation.author = author
        let command = work.command?.id
        // The keys that TRIMSLOTS removes are journaled one by one.
        if isLeftToOrigin, own.shard.changes != changes, command != .trimslots { part.hasChanged = true }
        if isLeftToOrigin { stamp(batch.body, at: step.now(of: part)) }
        // One exchange, however many shards take part.
        if command == .swapdb, base.id != step.origin, own.shard.changes != changes {
            own.shard.joinChanges()
        }
        return .done
    }

    mutating func stamp(_ body: borrowing HopBatch.Body, at time: UnixMillis) {
        let share = body.call(of: body.requests[0], at: time, base.tuning)
        regions.writer?.stampPart(share, on: &own.shard, effects: &own.effects)
    }

    private mutating func serveUnderLocks(_ body: inout HopBatch.Body, of origin: CoreID) {
        for index in body.requests.indices { body.requests[index].flags.insert(.holdsKeys) }
        serveAll(&body, of: origin, mayWait: false)
    }

    // MARK: On the origin, when all parts are done

    /// Adds a command that `isVerbatim` to the step's block, if it has changed a shard.
    mutating func repeatCommand(of work: DividedWork, _ step: Step) {
        guard work.isVerbatim, let number = work.number, step.parts.contains(where: \.hasChanged) else {
            return
        }
        var copies = exchange(&ordering.waves[number].copies, with: RequestBlock())
        let (copy, time) = (copies[0], RequestTime(now: step.now))
        own.journaling.spare.repeatCall(copy.call(copies.arguments(of: copy), at: time, base.tuning))
        swap(&copies, &ordering.waves[number].copies)
        own.moveSpare(to: step, base)
    }

    mutating func answer(_ work: DividedWork, of step: Step) {
        let error = step.busyError
        if error != nil, let transaction = work.transaction { own.endWatches(transaction.watched, &base) }
        for part in step.parts {
            guard let batch = part.commands.take() else { continue }
            if let error {
                refuseAll(&batch.body, with: error)
            } else if work.storesForNow {
                answerShare(ofMSET: &batch.body, step)
            } else if step.stage.outcome != .done {
                refuseAll(&batch.body) { state, request, reply in
                    work.transaction?.writeAbort(to: &reply)
                    guard request.asker.isWholeCall else { return }
                    state.base.noteShared(StatIndex(.exec), cycles: 0, reply: reply.buffer.bytes)
                }
            }
            deliver(batch)
        }
    }
}
