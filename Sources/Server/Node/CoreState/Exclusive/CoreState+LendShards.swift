import Commands
import Hooks
import Keyspace
import MemoryBudget
import PubSub
import Reactor
import Service
import Synchronization
import Wire

// Lending shards: see `LendingState`.
extension CoreState {
    // MARK: The runner

    /// Whether a script that holds their locks has to wait for the shards before a command. Asks for them if so.
    mutating func mustAwaitShards(_ held: ShardSet, for call: borrowing Call, _ profile: CommandProfile)
        -> Bool
    {
        guard lending.borrower == .idle, call.usesOnlyItsKeys(profile) else { return false }
        let keys = call.keyIndices
        guard keys.contains(where: { base.owner(of: call.arguments[$0]) != base.id }),
            !keys.contains(where: { lending.loans.declined.contains(base.owner(of: call.arguments[$0])) })
        else { return false }
        askForShards(held)
        return true
    }

    mutating func askForShards(_ held: ShardSet) {
        let runner = base.id
        lending.askedAt = base.instant
        for owner in lending.ask(for: held, on: base.id, coreCount: base.coreCount) {
            base.tell(owner) { $0.lending.owner = .asked(by: runner) }
        }
    }

    mutating func takeShards() {
        lending.loans.take()
        (lending.borrower, lending.messagesAtTake) = (.holding, base.statistics.counters.messagesSent)
        if lending.loans.count > 0 { base.statistics.counters.handOvers += 1 }
    }

    // MARK: An owner

    /// Whether nothing on this core suffers if the shard stays locked for `absenceMillis`.
    var canSpareShard: Bool {
        lending.absenceMillis > 0 && !own.locks.hasWaitingAtGate && clients.postponed.isEmpty
            && base.mayLendShard
            && base.conditions.isEmpty && !snapshots.isWalking && !base.active.contains(.migration)
            && !base.background.isBehind && !own.shard.isDue(at: base.now) && base.slice.standstillMicros == 0
            && !own.keyGroups.isScanning && !own.memory.hasGroupWork
            && !(base.tuning.maxMemory > 0 && own.pressure(base).isEvicting)
            && !base.node.isStopping.load(ordering: .relaxed)
    }

    /// Nil if the shard stays. Otherwise nothing but mail may be touched afterwards, until it is restored.
    private mutating func lendShard(to runner: CoreID) -> ShardLoan? {
        // Also revokes the read copies of the locked keys.
        prepareMail()
        lending.owner = .home
        if lending.ownLoan == nil, base.mayLendShard { lending.ownLoan = ShardLoan.make() }
        guard base.mayLendShard, let loan = lending.ownLoan else { return nil }
        // Every core gets this one's events before those that the runner sends for the same keys.
        if own.shard.eventClasses.rawValue != 0 { base.office.needsFence = true }
        let end = base.instant.advanced(byMillis: lending.absenceMillis)
        let until = canSpareShard ? min(deadlineOfSleep(), end) : .past
        base.office.wokeUp()
        loan.subscriptions = pubsub.subscriptions.isEmpty ? nil : LentSubscriptions(pubsub.subscriptions)
        loan.takesMessages = cluster.isOn && cluster.takesMessagesAtOnce
        loan.offer(&own.shard, isRecalled: until <= base.instant)
        lending.owner = until <= base.instant ? .waiting(looks: 0) : .asleep(until: until, runner: runner)
        return loan
    }

    /// Answers the core that waits for the shard. False if none does.
    fileprivate mutating func answerRunner() -> Bool {
        guard case .asked(let runner) = lending.owner else { return false }
        let (loan, owner) = (lendShard(to: runner), base.id)
        base.tell(runner) { $0.lending.receive(loan, from: owner) }
        return true
    }
}

extension Core where Ring: ~Copyable {
    /// Takes the place of a turn's sleep while another core wants this one's shard. False if the turn cannot go on yet; its events keep.
    @inline(never)
    mutating func waitForShard() -> Bool {
        if state.answerRunner() {
            postMail()
            if !state.lending.isAsleep { ring.turn(until: .past, into: &events) }
        }
        while case .asleep(let until, let runner) = state.lending.owner {
            ring.turn(until: state.deadlineOfSleep(), into: &events)
            guard events.count > 0 || !state.base.office.isEmpty || ring.now() >= until else {
                if state.lending.mayBlock { continue } else { return false }
            }
            state.base.office.wokeUp()
            state.lending.owner = .waiting(looks: 0)
            guard state.lending.ownLoan?.recall() == true else { break }
            // The end of its next turn sees the recall.
            state.base.tell(runner) { _ in }
            postMail()
            ring.submit()
        }
        return state.lending.restore(&state.own.shard)
    }
}

/// What `ShardLoan.subscriptions` holds.
final class LentSubscriptions {
    let all: Subscriptions

    init(_ all: Subscriptions) { self.all = all }
}
