import CacheTables
import Commands
import Hooks
import Keyspace
import MemoryBudget
import PubSub
import Reactor
import Service
import Wire

// Commands on borrowed shards.
//
// The problem: a shard's owner sends its events, wakes its blocked clients and counts its memory, and it is waiting.
// The rule: the borrower sends what must precede the reply, and ends the step for anything that only the owner can do.
extension CoreState {
    func usesLoans(_ index: ConnectionIndex) -> Bool {
        index == scripting.client
            ? lending.isAllowed : index == exclusive.activeClient && exclusive.activeClientHasShards
    }

    /// The active client's request goes by mail after all, and so do the later commands of its transaction.
    mutating func leaveLoan() { exclusive.activeClientHasShards = false }

    @inline(__always)
    func hasShard(of core: CoreID, for index: ConnectionIndex) -> Bool {
        lending.isHolding && usesLoans(index) && (core == base.id || lending.loans[core] != nil)
    }

    func hasAllShards(for index: ConnectionIndex) -> Bool {
        hasShard(of: base.id, for: index) && lending.loans.count == base.coreCount - 1
    }

    /// Whether a command is a script's or the active client's, and all shards that it uses are here.
    func hasShards(_ index: ConnectionIndex, for call: borrowing Call, _ profile: CommandProfile) -> Bool {
        guard hasShard(of: base.id, for: index), !profile.writesEveryShard else { return false }
        return hasAllShards(for: index)
            || call.usesOnlyItsKeys(profile)
                && call.keyIndices.allSatisfy { hasShard(of: base.owner(of: call.arguments[$0]), for: index) }
    }

    // MARK: One shard

    /// Runs a command on another core's shard, which is here.
    @inline(never)
    mutating func executeOnLoan(_ index: ConnectionIndex, _ call: borrowing Call, of core: CoreID) {
        let pins = index != scripting.client && (call.isPlainGet || call.pinsValues)
        guard !own.effects.isOn, !pins, let loan = lending.loans[core] else {
            return withShard(of: core) { $0.executeHere(index, call) }
        }
        if own.shard.observation.isActive { loan.shard.observation.author = own.shard.observation.author }
        if choosesExpiryView { loan.shard.chooseExpiryView(for: call.flags) }
        answer(index, call) { Executor.execute(call, on: &loan.shard, reply: &$1) }
        noteUse(of: loan)
    }

    /// Answers and counts a command that needs no journal record. `write` gets this core's shard.
    private mutating func answer(
        _ index: ConnectionIndex, _ call: borrowing Call, write: (inout Shard, inout ReplyWriter) -> Void
    ) {
        let start = clients.beginReply(index)
        write(&own.shard, &clients.connections[index].reply)
        clients.connections[index].lastCommand = StatIndex(call)
        noteExecution(index, of: StatIndex(call), replySince: start, call)
        endReply(index, since: start)
    }

    /// Runs `body` with a borrowed shard in the place of this core's own.
    mutating func withShard<Result>(of core: CoreID, _ body: (inout CoreState) -> Result) -> Result {
        guard core != base.id else { return body(&self) }
        guard let loan = lending.loans[core] else {
            preconditionFailure("a shard is used only by its owner or borrower")
        }
        assert(own.lender == nil, "one shard takes the place of this core's at a time")
        if own.shard.observation.isActive { loan.shard.observation.author = own.shard.observation.author }
        swap(&own.shard, &loan.shard)
        own.lender = core
        let result = body(&self)
        own.lender = nil
        swap(&own.shard, &loan.shard)
        noteUse(of: loan)
        return result
    }

    /// Follows every command on a borrowed shard. This core sends its notifications, so that they leave ahead of the reply.
    private mutating func noteUse(of loan: ShardLoan) {
        if own.shard.observation.isActive { loan.shard.observation.author = nil }
        // A client that is blocked on a key gets it before the next request can.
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

    // MARK: Several shards

    /// Whether the owners have to run a write between shards themselves, because of a memory limit. What leaves a borrowed shard counts
    /// there until its owner has it back. If that takes much of the room at its destination too, keys would be evicted for it.
    func movesTooMuchForLoans(_ call: borrowing Call, _ profile: CommandProfile) -> Bool {
        guard base.tuning.maxMemory > 0 || own.memory.groups.areEnforced, profile.route == .multiKey,
            profile.flags.contains(.write)
        else { return false }
        let bytes =
            lending.loans.freedBytes
            + (call.command.isRename ? bytes(ofBorrowed: call.arguments[1], in: call.database) : 0)
        guard bytes > ShardLoan.unreportedBytesMax else { return false }
        let groups = own.memory.groups.limitedGroups(of: call.keyIndices, in: call.arguments, on: own.shard)
        return !own.memory.mayCountTwice(bytes, in: groups, on: own.shard)
    }

    /// What a key takes on its shard, which is here.
    func bytes(ofBorrowed key: RawSpan, in database: DatabaseIndex) -> Int {
        func bytes(on shard: borrowing Shard) -> Int {
            guard let id = shard.locate(key, shard.hash(key), in: database) else { return 0 }
            return shard.bytes(of: id)
        }
        guard let loan = lending.loans[base.owner(of: key)] else { return bytes(on: own.shard) }
        return bytes(on: loan.shard)
    }

    /// Runs a command whose keys lie on several shards, which are all here.
    @inline(never)
    mutating func runOnLoans(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile) {
        if call.command.readsUndeclaredKeys(call.arguments), call.keyIndices.count == 1,
            !replication.isReplica,
            !call.flags.contains(.holdsKeys)
        {
            return sortOnLoans(index, call)
        }
        let first = own.shard.events.count
        if profile.route == .multiKey {
            runPlan(index, call, profile)
        } else {
            runShares(index, call, profile)
        }
        if own.shard.events.count > first + 1 { own.shard.events.sort(from: first, asIn: call) }
    }

    private mutating func runPlan(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
    {
        splitKeys(of: call, profile)
        chooseExpiryView(for: call.flags)
        for part in ordering.split.cores.indices {
            guard let loan = lending.loans[ordering.split.cores[part]] else { continue }
            if own.shard.observation.isActive { loan.shard.observation.author = own.shard.observation.author }
            if choosesExpiryView { loan.shard.chooseExpiryView(for: call.flags) }
        }
        let holder =
            own.effects.isOn && call.flags.contains(.holdsKeys)
            ? own.beginCollecting(forTransactionOf: call, base) : nil
        let isOwnBlock = own.effects.isOn && !own.journaling.isCollecting
        if isOwnBlock { own.effects.beginTransaction() }
        let (start, recorded, eventCount) = (
            clients.beginReply(index), own.effects.count, own.shard.events.count
        )
        lending.loans.run(
            call, ordering.split, base, own: &own.shard, &own.effects,
            reply: &clients.connections[index].reply)
        if own.effects.count != recorded { noteWrite(index) }
        if isOwnBlock { own.effects.endTransaction() }
        if let holder { own.endCollecting(for: holder, base) }
        if own.shard.events.count != eventCount { base.office.needsFence = true }
        for part in ordering.split.cores.indices {
            if let loan = lending.loans[ordering.split.cores[part]] { noteUse(of: loan) }
        }
        ordering.split.trim()
        clients.connections[index].lastCommand = StatIndex(call)
        noteExecution(index, of: StatIndex(call), replySince: start, call)
        endReply(index, since: start)
    }

    /// Runs all phases of a divided command's step at once, in place of its messages.
    private mutating func runShares(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) {
        let step = makeStep(index, call, profile)
        let holder = step.parent == nil ? scripting.stepHolder?.step : nil
        defer { if let holder { endScript(of: holder) } }
        step.parent = step.parent ?? holder
        if step.isWrite { base.node.multiWrites.begin(on: base.id) }
        for part in step.parts { own.joinBlock(of: step, part) }
        (step.audience, step.isTimed) = (step.parts[0].audience, true)
        var next = Stage.Next.run(.first)
        while case .run(let phase) = next {
            for part in step.parts {
                let outcome = withShard(of: part.core) { $0.run(phase, part, of: step) }
                next = step.handle(.answered(outcome), on: base.id)
            }
        }
        for part in step.parts where !part.replaced.isEmpty {
            withShard(of: part.core) { $0.own.keepStores(of: part, step, $0.base) }
        }
        let began = exchange(&base.statistics.cyclesMark, with: Cycles.now())
        step.parts[0].cycles = base.statistics.cyclesMark &- began
        finish(step)
    }

    /// SORT with a pattern and without STORE, which looks its keys up where they are.
    private mutating func sortOnLoans(_ index: ConnectionIndex, _ call: borrowing Call) {
        #if DEBUG
            own.shard.showWitness(call, way: .withoutOwner)
        #endif
        let (loans, source) = (lending.loans, base.owner(of: call.arguments[1]))
        answer(index, call) { loans.sort(call, of: source, own: &$0, reply: &$1) }
        for core in 0..<base.coreCount { if let loan = loans[CoreID(core)] { noteUse(of: loan) } }
    }

    // MARK: Watches and messages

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

    /// How many clients will receive a message. Nil unless all cores that may have one wait for their shards.
    func receiverCount(onLoansOf message: Publication) -> Int? {
        var count = pubsub.subscriptions.receiverCount(of: message)
        for core in base.node.subscriptions.listeningCores(for: message) where core != base.id.index {
            guard let loan = lending.loans[CoreID(core)] else { return nil }
            count += (loan.subscriptions as? LentSubscriptions)?.all.receiverCount(of: message) ?? 0
        }
        return count
    }
}

extension CommandProfile {
    /// A flush or an invalidation, which each owner has to report itself.
    var writesEveryShard: Bool { isForEveryShard && flags.contains(.write) }
}
