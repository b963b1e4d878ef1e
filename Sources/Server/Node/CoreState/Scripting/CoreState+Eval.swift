import Buffers
import Commands
import Hooks
import MemoryBudget
import Scripting
import Service
import Wire

// EVAL, EVALSHA and FCALL on the caller's core: which script, whether it may run, and where.
extension CoreState {
    mutating func beginScript(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        var request: ScriptRequest
        do throws(ScriptError) {
            request = try self.request(index, call)
            if let progress = try admit(&request, index, call) { return progress }
        } catch {
            return reject(index, StatIndex(call.command)) { $0.error(error.text) }
        }
        let arguments = call.arguments
        var holder =
            clients.connections[index].flags.contains(.executing) ? clients.connections[index].heldLocks : nil
        let core = request.keyCount > 0 ? base.owner(of: arguments[3]) : base.id
        let declaresKeys = request.script.reach == .declared
        let facts = ScriptPlan.Facts(
            isInTransaction: holder != nil,
            spansCores: holder == nil && base.coreCount > 1 && !fits(on: core, request, arguments),
            fitsOpenStep: scripting.stepHolder?.shards.contains(core) == true && exclusive.takesLocalScripts
                && declaresKeys,
            mayBorrowShards: base.mayLendShard, checksKeys: request.checksKeys != nil,
            mayPublish: request.script.mayPublish, awaitsReplies: !clients.connections[index].order.isEmpty)
        let plan = ScriptPlan.choose(facts)
        request.isExclusive = plan.place != .owner
        if facts.isInTransaction || facts.spansCores { exclusive.isNeeded = true }
        let decision = schedule(request, arguments, on: core, by: plan, facts, of: index)
        guard decision != .wait else { return stopUntilAnswered(index) }
        if plan.place == .exclusiveStep {
            let shards = shardsNeeded(by: call.command, arguments, reach: request.script.reach)
            holder = joinExclusiveStep(index, needing: shards)
            if holder == nil { return awaitExclusiveStep(index, needing: shards) }
        }
        if base.conditions.contains(.synchronous), !request.isReadOnly,
            let progress = holdReplyForReplicas(index)
        {
            return progress
        }
        clients.connections[index].lastCommand = StatIndex(call.command)
        // Scripts that hold all shards run one at a time anyway. On one core they share their steps.
        let holdsAll = request.isExclusive && !declaresKeys
        notePlace(index, holdsAll ? .first : core, isWrite: holdsAll || !request.isReadOnly)
        if !monitors.isEmpty {
            showMonitors(call.command, arguments, in: call.database, from: clients.peerAddress(index))
        }
        if !caching.copies.table.isEmpty { prepareCopies(index, forScript: request, arguments, on: core) }
        let runsHere = decision == .runHere && plan.place != .ownerWithLocks
        if runsHere {
            holdPushes(of: index)
            defer { releasePushes(of: index) }
            if runScript(consume request, arguments, under: holder, replying: .atOnce) { return .goOn }
            let ticket = clients.awaitPlace(index, for: call)
            scripting.suspended?.request.ticket = ticket
        } else {
            if cluster.isOn, request.keyCount > 0, case let slot = Slot.of(key: arguments[3]),
                cluster.routes.table.served.contains(Int(slot.rawValue))
            {
                request.ownedRoute = self.request(index, slot, isWrite: !request.isReadOnly)
            }
            request.ticket = clients.awaitPlace(index, for: call)
            request.needsMemory =
                judgesMemory(of: index) && !request.isReadOnly && !request.script.flags.contains(.allowOOM)
            send(request, call, to: core, decision)
        }
        guard plan.goesAlone || runsHere else { return .goOn }
        _ = stopUntilAnswered(index)
        return .stopAfter
    }

    /// A script that holds several shards has all its earlier replies, and its connection waits for it. So it needs no permit.
    private mutating func schedule(
        _ request: borrowing ScriptRequest, _ arguments: Arguments, on core: CoreID, by plan: ScriptPlan,
        _ facts: ScriptPlan.Facts, of index: ConnectionIndex
    ) -> Pipeline.Decision {
        let isTakenAlong = plan.place == .exclusiveStep && !facts.spansCores && !facts.mayPublish
        if plan.goesAlone, !isTakenAlong, schedule(index, .allReplies) == .wait { return .wait }
        guard plan.place == .owner else { return .runHere }
        let write =
            request.isReadOnly ? nil : Pipeline.Write(joinsBlock: request.mayJoinBlock, isHeard: isHeard())
        let decision = schedule(index, .shard(core), write)
        return decision == .runHere && !mayRunWithoutLock(request, arguments)
            ? schedule(index, .lockedKey, write) : decision
    }

    private mutating func send(
        _ request: ScriptRequest, _ call: borrowing Call, to core: CoreID, _ decision: Pipeline.Decision
    ) {
        // Its messages may be delivered while it runs, and must not pass the events of this core's earlier writes.
        if request.script.mayPublish, !own.shard.events.isEmpty { flushMessages() }
        if case .send(let permit) = decision {
            if core != base.id { base.statistics.counters.hops &+= 1 }
            let lane = base.outbox.lane(to: core, permit)
            // The recipient works off fenced mail in one go anyway.
            base.outbox.request(call, request, in: lane, sharesBatch: base.office.needsFence)
            // It may have to wait for the block of its batch, which must then await no request behind it.
            if !request.mayJoinBlock, !base.isInCluster { base.outbox.seal(lane) }
        } else {
            assert(request.isExclusive, "a script for one shard runs at once or travels")
            launch(holdShards(for: (request, RequestCopy(call.arguments)), on: core, shards: .all))
        }
    }

    /// For a script or command that runs on this core.
    func shardsNeeded(by command: CommandID, _ arguments: Arguments, reach: KeyReach) -> ShardSet {
        guard reach == .declared else { return .all }
        var shards = ShardSet(base.id)
        for key in command.keyIndices(in: arguments) {
            shards.insert(base.owner(of: arguments[key]), coreCount: base.coreCount)
        }
        return shards
    }

    /// Narrows `transaction.shards` to what the scripts among its commands need. Returns the shards of all its commands.
    @discardableResult
    mutating func chooseShards(of transaction: Transaction, for commands: borrowing HopBatch.Body) -> ShardSet
    {
        let functions = scripting.code.currentFunctions()
        var (ofScripts, all, keys) = (ShardSet(base.id), ShardSet(base.id), [Locks.Key]?.some([]))
        for place in commands.requests.indices where base.coreCount > 1 {
            let request = commands.requests[place]
            let (command, arguments) = (request.command, commands.arguments(of: request))
            let reach =
                command.runsScript
                ? scripting.code.reach(of: command, named: arguments[1], among: functions) : .declared
            var needed = ShardSet(base.id)
            for key in command.keyIndices(in: arguments) {
                needed.insert(base.owner(of: arguments[key]), coreCount: base.coreCount)
                keys?.append(Locks.Key(hash: own.shard.hash(arguments[key]).rawValue))
            }
            if reach != .declared { (needed, keys) = (.all, nil) }
            all = all.union(needed, coreCount: base.coreCount)
            if command.runsScript { ofScripts = ofScripts.union(needed, coreCount: base.coreCount) }
        }
        (transaction.functions, transaction.shards, transaction.declaredKeys) = (functions, ofScripts, keys)
        return all
    }

    /// Whether the script needs no shard but that core's.
    private func fits(on core: CoreID, _ request: ScriptRequest, _ arguments: Arguments) -> Bool {
        for key in 3..<(3 + request.keyCount) where key > 3 && base.owner(of: arguments[key]) != core {
            return false
        }
        return request.script.staysWithItsKeys(
            arguments, keyCount: request.keyCount, isInCluster: cluster.isOn,
            trustsHashTags: base.tuning.scripts.trustsHashTags)
    }

    // MARK: Which script

    private mutating func request(_ index: ConnectionIndex, _ call: borrowing Call) throws(ScriptError)
        -> ScriptRequest
    {
        let pinned = call.flags.contains(.holdsKeys) ? clients.connections[index].transaction?.functions : nil
        let (script, keyCount) = try scripting.code.find(
            call.command, call.arguments, scriptLimits, among: pinned)
        var request = ScriptRequest(
            script: script, command: call.command, keyCount: keyCount, database: call.database,
            version: clients.connections[index].reply.version, flags: call.flags, origin: base.id,
            caller: clients.connections[index].socket)
        if clients.connections[index].flags.contains(.restricted) {
            request.user = clients.user(of: index, base)
        }
        if base.tuning.limitsClients {
            request.replyBytesMax = replyBytesMax(for: clients.connections[index].flags)
        }
        request.marksError = clients.connections[index].flags.marksScriptError
        request.isTLS = clients.connections[index].flags.contains(.tls)
        request.isProxied = clients.connections[index].flags.contains(.shared)
        if let tracker = tracker(of: index) {
            (request.tracksReads, request.mayBorrowShards) = (tracker.tracksReads, tracker.isKnownToAllCores)
        }
        if cluster.isOn, case .checkedCore = cluster.target {
            request.checksKeys = (
                clients.connections[index].flags.contains(.corePort), clients.usesOtherPort(index, base)
            )
        }
        return request
    }

    private func replyBytesMax(for flags: Connection.Flags) -> Int {
        guard flags.isDisjoint(with: .unlimited) else { return 0 }
        let output = Int(clamping: base.tuning.outputLimit(of: flags).hardBytes)
        let memory = flags.contains(.noEvict) ? 0 : base.tuning.clientBytesMax
        let limit = output > 0 && memory > 0 ? min(output, memory) : max(output, memory)
        return limit > 0 ? max(limit, OutputSize.worthChecking) : 0
    }

    package var scriptLimits: CoreScripts.Limits {
        CoreScripts.Limits(
            interpreterBytes: base.tuning.scripts.memoryLimit, maxMemory: replication.configuredMaxMemory,
            isRunning: scripting.suspended != nil)
    }

    // MARK: Whether it may run

    /// What a transaction's scripts need: `write` if one may write, `denyOOM` if one cannot start on a full node.
    mutating func needs(ofScriptsIn requests: borrowing HopBatch.Body) -> CommandFlags {
        var needs: CommandFlags = []
        for place in requests.requests.indices {
            let request = requests.requests[place]
            needs.formUnion(scripting.code.needs(of: request.command, requests.arguments(of: request)))
        }
        return needs
    }

    /// Throws a refusal; returns how the caller goes on if it has to wait. A script without a shebang line is refused
    /// only when it tries to write.
    private mutating func admit(
        _ request: inout ScriptRequest, _ index: ConnectionIndex, _ call: borrowing Call
    ) throws(ScriptError) -> Progress? {
        guard scripting.client != nil else { throw ScriptError("ERR this node runs no scripts") }
        let flags = request.script.flags
        let declaresWrites = flags.declaresWrites
        try request.checkFlags(isInCluster: cluster.isOn)
        guard !base.conditions.isEmpty || pause.isActive || snapshots.isWalking || own.isOverMemory(base)
        else { return nil }
        var needs: CommandFlags = declaresWrites ? .scriptWrite : .unrefused
        if !flags.contains(.allowStale) { needs.remove(.stale) }
        var demand = demand(
            needs, pausesAs: request.isReadOnly || !clients.isPausable(index, call.command) ? nil : .write)
        if !request.isReadOnly, own.isOverMemory(base), !flags.contains(.allowOOM) {
            let bytes = PendingWrite.bytesBrought(byteCount: call.arguments.byteCount, keys: request.keyCount)
            demand.write = PendingWrite(.request, bytes: bytes)
            let keys = call.command.keyIndices(in: call.arguments)
            demand.write?.groups = own.memory.groups.limitedGroups(
                of: keys, in: call.arguments, on: own.shard)
            demand.mayWriteAnyGroup = request.script.reach != .declared && !call.flags.contains(.holdsKeys)
            if !call.flags.contains(.holdsKeys) { demand.sender = index }
        }
        let isInTransaction = call.flags.contains(.holdsKeys)
        let admission = admit(demand)
        if let waiting = waitForReplies(index, before: admission) { return waiting }
        switch admission {
        case .admitted: return nil
        // Its first write to a full group is refused, if it gets there.
        case .lacksMemory(let refusal) where refusal.limit != .all: return nil
        case .refused(let error): throw ScriptError(error)
        case .paused: return waitForEndOfPause(index, call.command)
        case .later(let place): return isInTransaction ? nil : clients.postpone(index, at: place)
        // A transaction that had room when it began runs to its end.
        case .lacksMemory
        where isInTransaction && clients.connections[index].transaction?.lacksMemory == false:
            return nil
        case .lacksMemory:
            if declaresWrites { throw ScriptError("\(Refusal.outOfMemory)") }
            request.lacksMemory = true
            return nil
        }
    }
}

extension ScriptRequest {
    /// Its keys are known, and all that it does to the journal is to write them.
    var mayJoinBlock: Bool { script.reach == .declared && !script.mayPublish && !isExclusive }
}
