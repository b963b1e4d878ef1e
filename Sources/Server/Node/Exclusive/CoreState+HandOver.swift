import Commands
import Hooks
import Keyspace
import Reactor
import Scripting
import Service
import Synchronization
import Wire

// Handing shards over: see `HandOverState`.
extension CoreState {
    // MARK: The runner

    /// Whether a script that holds their locks has to wait for the shards before a command. Asks for them if so.
    mutating func mustAwaitShards(_ held: ShardSet, for call: borrowing Call, _ profile: CommandProfile)
        -> Bool
    {
        guard handOver.borrower == .idle, call.usesOnlyItsKeys(profile) else { return false }
        let keys = call.keyIndices
        guard keys.contains(where: { owner(of: call.arguments[$0]) != id }),
            !keys.contains(where: { handOver.loans.declined.contains(owner(of: call.arguments[$0])) })
        else { return false }
        askForShards(held)
        return true
    }

    mutating func askForShards(_ held: ShardSet) {
        for owner in handOver.ask(for: held, on: id, coreCount: coreCount) {
            outbox.post(.handOver(to: id), to: owner)
        }
    }

    mutating func takeShards() {
        handOver.loans.take()
        (handOver.borrower, handOver.messagesAtTake) = (.holding, statistics.counters.messagesSent)
        if handOver.loans.count > 0 { statistics.counters.handOvers += 1 }
    }

    /// Runs a command of a script on another core's shard. False if that shard is not here.
    @inline(never)
    mutating func executeOnLoan(_ index: Int, _ call: borrowing Call, of core: CoreID) -> Bool {
        guard usesLoans(index), let loan = handOver.loans[core] else { return false }
        if shard.observation.isActive { loan.shard.observation.author = shard.observation.author }
        if effects.isOn || replication.isReplica {
            swap(&shard, &loan.shard)
            executeHere(index, call)
            putBack(loan)
        } else {
            answer(index, call) { Executor.execute(call, on: &loan.shard, reply: &$1) }
            noteUse(of: loan)
        }
        return true
    }

    /// Answers and counts a command that needs no journal record. `write` gets this core's shard.
    mutating func answer(
        _ index: Int, _ call: borrowing Call, write: (inout Shard, inout ReplyWriter) -> Void
    ) {
        let start = beginReply(slot: index)
        write(&shard, &connections[index].reply)
        connections[index].lastCommand = StatIndex(call)
        noteExecution(index, of: StatIndex(call), replySince: start, call)
        endReply(slot: index, since: start)
    }

    func usesLoans(_ index: Int) -> Bool {
        index == scripting.client ? handOver.isAllowed : index == exclusive.guest && exclusive.guestHasShards
    }

    private mutating func putBack(_ loan: ShardLoan) {
        swap(&shard, &loan.shard)
        noteUse(of: loan)
    }

    /// Whether a key that is watched here or on a borrowed shard has changed. That ends the watches.
    mutating func hasChangedOnLoans(_ watched: WatchList) -> Bool {
        var isChanged = hasChanged(watched)
        for watch in watched.watches {
            guard let loan = handOver.loans[watch.core] else { continue }
            swap(&shard, &loan.shard)
            chooseExpiryView(for: [])
            if watch.hasChanged(on: &shard, at: now) { isChanged = true }
            putBack(loan)
        }
        return isChanged
    }

    /// Follows every command on a borrowed shard. This core sends its notifications, so that they leave ahead of the reply.
    mutating func noteUse(of loan: ShardLoan) {
        if shard.observation.isActive { loan.shard.observation.author = nil }
        // A client that is blocked on a key gets it before the next script can.
        if loan.shard.awaited.hasWritten { exclusive.end() }
        guard loan.shard.eventClasses.rawValue != 0 else { return }
        // The fence puts them ahead of the owner's next events.
        if loan.moveEvents(to: &shard) { office.needsFence = true }
        guard loan.shard.observation.tracking.hasClients else { return }
        shard.observation.tracking.adoptBroadcasts(of: &loan.shard.observation.tracking)
        caching.dispatchInvalidations(of: &loan.shard, at: instant)
        performCachingActions()
    }

    /// Whether a command is a script's or a guest's, and the shards of all its keys are here.
    func hasShards(_ index: Int, for call: borrowing Call, _ profile: CommandProfile) -> Bool {
        guard handOver.isHolding, usesLoans(index) else { return false }
        if call.command.readsUndeclaredKeys(call.arguments) { return handOver.loans.count == coreCount - 1 }
        return call.usesOnlyItsKeys(profile)
            && call.keyIndices.allSatisfy {
                let owner = owner(of: call.arguments[$0])
                return owner == id || handOver.loans[owner] != nil
            }
    }

    /// Takes all steps of a multi-shard call at once, in place of its messages (`MultiCall`).
    @inline(never)
    mutating func executeOnLoans(_ call: MultiCall) {
        if call.isWrite { node.multiWrites.begin(on: id) }
        for part in call.parts { joinBlock(of: call, part) }
        call.audience = call.parts[0].audience
        if case .multiKey = call.route {
            repeat { forEachPart(of: call) { $0.gather($1, of: call) } } while !combine(call)
            call.phase = .storing
            forEachPart(of: call) { $0.storeWrites($1, of: call) }
            if call.parts.contains(where: \.hasFailed) { call.phase = .undoing }
            forEachPart(of: call) { $0.settleWrites($1, of: call) }
        } else if call.strategy == .reversible {
            forEachPart(of: call) { $0.storePairs($1, of: call) }
            if call.parts.contains(where: \.hasFailed) { call.phase = .undoing }
            forEachPart(of: call) { $0.settlePairs($1, of: call) }
        } else {
            forEachPart(of: call) { $0.executePart($1, of: call) }
        }
        let began = exchange(&statistics.cyclesMark, with: Cycles.now())
        call.parts[0].cycles = statistics.cyclesMark &- began
        finish(call)
    }

    private mutating func forEachPart(of call: MultiCall, _ body: (inout CoreState, MultiPart) -> Void) {
        for part in call.parts {
            let loan = handOver.loans[part.core]
            if shard.observation.isActive { loan?.shard.observation.author = shard.observation.author }
            if let loan { swap(&shard, &loan.shard) }
            chooseExpiryView(for: call.flags)
            beginCollecting(for: part)
            body(&self, part)
            endCollecting(for: call)
            if let loan { putBack(loan) }
        }
    }

    // MARK: An owner

    /// Whether a command may run on this shard without its owner's turn. Only the owner can stamp a region's writes.
    var mayLendShard: Bool { !isStopping && conditions.isDisjoint(with: [.region, .loading]) }

    /// Whether nothing on this core suffers if the shard stays locked for `absenceMillis`.
    var canSpareShard: Bool {
        handOver.absenceMillis > 0 && !ordering.locks.hasWaitingAtGate && postponed.isEmpty && mayLendShard
            && conditions.isEmpty && !snapshots.isWalking && !active.contains(.migration)
            && !background.isBehind && !shard.isDue(at: now) && slice.standstillMicros == 0
            && !(tuning.maxMemory > 0 && pressure.isEvicting) && !node.isStopping.load(ordering: .relaxed)
    }

    /// Nil if the shard stays. Otherwise nothing but mail may be touched afterwards, until it is restored.
    private mutating func lendShard(to runner: CoreID) -> ShardLoan? {
        // Also revokes the read copies of the locked keys.
        prepareMail()
        handOver.owner = .home
        if handOver.ownLoan == nil, mayLendShard { handOver.ownLoan = ShardLoan() }
        guard mayLendShard, let loan = handOver.ownLoan else { return nil }
        // Every core gets this one's events before those that the runner sends for the same keys.
        if shard.eventClasses.rawValue != 0 { office.needsFence = true }
        let end = instant.advanced(byMillis: handOver.absenceMillis)
        let until = canSpareShard ? min(deadlineOfSleep(), end) : .past
        office.wokeUp()
        loan.offer(&shard, isRecalled: until <= instant)
        handOver.owner = until <= instant ? .waiting(looks: 0) : .asleep(until: until, runner: runner)
        return loan
    }

    /// Answers the core that waits for the shard. False if none does.
    fileprivate mutating func answerRunner() -> Bool {
        guard case .asked(let runner) = handOver.owner else { return false }
        let loan = lendShard(to: runner)
        outbox.post(.handedOver(loan, by: id), to: runner)
        return true
    }
}

extension Core where Ring: ~Copyable {
    /// Takes the place of a turn's sleep while another core wants this one's shard. False if the turn cannot go on yet; its events keep.
    @inline(never)
    mutating func waitForShard() -> Bool {
        if state.answerRunner() {
            postMail()
            if !state.handOver.isAsleep { ring.turn(until: .past, into: &events) }
        }
        while case .asleep(let until, let runner) = state.handOver.owner {
            ring.turn(until: state.deadlineOfSleep(), into: &events)
            guard events.count > 0 || !state.office.isEmpty || ring.now() >= until else {
                if state.handOver.mayBlock { continue } else { return false }
            }
            state.office.wokeUp()
            state.handOver.owner = .waiting(looks: 0)
            guard state.handOver.ownLoan?.recall() == true else { break }
            // The end of its next turn sees the recall.
            state.tell(runner) { _ in }
            postMail()
            ring.submit()
        }
        return state.handOver.restore(&state.shard)
    }
}
