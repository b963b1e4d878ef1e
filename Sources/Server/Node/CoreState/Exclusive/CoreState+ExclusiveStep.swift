import CacheTables
import Commands
import Hooks
import Reactor
import Scripting
import Service

// The exclusive step: see `ExclusiveState`.
extension CoreState {
    /// The holder under which a script may start now; nil if it has to wait for a step.
    mutating func joinExclusiveStep(_ index: ConnectionIndex, needing shards: ShardSet) -> HeldLocks? {
        guard exclusive.isServing, exclusive.isOpen, !isStepInUse, let holder = scripting.stepHolder else {
            return nil
        }
        guard holder.shards.isSuperset(of: shards), hasTime(for: index, in: holder) else {
            exclusive.end()
            return nil
        }
        return holder
    }

    /// Brings the step to the present. If anything may wait behind it, the step keeps its time, and runs only what had come before it
    /// began: a later request may depend on what waits. The same holds if the clock has been set back, since a step's time never goes back.
    private func hasTime(for index: ConnectionIndex, in holder: HeldLocks) -> Bool {
        guard let step = holder.step else { return true }
        if holder.time.now.rawValue <= base.clock.present.rawValue &+ 10, base.mayCatchUp(step) {
            holder.time = holder.time.moved(to: max(holder.time.now, base.now))
            return true
        }
        return exclusive.served.map {
            $0.client == clients.connections[index].socket && $0.since <= exclusive.beganAt
        } ?? false
    }

    /// The request at hand is dispatched again inside a step.
    mutating func awaitExclusiveStep(_ index: ConnectionIndex, needing shards: ShardSet) -> Progress {
        exclusive.wanted = shards.union(exclusive.wanted ?? shards, coreCount: base.coreCount)
        if own.isOverMemory(base) { own.memory.waiting.noteAdmitted(index.offset) }
        block(index, for: .exclusiveStep)
        exclusive.enqueue(clients.connections[index].socket, since: base.instant)
        if exclusive.stage == .idle { beginExclusiveStep() }
        return .stopBefore
    }

    /// Makes a connection the active client of a step whose shards are all here, and returns `.goOn`; or has it wait for that.
    /// Nil if an owner keeps its shard.
    private mutating func enterExclusiveStep(_ index: ConnectionIndex, needing shards: ShardSet) -> Progress?
    {
        guard base.coreCount > 1, base.mayLendShard, tracker(of: index)?.isKnownToAllCores != false else {
            return nil
        }
        if let waiting = waitForReplies(index) { return waiting }
        guard let held = joinExclusiveStep(index, needing: shards)?.shards else {
            return awaitExclusiveStep(index, needing: shards)
        }
        if lending.loans.has(held, coreCount: base.coreCount) {
            (exclusive.activeClient, exclusive.activeClientHasShards) = (index, true)
            return .goOn
        }
        guard lending.borrower == .idle, lending.loans.declined.isEmpty else { return nil }
        askForShards(held)
        if own.isOverMemory(base) { own.memory.waiting.noteAdmitted(index.offset) }
        block(index, for: .shards)
        exclusive.enqueueFirst(clients.connections[index].socket, since: exclusive.beganAt)
        return .stopBefore
    }

    mutating func leaveExclusiveStep() {
        // Its last commands may still be on their way to the owners.
        if !exclusive.activeClientHasShards { exclusive.end() }
        (exclusive.activeClient, exclusive.activeClientHasShards) = (nil, false)
        if let step = scripting.stepHolder?.step { endScript(of: step) }
    }

    /// Whether an admitted request may wait for a step, and be admitted again there.
    private var mayRunInPlace: Bool { base.conditions.isSubset(of: .readOnlyReplica) && !pause.isActive }

    /// Runs a command on borrowed shards: SORT with a pattern, or a write whose keyspace events must keep their order. Nil if it has to
    /// go the usual way.
    @inline(never)
    mutating func runInPlace(_ index: ConnectionIndex, _ asked: borrowing Call, _ profile: CommandProfile)
        -> Progress?
    {
        guard mayRunInPlace, !cluster.isOn, asked.flags.isDisjoint(with: [.holdsKeys, .replays]) else {
            return nil
        }
        let reach: KeyReach = asked.command.readsUndeclaredKeys(asked.arguments) ? .unknown : .declared
        let entry = enterExclusiveStep(
            index, needing: shardsNeeded(by: asked.command, asked.arguments, reach: reach))
        guard entry == .goOn, let held = scripting.stepHolder else { return entry }
        defer { leaveExclusiveStep() }
        // Like all that runs in the step, it has the step's time: a wave that waits behind it may have no later one.
        noteSituation(
            "a SORT with a pattern runs at the earlier time of its step", if: held.time.now < base.now)
        let time = base.clock.time(at: held.time.now)
        let call = Call(
            asked.command, asked.arguments, hash: asked.hash, database: asked.database, now: time.now,
            lateMillis: time.lateMillis, flags: asked.flags, stringLengthMax: asked.stringLengthMax,
            databaseCount: asked.databaseCount, random: asked.random, maxMemory: base.tuning.maxMemory)
        // The step's next write may come before the mail with this read.
        if call.command == .sortRO, tracker(of: index)?.tracksReads == true {
            track(call, of: index, for: ClientAddress(clients.connections[index].socket, on: base.id))
        }
        if call.keyIndices.count > 1 || replication.isReplica {
            beginStep(index, call, profile, .now)
            return .goOn
        }
        #if DEBUG
            own.shard.showWitness(call, way: .withoutOwner)
        #endif
        let (loans, source) = (lending.loans, base.owner(of: call.arguments[1]))
        answer(index, call) { loans.sort(call, of: source, own: &$0, reply: &$1) }
        for core in 0..<base.coreCount { if let loan = loans[CoreID(core)] { noteUse(of: loan) } }
        return .goOn
    }

    /// An admitted EXEC with scripts, or a long one across cores: runs its commands where they are queued. Nil if it has to wait for locks of its own.
    mutating func execInPlace(
        _ index: ConnectionIndex, _ transaction: Transaction, on needed: ShardSet = .all
    ) -> Progress? {
        guard mayRunInPlace, !transaction.wantsAllKeys, transaction.routing.check == nil else { return nil }
        var shards =
            transaction.runsScripts ? chooseShards(of: transaction, for: transaction.commands.body) : needed
        let watched = transaction.watched
        for watch in watched.watches { shards.insert(watch.core, coreCount: base.coreCount) }
        // A watch that has ended counts as changed, so the ordinary way then aborts.
        if shards.count(coreCount: base.coreCount) == 1, own.locks.isIdle {
            guard !hasChanged(watched) else { return nil }
            let hold = HeldLocks(transaction.shards, for: transaction)
            lockOwnShard(for: hold, of: clients.connections[index].socket, at: base.clock.time)
            clients.connections[index].heldLocks = hold
        } else {
            let entry = enterExclusiveStep(index, needing: shards)
            guard entry == .goOn, let held = scripting.stepHolder else { return entry }
            if !watched.isEmpty, hasChangedOnLoans(watched) || watched.hasExpired(at: held.time.now) {
                leaveExclusiveStep()
                return nil
            }
            let hold = HeldLocks(held.shards, for: transaction)
            (hold.step, hold.time, clients.connections[index].heldLocks) = (
                held.step, base.clock.time(at: held.time.now), hold
            )
        }
        _ = base.statistics.noteCall(StatIndex(.exec), tracksLatency: base.tuning.tracksLatency)
        let start = clients.beginReply(index)
        clients.connections[index].reply.array(transaction.count)
        clients.connections[index].beginExecuting()
        endReply(index, since: start)
        return continueExecuting(index, isInPlace: true)
    }

    private mutating func beginExclusiveStep() {
        let step = holdShards(for: nil, on: base.id, shards: exclusive.wanted ?? .all)
        (exclusive.stage, exclusive.beganAt, scripting.stepHolder) = (
            .locking, base.instant, step.work.heldLocks
        )
        exclusive.lateSenders.removeAll()
        launch(step)
    }

    /// A script of the step has ended.
    mutating func endScript(of step: Step) {
        publishBlock(of: step)
        step.block.reopen()
        if own.shard.awaited.hasWritten { exclusive.end() }
        exclusive.noteScript(openFor: base.tuning.milliCycles)
    }

    fileprivate mutating func endExclusiveStep() {
        if let holder = scripting.stepHolder.take() { letGo(of: holder) }
        (exclusive.stage, exclusive.isNeeded, lending.loans.declined) = (.idle, false, [])
        if exclusive.hasWaiting { beginExclusiveStep() } else { exclusive.wanted = nil }
    }

    /// A script or transaction of the step is under way, or shards are on their way.
    var isStepInUse: Bool { scripting.suspended != nil || exclusive.activeClient != nil || lending.isAsking }

    fileprivate mutating func keepExclusiveStep() -> Bool {
        scripting.stepHolder?.shards.isAll == true && lending.loans.count == base.coreCount - 1
            && base.statistics.counters.messagesSent == lending.messagesAtTake
            && canSpareShard && exclusive.keep(lending.loans)
    }
}

extension Core where Ring: ~Copyable {
    /// Lets the waiting clients go on while the step is open. Ends it, unless it is in use or has shards to give back.
    @inline(never)
    mutating func runExclusiveStep() {
        if state.lending.borrower == .answered, state.scripting.suspended == nil { state.takeShards() }
        while state.exclusive.isOpen, !state.isStepInUse, let next = state.exclusive.dequeue() {
            state.exclusive.servedInputAt =
                state.exclusive.lateSenders.contains(next.client.index.offset) ? state.base.instant : .past
            state.clients.unblock(next.client)
            (state.exclusive.isServing, state.exclusive.served) = (true, next)
            resume()
            (state.exclusive.isServing, state.exclusive.served) = (false, nil)
        }
        if !state.isStepInUse, !state.lending.isHolding { state.endExclusiveStep() }
    }

    /// At the end of a turn: keeps the step, or gives the shards back. An owner that has nothing to do is not woken: it finds the
    /// release of its lock when it wakes by itself.
    @inline(never)
    mutating func settleBorrowedShards() {
        if state.exclusive.isLocked, !state.isStepInUse {
            if state.keepExclusiveStep() { return }
            state.endExclusiveStep()
            state.publishMail()
            for place in state.base.outbox.posted.indices {
                let core = state.base.outbox.posted[place]
                if state.exclusive.hasWaiting || state.lending.loans[core]?.needsOwner != false {
                    wakeIfAsleep(core)
                }
            }
        }
        state.exclusive.stopKeeping()
        state.lending.loans.giveBack()
        state.lending.borrower = .idle
    }
}
