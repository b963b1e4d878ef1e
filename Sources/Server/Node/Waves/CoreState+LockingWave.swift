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

    // MARK: On the cores that own its keys

    mutating func run(_ round: Round, _ part: Part, _ wave: LockingWave, of step: Step) -> Outcome {
        guard let batch = part.commands else { preconditionFailure("a part of a wave has its batch") }
        if round == .first, let transaction = wave.transaction, isAborted(transaction) { return .aborted }
        guard round == (step.isDoneInFirstRound ? .first : .apply) else { return .done }
        let stopped = clock.stop(at: wave.isReplayed ? now : step.now(of: part))
        (batch.body.lateMillisOfShares, batch.body.loans.areAllowed) = (
            step.isDoneInFirstRound ? 0 : step.time.lateMillis, true
        )
        let isRecorded = effects.isOn
        if wave.isVerbatim { effects.isOn = false }
        serveUnderLocks(&batch.body, of: step.origin)
        effects.isOn = isRecorded
        clock.resume(stopped)
        if wave.isVerbatim, isRecorded { part.changedBy = batch.body.commandsThatChanged }
        return .done
    }

    private mutating func serveUnderLocks(_ body: inout HopBatch.Body, of origin: CoreID) {
        for index in body.requests.indices { body.requests[index].flags.insert(.holdsKeys) }
        serveAll(&body, of: origin, mayWait: false)
    }

    // MARK: On the origin, when all parts are done

    /// Appends the MSETs and DELs of a wave that `isVerbatim` to the journal. They are separate commands, not a transaction.
    mutating func record(_ wave: LockingWave, of step: Step) {
        guard wave.isVerbatim, let number = wave.number else { return }
        var copies = HopBatch.Body()
        swap(&copies, &ordering.waves[number].copies)
        var hasChanged = [Bool](repeating: false, count: copies.requests.count)
        for part in step.parts { for command in part.changedBy { hasChanged[command] = true } }
        for command in hasChanged.indices where hasChanged[command] {
            journaling.spare.repeatCall(copies.call(of: copies.requests[command], at: step.now, tuning))
        }
        swap(&copies, &ordering.waves[number].copies)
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
