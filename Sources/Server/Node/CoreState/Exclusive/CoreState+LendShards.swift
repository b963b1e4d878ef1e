import Commands
import Hooks
import Keyspace
import MemoryBudget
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
        for owner in lending.ask(for: held, on: base.id, coreCount: base.coreCount) {
            base.tell(owner) { $0.lending.owner = .asked(by: runner) }
        }
    }

    mutating func takeShards() {
        lending.loans.take()
        (lending.borrower, lending.messagesAtTake) = (.holding, base.statistics.counters.messagesSent)
        if lending.loans.count > 0 { base.statistics.counters.handOvers += 1 }
    }

    /// Runs a command of a script on another core's shard. False if that shard is not here.
    @inline(never)
    mutating func executeOnLoan(_ index: ConnectionIndex, _ call: borrowing Call, of core: CoreID) -> Bool {
        guard usesLoans(index), let loan = lending.loans[core] else { return false }
        if own.shard.observation.isActive { loan.shard.observation.author = own.shard.observation.author }
        if own.effects.isOn {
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
        let start = clients.beginReply(index)
        write(&own.shard, &clients.connections[index].reply)
        clients.connections[index].lastCommand = StatIndex(call)
        noteExecution(index, of: StatIndex(call), replySince: start, call)
        endReply(index, since: start)
    }

    func usesLoans(_ index: ConnectionIndex) -> Bool {
        index == scripting.client
            ? lending.isAllowed : index == exclusive.activeClient && exclusive.activeClientHasShards
    }

    /// Runs `body` with a borrowed shard in the place of this core's own.
    mutating func withShard<Result>(of core: CoreID, _ body: (inout CoreState) -> Result) -> Result {
        guard core != base.id else { return body(&self) }
        guard let loan = lending.loans[core] else {
            preconditionFailure("a shard is used only by its owner or borrower")
        }
        if own.shard.observation.isActive { loan.shard.observation.author = own.shard.observation.author }
        swap(&own.shard, &loan.shard)
        let result = body(&self)
        swap(&own.shard, &loan.shard)
        noteUse(of: loan)
        return result
    }

    /// Whether a key that is watched here or on a borrowed shard has changed. That ends the watches.
    mutating func hasChangedOnLoans(_ watched: WatchList) -> Bool {
        var isChanged = hasChanged(watched)
        for watch in watched.watches where lending.loans[watch.core] != nil {
            withShard(of: watch.core) {
                $0.chooseExpiryView(for: [])
                if watch.hasChanged(on: &$0.own.shard, at: $0.base.now) { isChanged = true }
            }
        }
        return isChanged
    }

    /// Follows every command on a borrowed shard. This core sends its notifications, so that they leave ahead of the reply.
    mutating func noteUse(of loan: ShardLoan) {
        if own.shard.observation.isActive { loan.shard.observation.author = nil }
        // A client that is blocked on a key gets it before the next script can.
        if loan.shard.awaited.hasWritten { exclusive.end() }
        // Only the owner can count and evict.
        if base.tuning.maxMemory > 0 && loan.grownBytes > own.memory.unpublishedBytesMax
            || loan.shard.isGroupStrained && loan.grownBytes > own.memory.leastGrowthStepOfGroups
        {
            exclusive.end()
            own.memory.waiting.noteGrowth()
        }
        guard loan.shard.eventClasses.rawValue != 0 else { return }
        // The fence puts them ahead of the owner's next events.
        if loan.moveEvents(to: &own.shard) { base.office.needsFence = true }
        guard loan.shard.observation.tracking.hasClients else { return }
        own.shard.observation.tracking.adoptBroadcasts(of: &loan.shard.observation.tracking)
        caching.dispatchInvalidations(of: &loan.shard, at: base.instant)
        performCachingActions()
    }

    /// Whether a command is a script's or the active client's, and the shards of all its keys are here.
    func hasShards(_ index: ConnectionIndex, for call: borrowing Call, _ profile: CommandProfile) -> Bool {
        guard lending.isHolding, usesLoans(index) else { return false }
        if call.command.readsUndeclaredKeys(call.arguments) {
            return lending.loans.count == base.coreCount - 1
        }
        return call.usesOnlyItsKeys(profile)
            && call.keyIndices.allSatisfy {
                let owner = base.owner(of: call.arguments[$0])
                return owner == base.id || lending.loans[owner] != nil
            }
    }

    /// Whether the owners have to run a write between shards themselves, because of a memory limit. What leaves a borrowed shard counts
    /// there until its owner has it back. If that takes much of the room at its destination too, keys would be evicted for it.
    func movesTooMuchForLoans(_ call: borrowing Call) -> Bool {
        guard base.tuning.maxMemory > 0 || own.memory.groups.areEnforced else { return false }
        var bytes = lending.loans.freedBytes
        if call.command.isRename {
            if let loan = lending.loans[base.owner(of: call.arguments[1])] {
                bytes += Self.bytes(ofSourceOf: call, on: loan.shard)
            } else {
                bytes += Self.bytes(ofSourceOf: call, on: own.shard)
            }
        }
        guard bytes > ShardLoan.unreportedBytesMax else { return false }
        let groups = own.memory.groups.limitedGroups(of: call.keyIndices, in: call.arguments, on: own.shard)
        return !own.memory.mayCountTwice(bytes, in: groups, on: own.shard)
    }

    private static func bytes(ofSourceOf call: borrowing Call, on shard: borrowing Shard) -> Int {
        let key = call.arguments[1]
        guard let id = shard.locate(key, shard.hash(key), in: call.database) else { return 0 }
        return shard.bytes(of: id)
    }

    /// Runs all phases of a step at once, in place of its messages.
    @inline(never)
    mutating func runOnLoans(_ step: Step) {
        if step.isWrite { base.node.multiWrites.begin(on: base.id) }
        for part in step.parts { own.joinBlock(of: step, part) }
        (step.audience, step.isTimed) = (step.parts[0].audience, true)
        var next = Stage.Next.run(.first)
        while case .run(let phase) = next {
            for part in step.parts {
                let outcome = withShard(of: part.core) { $0.run(phase, part, of: step) }
                next = step.handle(.answered(outcome), on: base.id)
            }
            if next == .decide { next = step.handle(.decided(writers: decide(step)), on: base.id) }
        }
        for part in step.parts where !part.replaced.isEmpty {
            withShard(of: part.core) { $0.own.keepStores(of: part, step, $0.base) }
        }
        let began = exchange(&base.statistics.cyclesMark, with: Cycles.now())
        step.parts[0].cycles = base.statistics.cyclesMark &- began
        finish(step)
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
