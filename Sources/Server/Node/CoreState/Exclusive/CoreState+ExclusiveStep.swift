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
    private mutating func hasTime(for index: ConnectionIndex, in holder: HeldLocks) -> Bool {
        let client = clients.connections[index].socket
        let cameBefore = exclusive.cameBefore(client)
        guard !cameBefore || holder.time.now < base.now, let step = holder.step else { return true }
        guard holder.time.now.rawValue <= base.clock.present.rawValue &+ 10, base.mayCatchUp(step) else {
            return cameBefore
        }
        holder.time = holder.time.moved(to: max(holder.time.now, base.now))
        exclusive.noteCaughtUp(with: client)
        return true
    }

    /// The request at hand is dispatched again inside a step.
    /// - Parameter isAdmitted: it has had its turn among the writes that wait for memory. Otherwise it is a pipeline's next request.
    mutating func awaitExclusiveStep(
        _ index: ConnectionIndex, needing shards: ShardSet, isAdmitted: Bool = true
    ) -> Progress {
        exclusive.wanted = shards.union(exclusive.wanted ?? shards, coreCount: base.coreCount)
        if !isAdmitted { exclusive.isOptional = true }
        if isAdmitted, own.isOverMemory(base) { own.memory.waiting.noteAdmitted(index.offset) }
        block(index, for: .exclusiveStep)
        exclusive.enqueue(clients.connections[index].socket, since: base.instant)
        if exclusive.stage == .idle { beginExclusiveStep() }
        return .stopBefore
    }

    /// Whether a connection's requests can run on other cores' shards. All cores must know how its reads are tracked.
    func mayUseLoans(_ index: ConnectionIndex) -> Bool {
        base.coreCount > 1 && base.mayLendShard && tracker(of: index)?.isKnownToAllCores != false
    }

    /// Has a connection wait for a step, and for its shards. Returns `.goOn` once they are here, and nil if an owner keeps its shard.
    mutating func awaitShards(_ shards: ShardSet, for index: ConnectionIndex, isAdmitted: Bool) -> Progress? {
        let isIncomplete = exclusive.isServing && lending.isHolding && !hasShardsOfStep
        noteSituation("a request finds that an owner has kept its shard", if: isIncomplete)
        guard mayUseLoans(index), !isIncomplete else { return nil }
        guard clients.connections[index].order.isEmpty else { return waitForReplies(index) }
        guard let held = joinExclusiveStep(index, needing: shards)?.shards else {
            return awaitExclusiveStep(index, needing: shards, isAdmitted: isAdmitted)
        }
        if hasShardsOfStep { return .goOn }
        guard lending.borrower == .idle, lending.loans.declined.isEmpty else { return nil }
        askForShards(held)
        if isAdmitted, own.isOverMemory(base) { own.memory.waiting.noteAdmitted(index.offset) }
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
    var mayRunInPlace: Bool { base.conditions.isSubset(of: .readOnlyReplica) && !pause.isActive }

    /// An admitted EXEC with scripts, or a long one across cores: runs its commands where they are queued. Nil if it has to wait for locks of its own.
    mutating func execInPlace(
        _ index: ConnectionIndex, _ transaction: Transaction, on needed: ShardSet = .all,
        areHere: Bool = false
    ) -> Progress? {
        guard areHere || mayRunInPlace, transaction.routing.check == nil,
            areHere || !transaction.wantsAllKeys
                || !transaction.runsScripts && shardsUsed(by: transaction.commands.body, transaction) != nil
        else { return nil }
        var shards =
            transaction.wantsAllKeys
            ? .all
            : transaction.runsScripts ? chooseShards(of: transaction, for: transaction.commands.body) : needed
        let watched = transaction.watched
        for watch in watched.watches { shards.insert(watch.core, coreCount: base.coreCount) }
        // A watch that has ended counts as changed, so the ordinary way then aborts.
        if shards.count(coreCount: base.coreCount) == 1, own.locks.isIdle {
            guard !hasChanged(watched) else { return nil }
            let hold = HeldLocks(transaction.shards, for: transaction)
            lockOwnShard(for: hold, of: clients.connections[index].socket, at: base.clock.time)
            clients.connections[index].heldLocks = hold
        } else {
            let entry = awaitShards(shards, for: index, isAdmitted: true)
            guard entry == .goOn, let held = scripting.stepHolder else { return entry }
            (exclusive.activeClient, exclusive.activeClientHasShards) = (index, true)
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
        exclusive.begin(at: base.instant)
        scripting.stepHolder = step.work.heldLocks
        launch(step)
    }

    /// A script of the step has ended.
    mutating func endScript(of step: Step) {
        publishBlock(of: step)
        if step.hasBlock { step.block.reopen() }
        endRequestInStep()
    }

    /// A client that is blocked on a key gets it before the step's next request can.
    mutating func endRequestInStep() {
        if own.shard.awaited.hasWritten { exclusive.end() }
        exclusive.noteScript(openFor: base.tuning.milliCycles)
    }

    fileprivate mutating func endExclusiveStep() {
        if let holder = scripting.stepHolder.take() { letGo(of: holder) }
        (exclusive.stage, exclusive.isNeeded, lending.loans.declined) = (.idle, false, [])
        if exclusive.hasWaiting {
            beginExclusiveStep()
        } else {
            (exclusive.wanted, exclusive.isOptional) = (nil, false)
        }
    }

    /// While a step waits for its shards. Its clients are dispatched again, so those that need a step ask for one with only their own.
    @inline(never)
    mutating func giveUpExclusiveStepIfLate() {
        guard let end = exclusive.givesUpAt, base.instant >= end, let step = scripting.stepHolder?.step else {
            return
        }
        noteSituation("a pipeline gives up a loan", if: true)
        while let (client, _) = exclusive.dequeue() {
            if clients.isCurrent(client) { clients.connections[client.index].pipeline.credit.forgo() }
            clients.unblock(client)
        }
        base.office.needsFence = true
        for part in step.parts { base.outbox.postInOrder(.step(.withdraw, step), to: part.core) }
        endExclusiveStep()
    }

    /// No owner has kept its shard, or taken it back.
    var hasShardsOfStep: Bool {
        lending.isHolding
            && lending.loans.count + 1 == scripting.stepHolder?.shards.count(coreCount: base.coreCount)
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
            if state.hasShardsOfStep, state.clients.isCurrent(next.client) {
                state.clients.connections[next.client.index].pipeline.credit.pay(
                    forShards: state.lending.loans.count + 1)
            }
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
        if state.exclusive.isKept { state.lending.askedAt = state.base.instant }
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
        state.lending.endLoans(at: ring.now())
    }
}
