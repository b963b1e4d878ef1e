import Commands
import Keyspace
import Reactor

/// Waking a core costs both cores more than a batch of short commands does, and the reply needs a second wake-up. So a core that
/// has mail for a sleeping one borrows it: it takes that core's state and runs the mail part of its turn. To the protocols between
/// cores this is a turn like any other; only the thread differs.
struct BorrowingState: ~Copyable {
    /// A turn wakes the remaining cores once it has spent this long in borrowed ones.
    static let microsPerTurnMax: Int64 = 200
    /// More mail than this is worth a wake-up: the two cores then work in parallel.
    static let requestsMax = HopBatch.requestsMax
    static let bytesMax = 64 << 10

    /// By core.
    let locks: [CoreLock<CoreState>]
    var numaNode = 0
    /// Spent in borrowed cores in this turn.
    var cycles: UInt64 = 0
    /// Cores that have work, and are woken at the end of this turn if they sleep then. Not before: until the wake-up is submitted,
    /// no other core would send one.
    var toWake: [CoreID] = []
    var call = BorrowedCall()

    /// When this core's thread wakes by itself.
    var wakesAt = Instant.past
    /// Multi-shard calls in this core's lock table that a borrower must not run.
    var longCalls = 0
}

extension CoreState {
    /// Whether other cores may borrow this one while it sleeps. Not while it has a job that needs its turns, or its thread (Lua).
    @inline(__always)
    private var mayBeBorrowed: Bool {
        coreCount > 1 && tuning.borrowsCores && borrowing.longCalls == 0 && !awaitsStart && !isStopping
            && !conditions.contains(.loading) && !snapshots.isWalking && !replay.isBusy && monitors.isEmpty
            && scripting.suspended == nil && slice.standstillMicros == 0
    }

    /// Before a sleep until `deadline`. Returns whether the core is to be offered meanwhile.
    @inline(__always)
    mutating func prepareOffer(until deadline: Instant) -> Bool {
        guard mayBeBorrowed, deadline != .past else { return false }
        borrowing.wakesAt = deadline
        return true
    }

    /// Whether this core may borrow `core` now, as far as can be told without trying.
    func mayBorrow(_ core: CoreID) -> Bool {
        tuning.borrowsCores && borrowing.cycles < tuning.borrowCycles
            && borrowing.locks[core.index].isOffered(to: borrowing.numaNode)
    }

    /// Posts the requests for other cores in the middle of a turn, if one of those can be borrowed: its replies then leave with this
    /// turn's sends.
    mutating func askSleepingCores() {
        guard outbox.isAsking(where: { mayBorrow($0) }) else { return }
        prepareMail()
        postMail()
        drainOlderMail()
    }

    /// Posts the mail so far, and handles it in the recipients that can be borrowed.
    mutating func postMail() {
        publishMail()
        for index in outbox.posted.indices {
            let recipient = outbox.posted[index]
            if recipient.isAsked, mayBorrow(recipient.core), serveMail(of: recipient.core) { continue }
            borrowing.toWake.append(recipient.core)
        }
    }

    /// Handles a core's mail if it can be borrowed and all of that is brief. Returns whether it did.
    private mutating func serveMail(of core: CoreID) -> Bool {
        let began = Cycles.now()
        followTime(to: began)
        let lock = borrowing.locks[core.index]
        let isServed = lock.borrow { $0.serveBriefMail(at: instant, now: now, leaving: &borrowing.toWake) }
        borrowing.cycles &+= Cycles.now() &- began
        return isServed == true
    }

    // MARK: On the borrowed core

    /// Returns false, and does nothing, unless all mail is brief.
    private mutating func serveBriefMail(at time: Instant, now: UnixMillis, leaving toWake: inout [CoreID])
        -> Bool
    {
        _ = office.collect()
        var mail = MailSurvey()
        guard office.allSatisfy({ mail.add($0, commands) }) else { return false }
        let mark = beginBorrowedTurn(at: time, now: now)
        slice.begin()
        drainCollectedMail()
        endBorrowedTurn(since: mark, leaving: &toWake)
        if mail.hasAnswers { toWake.append(id) }
        return true
    }

    /// Returns what `endBorrowedTurn` needs.
    mutating func beginBorrowedTurn(at time: Instant, now wallTime: UnixMillis) -> UInt64 {
        (instant, now, nowCycles) = (max(instant, time), max(now, wallTime), Cycles.now())
        if tuning.maxMemory > 0 { followMemory() }
        return writeMark
    }

    /// The end of a turn, as far as it needs no ring. Adds the cores that have work now, which may include this one.
    mutating func endBorrowedTurn(since mark: UInt64, leaving toWake: inout [CoreID]) {
        tendMemory(compacts: false)
        prepareMail()
        publishMail()
        for recipient in outbox.posted { toWake.append(recipient.core) }
        statistics.counters.turnsBorrowed &+= 1
        if writeMark != mark || hasWorkForOwnThread() { toWake.append(id) }
    }

    /// Changes when the journal gets a write, which its readers must be woken for.
    private var writeMark: UInt64 {
        effects.isOn ? shard.changes &+ UInt64(truncatingIfNeeded: node.journal.offset) : 0
    }

    private mutating func hasWorkForOwnThread() -> Bool {
        guard eviction.debtors.isEmpty, !journaling.mustWakeAOF, mayBeBorrowed else { return true }
        // Deadlines are rounded to milliseconds.
        let deadline = deadlineOfSleep()
        return deadline == .past || deadline.advanced(byMillis: 1) < borrowing.wakesAt
    }
}

/// Adds up a core's mail to tell whether a borrower may handle it.
private struct MailSurvey {
    /// Something is for the core's own clients, whom only its own thread can answer.
    var hasAnswers = false
    private var requests = 0
    private var bytes = 0

    /// Returns whether all mail so far is brief.
    mutating func add(_ message: Message, _ commands: borrowing CommandIndex) -> Bool {
        switch message {
        case .requests(let batch):
            guard add(batch.body, commands) else { return false }
        case .replies(let batch):
            hasAnswers = true
            bytes += batch.body.replies.buffer.count
        case .ordering(let step, let call):
            guard call.isBrief else { return false }
            if step.isAnswer { hasAnswers = true }
            requests += 1
            bytes += call.request.bytes.count
        default: return false
        }
        return requests <= BorrowingState.requestsMax && bytes <= BorrowingState.bytesMax
    }

    private mutating func add(_ body: borrowing HopBatch.Body, _ commands: borrowing CommandIndex) -> Bool {
        requests += body.requests.count
        bytes += body.bytes.count
        for index in body.requests.indices {
            let command = body.requests[index].command
            switch command {
            // Redis does not count these as fast, but their time depends on the size of the request alone.
            case .set, .setex, .psetex, .mset, .del, .mcstore: continue
            default:
                let profile = commands.profile(of: command)
                guard profile.flags.contains(.fast) else { return false }
            }
        }
        return true
    }
}

extension MultiCall {
    /// A borrower may run its steps: MSET, DEL and their like, and reads that are done again.
    var isBrief: Bool {
        if case .eachKey = route { request.bytes.count <= BorrowingState.bytesMax } else { false }
    }
}
