import Buffers
import Commands
import Hooks
import Keyspace
import Service
import Synchronization
import Reactor
import Wire

// The step of a `LockingWave`: on its origin, and on the cores that own its keys.
extension CoreState {
    /// Adds a request to the open locking wave, or to a new one. Call it before the request gets its reply ticket and enters the locking
    /// lanes.
    /// - Parameter keys: nil if the request needs every key.
    mutating func joinLockingWave(_ index: ConnectionIndex, _ member: LockingWave.Member, keys: [LockKey]?) {
        // A blocked client must get a pushed element before the next request can take it, and is served only between steps. So while clients
        // are blocked, requests with a common key travel in separate waves.
        let hasWaiters = !member.isReplayed && node.waiterCount.value.load(ordering: .relaxed) > 0
        if ordering.locking.isFull || ordering.locking.needsStalledCore != member.needsStalledCore
            || hasWaiters && ordering.lockingKeys.overlaps(keys)
        {
            launchLockingWave()
        }
        if hasWaiters { ordering.lockingKeys.insert(keys) }
        ordering.locking.add(member, of: connections[index].socket)
        noteStep(of: index, on: keys)
    }

    /// A core counts as stalled when one of its turns has taken so long.
    private static var stallMillis: UInt64 { 20 }

    /// Whether any other core is stalled. The cores are checked at most once in a millisecond.
    @inline(__always)
    mutating func hasStalledCores() -> Bool {
        if ordering.stalled.at != clock.present { findStalledCores() }
        return !ordering.stalled.cores.isEmpty
    }

    @inline(never)
    private mutating func findStalledCores() {
        ordering.stalled.at = clock.present
        ordering.stalled.cores.removeAll(keepingCapacity: true)
        for core in 0..<coreCount {
            let began = Instant(nanoseconds: node.cores[core].turnBeganAt.load(ordering: .relaxed))
            if began.advanced(byMillis: Self.stallMillis) < instant {
                ordering.stalled.cores.append(CoreID(core))
            }
        }
    }

    /// Whether a key of a command belongs to one of the cores that `hasStalledCores` has found.
    @inline(never)
    func needsStalledCore(_ command: CommandID, _ arguments: Arguments) -> Bool {
        for index in command.keyIndices(in: arguments)
        where ordering.stalled.cores.contains(owner(of: arguments[index])) {
            return true
        }
        return false
    }

    /// Sends the open locking wave on its way, if there is one.
    mutating func launchLockingWave(isDirect: Bool = false) {
        guard !ordering.locking.isEmpty else { return }
        var wave = exchange(&ordering.locking, with: LockingWave())
        wave.number = ordering.waves.close(isLocking: true)
        wave.awaitsAllLocks = wave.transaction != nil || !wave.isReplayed && !node.scripting.running.isEmpty
        ordering.lockingKeys.removeAll()
        let step = Step(
            .wave(wave), flags: wave.isReplayed ? .replays : [], parts: outbox.takeLockingParts(),
            isWrite: wave.isWrite, origin: id, at: now)
        ordering.keepRecent(step)
        send(step, isDirect: isDirect)
    }

    /// Makes a wave of one command that divides by key or by shard.
    mutating func makeStep(
        dividing call: borrowing Call, _ profile: CommandProfile, for client: Step.Client,
        account: OutputAccount?
    ) -> Step {
        launchLockingWave()
        let (isWrite, byteCount) = (profile.flags.contains(.write), call.arguments.bytes.byteCount)
        let number = ordering.waves.open(isLocking: true)
        if byteCount > Self.waveBytesMax {
            ordering.waves[number].copies.outside = RequestBytes(ByteBuffer(call.arguments.bytes))
        }
        divide(call, profile, for: client, account: account, way: .alone)
        let parts = outbox.takeLockingParts()
        var wave = LockingWave(
            only: StepCommand(call, profile), isWrite: isWrite, isReplayed: call.flags.contains(.replays),
            partCount: parts.count)
        wave.number = ordering.waves.close(isLocking: true)
        // While a long script runs, a DEL that waits behind it on one shard is refused on all.
        wave.awaitsAllLocks =
            isWrite && !wave.storesForNow
            && (profile.isForEveryShard
                || call.flags.isDisjoint(with: [.holdsKeys, .replays]) && !node.scripting.running.isEmpty)
        return Step(
            .wave(wave), flags: call.flags, parts: parts, isWrite: isWrite, origin: id, at: call.now,
            answering: client)
    }

    // MARK: On the cores that own its keys

    mutating func run(_ round: Round, _ part: Part, _ wave: LockingWave, of step: Step) -> Outcome {
        guard let batch = part.commands else { preconditionFailure("a part of a wave has its batch") }
        if round == .first, let transaction = wave.transaction, isAborted(transaction) { return .aborted }
        if wave.storesForNow { return run(round, part, ofMSET: batch.body, step) }
        guard round == (step.isDoneInFirstRound ? .first : .apply) else { return .done }
        let stopped =
            step.flags.contains(.holdsKeys)
            ? clock.stop(at: step.time) : clock.stop(at: wave.isReplayed ? now : step.now(of: part))
        batch.body.lateMillisOfShares = step.isDoneInFirstRound ? 0 : step.time.lateMillis
        // A wave of one command may run on a borrowed shard.
        batch.body.mayLend = wave.command == nil
        let isLeftToOrigin = wave.isVerbatim && effects.isOn && !part.audience.isEmpty
        let (changes, author) = (shard.changes, shard.observation.author)
        if isLeftToOrigin { effects.isOn = false }
        serveUnderLocks(&batch.body, of: step.origin)
        if isLeftToOrigin { effects.isOn = true }
        clock.resume(stopped)
        shard.observation.author = author
        guard let command = wave.command?.id else {
            if isLeftToOrigin { part.changedBy = batch.body.commandsThatChanged }
            return .done
        }
        // The keys that TRIMSLOTS removes are journaled one by one.
        if isLeftToOrigin, shard.changes != changes, command != .trimslots { part.changedBy = [0] }
        if isLeftToOrigin { stamp(batch.body, at: step.now(of: part)) }
        // One exchange, however many shards take part.
        if command == .swapdb, id != step.origin, shard.changes != changes { shard.joinChanges() }
        return .done
    }

    mutating func stamp(_ body: borrowing HopBatch.Body, at time: UnixMillis) {
        let share = body.call(of: body.requests[0], at: time, tuning)
        regions.writer?.stampPart(share, on: &shard, effects: &effects)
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
            journaling.spare.repeatCall(copy.call(copies.arguments(of: copy), at: time, tuning))
        }
        swap(&copies, &ordering.waves[number].copies)
    }

    /// Appends such MSETs and DELs to the journal. They are separate commands, not a transaction.
    mutating func record(_ wave: LockingWave, of step: Step) {
        repeatCommands(of: wave, step)
        guard journaling.spare.count > 0 else { return }
        node.journal.append(
            journaling.spare.writer.buffer.bytes, for: step.audience, databases: journaling.spare.databases)
        noteLastWrite()
        journaling.spare.removeAll()
    }

    mutating func answer(_ wave: LockingWave, of step: Step) {
        let error = step.busyError
        if error != nil, let transaction = wave.transaction { endWatches(transaction.watched) }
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
                    state.noteShared(StatIndex(.exec), cycles: 0, reply: reply.buffer.bytes)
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
