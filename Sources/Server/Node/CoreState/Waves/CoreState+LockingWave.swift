import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Synchronization
import Wire

// The step of a `LockingWave`: on its origin, and on the cores that own its keys.
extension CoreState {
    /// Adds a request to the open locking wave, or to a new one. Call it before the request gets its reply ticket and enters the locking
    /// lanes.
    /// - Parameter keys: nil if the request needs every key.
    mutating func joinLockingWave(_ index: ConnectionIndex, _ member: LockingWave.Member, keys: [LockKey]?) {
        // A blocked client must get a pushed element before the next request can take it, and is served only between steps. So while clients
        // are blocked, requests with a common key travel in separate waves.
        let hasWaiters = !member.isReplayed && base.node.waiterCount.value.load(ordering: .relaxed) > 0
        if ordering.locking.isFull || ordering.locking.needsStalledCore != member.needsStalledCore
            || hasWaiters && ordering.lockingKeys.overlaps(keys)
        {
            launchLockingWave()
        }
        if hasWaiters { ordering.lockingKeys.insert(keys) }
        ordering.locking.add(member, of: clients.connections[index].socket)
        clients.noteStep(of: index, on: keys)
    }

    /// A core counts as stalled when one of its turns has taken so long.
    private static var stallMillis: UInt64 { 20 }

    /// Whether any other core is stalled. The cores are checked at most once in a millisecond.
    @inline(__always)
    mutating func hasStalledCores() -> Bool {
        if ordering.stalled.at != base.clock.present { findStalledCores() }
        return !ordering.stalled.cores.isEmpty
    }

    @inline(never)
    private mutating func findStalledCores() {
        ordering.stalled.at = base.clock.present
        ordering.stalled.cores.removeAll(keepingCapacity: true)
        for core in 0..<base.coreCount {
            let began = Instant(nanoseconds: base.node.cores[core].turnBeganAt.load(ordering: .relaxed))
            if began.advanced(byMillis: Self.stallMillis) < base.instant {
                ordering.stalled.cores.append(CoreID(core))
            }
        }
    }

    /// Whether a key of a command belongs to one of the cores that `hasStalledCores` has found.
    @inline(never)
    func needsStalledCore(_ command: CommandID, _ arguments: Arguments) -> Bool {
        for index in command.keyIndices(in: arguments)
        where ordering.stalled.cores.contains(base.owner(of: arguments[index])) {
            return true
        }
        return false
    }

    /// Sends the open locking wave on its way, if there is one.
    mutating func launchLockingWave(isDirect: Bool = false) {
        guard !ordering.locking.isEmpty else { return }
        var wave = exchange(&ordering.locking, with: LockingWave())
        wave.number = ordering.waves.close(isLocking: true)
        wave.awaitsAllLocks =
            wave.transaction != nil || !wave.isReplayed && !base.node.scripting.running.isEmpty
        ordering.lockingKeys.removeAll()
        let step = Step(
            .wave(wave), flags: wave.isReplayed ? .replays : [], parts: base.outbox.takeLockingParts(),
            isWrite: wave.isWrite, origin: base.id, at: base.now)
        ordering.keepRecent(step)
        send(step, isDirect: isDirect)
    }

    /// Makes a wave of one command that divides by key or by shard.
    package mutating func makeStep(
        dividing call: borrowing Call, _ profile: CommandProfile, for client: Step.Client,
        account: OutputAccount?
    ) -> Step {
        launchLockingWave()
        let (isWrite, byteCount) = (profile.flags.contains(.write), call.arguments.bytes.byteCount)
        let number = ordering.waves.open(isLocking: true)
        if byteCount > ShardOwner.waveBytesMax {
            ordering.waves[number].copies.outside = RequestBytes(ByteBuffer(call.arguments.bytes))
        }
        divide(call, profile, for: client, account: account, way: .alone)
        let parts = base.outbox.takeLockingParts()
        var wave = LockingWave(
            only: StepCommand(call, profile), isWrite: isWrite, isReplayed: call.flags.contains(.replays),
            partCount: parts.count)
        wave.number = ordering.waves.close(isLocking: true)
        // While a long script runs, a DEL that waits behind it on one shard is refused on all.
        wave.awaitsAllLocks =
            isWrite && !wave.storesForNow
            && (profile.isForEveryShard
                || call.flags.isDisjoint(with: [.holdsKeys, .replays])
                    && !base.node.scripting.running.isEmpty)
        return Step(
            .wave(wave), flags: call.flags, parts: parts, isWrite: isWrite, origin: base.id, at: call.now,
            answering: client)
    }

    // MARK: On the cores that own its keys

    mutating func run(_ phase: Phase, _ part: Part, _ wave: LockingWave, of step: Step) -> Outcome {
        guard let batch = part.commands else { preconditionFailure("a part of a wave has its batch") }
        if phase == .first, let transaction = wave.transaction, isAborted(transaction) { return .aborted }
        if wave.storesForNow { return run(phase, part, ofMSET: batch.body, step) }
        guard phase == (step.isDoneInFirstPhase ? .first : .apply) else { return .done }
        let stopped =
            step.flags.contains(.holdsKeys)
            ? base.clock.stop(at: step.time)
            : base.clock.stop(at: wave.isReplayed ? base.now : step.now(of: part))
        batch.body.lateMillisOfShares = step.isDoneInFirstPhase ? 0 : step.time.lateMillis
        // A wave of one command may run on a borrowed shard.
        batch.body.mayPin = wave.command == nil
        let isLeftToOrigin = wave.isVerbatim && own.effects.isOn && !part.audience.isEmpty
        let (changes, author) = (own.shard.changes, own.shard.observation.author)
        if isLeftToOrigin { own.effects.isOn = false }
        serveUnderLocks(&batch.body, of: step.origin)
        if isLeftToOrigin { own.effects.isOn = true }
        base.clock.resume(stopped)
        own.shard.observation.author = author
        guard let command = wave.command?.id else {
            if isLeftToOrigin { part.changedBy = batch.body.commandsThatChanged }
            return .done
        }
        // The keys that TRIMSLOTS removes are journaled one by one.
        if isLeftToOrigin, own.shard.changes != changes, command != .trimslots { part.changedBy = [0] }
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

    /// Writes the commands of a wave that `isVerbatim` into `journaling.spare`, as far as they have changed a shard.
    mutating func repeatCommands(of wave: LockingWave, _ step: Step) {
        guard wave.isVerbatim, let number = wave.number else { return }
        var copies = exchange(&ordering.waves[number].copies, with: RequestBlock())
        for part in step.parts { for command in part.changedBy { copies[command].writes = true } }
        for command in copies.indices where copies[command].writes {
            let (copy, time) = (copies[command], RequestTime(now: step.now))
            own.journaling.spare.repeatCall(copy.call(copies.arguments(of: copy), at: time, base.tuning))
        }
        swap(&copies, &ordering.waves[number].copies)
    }

    /// Appends such MSETs and DELs to the journal. They are separate commands, not a transaction.
    mutating func record(_ wave: LockingWave, of step: Step) {
        repeatCommands(of: wave, step)
        guard own.journaling.spare.count > 0 else { return }
        base.node.journal.append(
            own.journaling.spare.writer.buffer.bytes, for: step.audience,
            databases: own.journaling.spare.databases)
        base.noteLastWrite()
        own.journaling.spare.removeAll()
    }

    mutating func answer(_ wave: LockingWave, of step: Step) {
        let error = step.busyError
        if error != nil, let transaction = wave.transaction { own.endWatches(transaction.watched, &base) }
        for part in step.parts {
            guard let batch = part.commands.take() else { continue }
            if let error {
                refuseAll(&batch.body, with: error)
            } else if wave.storesForNow {
                answerShare(ofMSET: &batch.body, step)
            } else if step.stage.outcome != .done {
                refuseAll(&batch.body) { state, request, reply in
                    wave.transaction?.writeAbort(to: &reply)
                    guard request.asker.isWholeCall else { return }
                    state.base.noteShared(StatIndex(.exec), cycles: 0, reply: reply.buffer.bytes)
                }
            }
            deliver(batch)
        }
    }
}

extension HopBatch.Body {
    /// The divided MSETs and DELs that have changed a key in this batch: those whose share has answered neither an error nor 0.
    fileprivate var commandsThatChanged: [Int] {
        var changed: [Int] = []
        changed.reserveCapacity(requests.count)
        for index in requests.indices {
            guard case .share(_, _, let command, _) = requests[index].asker,
                reply(index).byte(at: 0) != UInt8(ascii: "-"), reply(index).byte(at: 1) != UInt8(ascii: "0")
            else { continue }
            changed.append(Int(command))
        }
        return changed
    }
}
