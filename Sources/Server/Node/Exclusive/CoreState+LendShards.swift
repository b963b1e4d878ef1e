import Commands
import Hooks
import Keyspace
import Reactor
import Scripting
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
        guard keys.contains(where: { owner(of: call.arguments[$0]) != id }),
            !keys.contains(where: { lending.loans.declined.contains(owner(of: call.arguments[$0])) })
        else { return false }
        askForShards(held)
        return true
    }

    mutating func askForShards(_ held: ShardSet) {
        let runner = id
        for owner in lending.ask(for: held, on: id, coreCount: coreCount) {
            tell(owner) { $0.lending.owner = .asked(by: runner) }
        }
    }

    mutating func takeShards() {
        lending.loans.take()
        (lending.borrower, lending.messagesAtTake) = (.holding, statistics.counters.messagesSent)
        if lending.loans.count > 0 { statistics.counters.handOvers += 1 }
    }

    /// Runs a command of a script on another core's shard. False if that shard is not here.
    @inline(never)
    mutating func executeOnLoan(_ index: ConnectionIndex, _ call: borrowing Call, of core: CoreID) -> Bool {
        guard usesLoans(index), let loan = lending.loans[core] else { return false }
        if shard.observation.isActive { loan.shard.observation.author = shard.observation.author }
        if effects.isOn {
            withShard(of: core) { $0.executeHere(index, call) }
        } else {
            if choosesExpiryView { loan.shard.chooseExpiryView(for: call.flags) }
            answer(index, call) { Executor.execute(call, on: &loan.shard, reply: &$1) }
            noteUse(of: loan)
        }
        return true
    }

    /// Answers and counts a command that needs no journal record. `write` gets this core's shard.
    mutating func answer(
        _ index: ConnectionIndex, _ call: borrowing Call, write: (inout Shard, inout ReplyWriter) -> Void
    ) {
        let start = beginReply(index)
        write(&shard, &connections[index].reply)
        connections[index].lastCommand = StatIndex(call)
        noteExecution(index, of: StatIndex(call), replySince: start, call)
        endReply(index, since: start)
    }

    func usesLoans(_ index: ConnectionIndex) -> Bool {
        index == scripting.client
            ? lending.isAllowed : index == exclusive.activeClient && exclusive.activeClientHasShards
    }

    /// Runs `body` with a borrowed shard in the place of this core's own.
    mutating func withShard<Result>(of core: CoreID, _ body: (inout CoreState) -> Result) -> Result {
        guard core != id else { return body(&self) }
        guard let loan = lending.loans[core] else {
            preconditionFailure("a shard is used only by its owner or borrower")
        }
        if shard.observation.isActive { loan.shard.observation.author = shard.observation.author }
        swap(&shard, &loan.shard)
        let result = body(&self)
        swap(&shard, &loan.shard)
        noteUse(of: loan)
        return result
    }

    /// Whether a key that is watched here or on a borrowed shard has changed. That ends the watches.
    mutating func hasChangedOnLoans(_ watched: WatchList) -> Bool {
        var isChanged = hasChanged(watched)
        for watch in watched.watches where lending.loans[watch.core] != nil {
            withShard(of: watch.core) {
                $0.chooseExpiryView(for: [])
                if watch.hasChanged(on: &$0.shard, at: $0.now) { isChanged = true }
            }
        }
        return isChanged
    }

    /// Follows every command on a borrowed shard. This core sends its notifications, so that they leave ahead of the reply.
    mutating func noteUse(of loan: ShardLoan) {
        if shard.observation.isActive { loan.shard.observation.author = nil }
        // A client that is blocked on a key gets it before the next script can.
        if loan.shard.awaited.hasWritten { exclusive.end() }
        // Only the owner can count and evict.
        if tuning.maxMemory > 0 && loan.grownBytes > memory.unpublishedBytesMax
            || loan.shard.isGroupStrained && loan.grownBytes > memory.leastGrowthStepOfGroups
        {
            exclusive.end()
            memory.waiting.noteGrowth()
        }
        guard loan.shard.eventClasses.rawValue != 0 else { return }
        // The fence puts them ahead of the owner's next events.
        if loan.moveEvents(to: &shard) { office.needsFence = true }
        guard loan.shard.observation.tracking.hasClients else { return }
        shard.observation.tracking.adoptBroadcasts(of: &loan.shard.observation.tracking)
        caching.dispatchInvalidations(of: &loan.shard, at: instant)
        performCachingActions()
    }

    /// Whether a command is a script's or the active client's, and the shards of all its keys are here.
    func hasShards(_ index: ConnectionIndex, for call: borrowing Call, _ profile: CommandProfile) -> Bool {
        guard lending.isHolding, usesLoans(index) else { return false }
        if call.command.readsUndeclaredKeys(call.arguments) { return lending.loans.count == coreCount - 1 }
        return call.usesOnlyItsKeys(profile)
            && call.keyIndices.allSatisfy {
                let owner = owner(of: call.arguments[$0])
                return owner == id || lending.loans[owner] != nil
            }
    }

    /// Runs all rounds of a step at once, in place of its messages.
    @inline(never)
    mutating func runOnLoans(_ step: Step) {
        if step.isWrite { node.multiWrites.begin(on: id) }
        for part in step.parts { joinBlock(of: step, part) }
        (step.audience, step.isTimed) = (step.parts[0].audience, true)
        var next = Stage.Next.run(.first)
        while case .run(let round) = next {
            for part in step.parts {
                let outcome = withShard(of: part.core) { $0.run(round, part, of: step) }
                next = step.handle(.answered(outcome), on: id)
            }
            if next == .decide { next = step.handle(.decided(writers: decide(step)), on: id) }
        }
        for part in step.parts where !part.replaced.isEmpty {
            withShard(of: part.core) { $0.keepStores(of: part, step) }
        }
        let began = exchange(&statistics.cyclesMark, with: Cycles.now())
        step.parts[0].cycles = statistics.cyclesMark &- began
        finish(step)
    }

    // MARK: An owner

    /// Whether a command may run on this shard without its owner's turn. Only the owner can stamp a region's writes.
    var mayLendShard: Bool { !isStopping && conditions.isDisjoint(with: [.region, .loading]) }

    /// Whether nothing on this core suffers if the shard stays locked for `absenceMillis`.
    var canSpareShard: Bool {
        lending.absenceMillis > 0 && !locks.hasWaitingAtGate && postponed.isEmpty && mayLendShard
            && conditions.isEmpty && !snapshots.isWalking && !active.contains(.migration)
            && !background.isBehind && !shard.isDue(at: now) && slice.standstillMicros == 0
            && !keyGroups.isScanning && !memory.hasGroupWork && !(tuning.maxMemory > 0 && pressure.isEvicting)
            && !node.isStopping.load(ordering: .relaxed)
    }

    /// Nil if the shard stays. Otherwise nothing but mail may be touched afterwards, until it is restored.
    private mutating func lendShard(to runner: CoreID) -> ShardLoan? {
        // Also revokes the read copies of the locked keys.
        prepareMail()
        lending.owner = .home
        if lending.ownLoan == nil, mayLendShard { lending.ownLoan = ShardLoan.make() }
        guard mayLendShard, let loan = lending.ownLoan else { return nil }
        // Every core gets this one's events before those that the runner sends for the same keys.
        if shard.eventClasses.rawValue != 0 { office.needsFence = true }
        let end = instant.advanced(byMillis: lending.absenceMillis)
        let until = canSpareShard ? min(deadlineOfSleep(), end) : .past
        office.wokeUp()
        loan.offer(&shard, isRecalled: until <= instant)
        lending.owner = until <= instant ? .waiting(looks: 0) : .asleep(until: until, runner: runner)
        return loan
    }

    /// Answers the core that waits for the shard. False if none does.
    fileprivate mutating func answerRunner() -> Bool {
        guard case .asked(let runner) = lending.owner else { return false }
        let (loan, owner) = (lendShard(to: runner), id)
        tell(runner) { $0.lending.receive(loan, from: owner) }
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
            guard events.count > 0 || !state.office.isEmpty || ring.now() >= until else {
                if state.lending.mayBlock { continue } else { return false }
            }
            state.office.wokeUp()
            state.lending.owner = .waiting(looks: 0)
            guard state.lending.ownLoan?.recall() == true else { break }
            // The end of its next turn sees the recall.
            state.tell(runner) { _ in }
            postMail()
            ring.submit()
        }
        return state.lending.restore(&state.shard)
    }
}
