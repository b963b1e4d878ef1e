import Bounds
import Commands
import Hooks
import Reactor
import Scripting
import Service
import Wire

// A script on the core that runs it: its locks, its time slices, its end.
extension CoreState {
    /// How long a script runs before the core looks at its clients and its mail.
    private static var sliceMillis: UInt64 { Bound.varied(5, atLeast: 1) }

    /// Makes the script client, on a socket ID that the ring gives to nobody else.
    mutating func openScriptClient(on socket: SocketID) {
        let index = socket.index
        clients.connections.makePlace(index)
        clients.connections[index] = Connection(socket: socket, id: .max, now: base.now.rawValue)
        clients.connections[index].open(through: .script)
        scripting.client = index
    }

    var scriptClient: ConnectionIndex {
        guard let index = scripting.client else {
            preconditionFailure("a script runs on a core without a script client")
        }
        return index
    }

    // MARK: Locks

    /// A step that holds whole shards for a script that runs on `core`.
    /// - Parameter script: what begins when they are held; nil for an exclusive step.
    func holdShards(for script: (ScriptRequest, RequestCopy)?, on core: CoreID, shards: ShardSet) -> Step {
        let hold = HeldLocks(shards)
        let parts = shards.members(coreCount: base.coreCount).map { Part(core: $0) }
        hold.script = script
        let step = Step(.hold(hold), parts: parts, isWrite: true, origin: core, at: base.now)
        hold.step = step
        return step
    }

    /// Runs a script that needs only this shard, behind the steps that hold keys of it. Returns whether it has ended.
    @discardableResult
    mutating func runLocalScript(
        _ request: ScriptRequest, _ arguments: Arguments, in block: WaveBlock? = nil, replying: ScriptReplying
    ) -> Bool {
        var request = request
        guard mayRunWithoutLock(request, arguments, passesMarks: block != nil) else {
            let step = holdShards(
                for: (request, RequestCopy(arguments)), on: base.id, shards: ShardSet(base.id))
            step.work.heldLocks?.block = block
            launch(step, isDirect: true)
            return false
        }
        judge(&request, arguments)
        base.followTime(to: Cycles.now())
        return runScript(request, arguments, under: nil, in: block, replying: replying)
    }

    /// Runs the script for which a hold has got its shards.
    mutating func beginScript(under hold: HeldLocks) {
        guard var request = hold.script?.request, let copy = hold.script.take()?.arguments else {
            preconditionFailure("the hold is for a script")
        }
        let place = hold.step?.part(of: base.id).place
        own.locks.setUnused(true, place)
        judge(&request, copy.arguments)
        own.locks.setUnused(false, place)
        base.followTime(to: Cycles.now())
        runScript(request, copy.arguments, under: hold, in: hold.block, replying: .later)
    }

    /// Whether a script of this shard could take what it needs at once, should it have to stop halfway.
    func mayRunWithoutLock(_ request: ScriptRequest, _ arguments: Arguments, passesMarks: Bool = false)
        -> Bool
    {
        guard passesMarks ? own.locks.hasSteps : !own.locks.isIdle else { return true }
        // A core runs one script at a time, and a step that has kept only its keys may have more to run.
        guard request.script.reach == .declared, request.keyCount > 0, scripting.suspended == nil,
            scripting.narrowed?.state != .holding,
            request.isReadOnly || !own.locks.mustQueue(LockKey(writesOf: request.caller, on: request.origin))
        else { return false }
        for index in 3..<(3 + request.keyCount) {
            let key = LockKey(hash: own.shard.hash(arguments[index]).rawValue)
            if passesMarks ? own.locks.mustQueue(key) : own.locks.isLocked(key) { return false }
        }
        return true
    }

    /// A script among the requests of another core. If it does not end at once, its reply travels alone.
    mutating func serve(_ script: ScriptRequest, at index: Int, _ body: inout HopBatch.Body) {
        let request = body.requests[index]
        if script.mayJoinBlock, own.blocks.batch.block == nil, !own.locks.marks.isEmpty,
            own.locks.marks.contains(anyOf: own.declaredKeys(of: script.command, body.arguments(of: request)))
        {
            own.makeBlock(base)
        }
        let block = script.mayJoinBlock ? own.beginStay() : nil
        guard runLocalScript(script, body.arguments(of: request), in: block, replying: .inBatch) else {
            return body.requests[index].asker = .nobody
        }
        body.requests[index].isHeld = block != nil
        body.replies.raw(scripting.reply.buffer.bytes)
        body.requests[index].writes = scripting.hasWritten
    }

    /// Takes the shard for a script that has run without a lock so far.
    mutating func holdShard(for run: inout RunningScript) {
        guard run.holder == nil else { return }
        let hold = HeldLocks(ShardSet(base.id))
        lockOwnShard(for: hold, of: .none, at: run.time, only: run.keysBesideSteps)
        (run.holder, clients.connections[scriptClient].heldLocks) = (hold, hold)
    }

    /// Takes this core's shard, or some keys of it, at once. Nobody holds them.
    mutating func lockOwnShard(
        for hold: HeldLocks, of client: SocketID, at time: RequestTime, only keys: [Locks.Key]? = nil
    ) {
        let part = Part(core: base.id, keyIndices: keys == nil ? nil : [])
        let step = Step(
            .hold(hold), parts: [part], isWrite: true, origin: base.id, at: base.now,
            answering: (client, 0, .v2))
        let (place, holds) = own.locks.announce(step, keys: keys)
        (part.place, hold.step) = (place, step)
        precondition(holds, "a script without a lock runs only while nobody holds what it needs")
        (part.state, hold.time) = (.holding, time)
        _ = step.handle(.answered(.done), on: base.id)
        part.looked = time.now
        part.expiryPin = base.expiryPins.begin(at: time.now, isFenced: false)
        base.node.multiWrites.begin(on: base.id)
        own.joinBlock(of: step, part)
        step.audience = part.audience
        own.endCollecting(for: step, base)
    }

    // MARK: Running

    /// Begins a script. Returns whether it has ended; if not, it is `scripting.suspended`.
    @discardableResult
    mutating func runScript(
        _ request: consuming ScriptRequest, _ arguments: Arguments, under holder: HeldLocks?,
        in block: WaveBlock? = nil, replying: ScriptReplying
    ) -> Bool {
        precondition(scripting.suspended == nil, "a core runs one script at a time")
        let interpreter = scripting.code.idleInterpreter(
            for: request.script, limit: base.tuning.scripts.memoryLimit)
        // A script in a transaction has the transaction's time.
        let time =
            holder.map { $0.transaction != nil ? $0.time : base.clock.time(at: $0.time.now) }
            ?? base.clock.time
        var run = RunningScript(
            request: consume request, interpreter: interpreter, time: time,
            beganCycles: Cycles.now(),
            holder: holder)
        run.block = block
        if let block { own.mark(own.declaredKeys(of: run.request.command, arguments), in: block) }
        if holder == nil, own.locks.hasSteps {
            run.keysBesideSteps = (3..<(3 + run.request.keyCount)).map {
                Locks.Key(hash: own.shard.hash(arguments[$0]).rawValue)
            }
        }
        let client = scriptClient
        clients.connections[client].beginScript(
            in: run.request.database, holding: holder, isTLS: run.request.isTLS)
        clients.scriptTime = nil
        lending.isAllowed = base.coreCount > 1 && run.request.isExclusive && run.request.mayBorrowShards
        scripting.reply.buffer.removeAll(
            keepingCapacity: scripting.reply.buffer.capacity <= Bound.varied(64 << 10, atLeast: 1))
        if cluster.isOn, run.request.keyCount > 0 {
            let slot = Slot.of(key: arguments[3])
            run.slot = slot
            refreshRoutes(for: Int(slot.rawValue))
            if cluster.routes.table.isMoving(Int(slot.rawValue)) {
                for key in 3..<(3 + run.request.keyCount) { run.foundKeys.insert(arguments[key].copied()) }
                run.isInMovingSlot = true
            }
        }
        if holder == nil, own.effects.isOn { own.swapCollector(base) }
        do throws(ScriptError) {
            if let check = run.request.checksKeys {
                let call = Call(
                    run.request.command, arguments, hash: .none, database: run.request.database,
                    now: base.now,
                    flags: check.isOnCorePort ? .redirectsToCore : [])
                if let error = redirection(of: call, usesOtherPort: check.usesOtherPort) {
                    run.request.marksError = false
                    throw ScriptError(error)
                }
            }
            if run.request.lacksMemory, run.request.script.flags.declaresWrites {
                run.request.marksError = false
                throw ScriptError("\(Refusal.outOfMemory)")
            }
            // A forced failover does not wait for scripts that are on their way.
            if let route = run.request.ownedRoute, !cluster.routes.table.served.contains(route.slot),
                case .refuse(let error) = cluster.routes.table.verdict(on: route)
            {
                run.request.marksError = false
                throw ScriptError(error)
            }
            run.next = .event(
                try run.interpreter.run(
                    run.request.script, arguments, keyCount: run.request.keyCount,
                    version: run.request.version,
                    replyBytesMax: run.request.replyBytesMax))
            guard runSlice(of: &run, from: run.beganCycles) else {
                run.arguments = RequestCopy(arguments)
                suspend(run)
                return false
            }
        } catch {
            scripting.reply.error(error.text)
        }
        finish(&run, arguments, replying: replying)
        return true
    }

    /// The suspended script waits neither for a reply nor for shards.
    var mayContinueScript: Bool { clients.connections[scriptClient].order.isEmpty && !lending.isAsking }

    /// Once a turn, while a script is suspended.
    @inline(never)
    mutating func continueScript() {
        if lending.borrower == .answered { takeShards() }
        let mayContinue = mayContinueScript
        guard var run = scripting.suspended.take(), let copy = run.arguments else { return }
        var hasEnded = false
        if mayContinue {
            if run.isLong, base.node.scripting.running.isKilled(on: base.id.index) {
                run.interpreter.abandon()
                clearScriptClient()
                let command = run.request.script.isFunction ? "FUNCTION" : "SCRIPT"
                scripting.reply.error("ERR Script killed by user with \(command) KILL...")
                hasEnded = true
            } else {
                hasEnded = runSlice(of: &run, from: Cycles.now())
            }
        }
        if hasEnded { finish(&run, copy.arguments, replying: .later) } else { suspend(run) }
        deliverToSelf()
    }

    /// Answers the script's events until it ends, with its reply in `scripting.reply`, or has to stop.
    private mutating func runSlice(of run: inout RunningScript, from start: UInt64) -> Bool {
        let stopped = base.clock.stop(at: run.time)
        defer { base.clock.resume(stopped) }
        let (length, isEndless) = base.tuning.milliCycles.multipliedReportingOverflow(by: Self.sliceMillis)
        base.statistics.cyclesMark = start
        while true {
            guard case .event(let event) = run.next else {
                guard clients.connections[scriptClient].order.isEmpty else { return false }
                run.next = .event(passReply(to: run.interpreter))
                continue
            }
            if case .finished = event { break }
            // Each command moves the mark.
            if !isEndless, base.statistics.cyclesMark &- start > length { return false }
            guard answer(event, of: &run) else { return false }
        }
        run.interpreter.writeReply(to: &scripting.reply)
        run.repeatsError = run.interpreter.repeatsError
        run.interpreter.trim()
        return true
    }

    private mutating func suspend(_ stopped: RunningScript) {
        var run = stopped
        holdShard(for: &run)
        let millis = (Cycles.now() &- run.beganCycles) / base.tuning.milliCycles
        if millis >= Self.sliceMillis { watchLongScript(&run, millis: millis) }
        scripting.suspended = run
    }

    // MARK: The end

    private mutating func finish(_ run: inout RunningScript, _ arguments: Arguments, replying: ScriptReplying)
    {
        let (caller, ticket, origin) = (run.request.caller, run.request.ticket, run.request.origin)
        if run.isLong { forgetLongScript(run) }
        release(run)
        var reply = ReplyWriter()
        swap(&reply, &scripting.reply)
        defer { swap(&reply, &scripting.reply) }
        note(run, arguments, reply: reply.buffer.bytes)
        if run.request.marksError { reply.markScriptError() }
        let hasWritten = run.hasWritten
        switch replying {
        case .atOnce:
            let index = caller.index
            if hasWritten { noteWrite(index) }
            let start = clients.beginReply(index)
            clients.connections[index].reply.raw(reply.buffer.bytes)
            endReply(index, since: start)
        case .inBatch: scripting.hasWritten = hasWritten
        case .later where origin == base.id && run.block == nil:
            deliverScriptReply(reply.buffer.bytes, to: caller, ticket: ticket, hasWritten: hasWritten)
        case .later:
            let bytes = reply.buffer.bytes.copied()
            tell(origin, after: run.block) {
                $0.deliverScriptReply(bytes.span.raw, to: caller, ticket: ticket, hasWritten: hasWritten)
            }
        }
        if run.holder == nil, own.shard.awaited.hasWritten { serveWaiters() }
    }

    package mutating func deliverScriptReply(
        _ reply: RawSpan, to caller: SocketID, ticket: UInt32, hasWritten: Bool
    ) {
        if hasWritten { noteWrite(of: caller) }
        fulfil(caller, ticket: ticket, with: reply)
    }

    /// The script's writes go to the journal as one block, and its shards are free unless EXEC holds them.
    private mutating func release(_ run: RunningScript) {
        let client = scriptClient
        clients.connections[client].heldLocks = nil
        if !lending.loans.declined.isEmpty { lending.loans.declined = [] }
        if run.request.flags.contains(.holdsKeys) {
            guard run.hasPublished, let messages = pubsub.deferredCommands.removeValue(forKey: client) else {
                return
            }
            return pubsub.deferredCommands[run.request.caller.index, default: []] += messages
        }
        if let block = run.block {
            own.endCollecting(for: block, base)
            if let step = run.holder?.step { block.add(step.block, from: own.sourceOfRecords([], base)) }
            own.endStay(in: block)
        }
        if run.holder === scripting.stepHolder, let step = run.holder?.step {
            endScript(of: step)
        } else if let holder = run.holder {
            letGo(of: holder)
        } else if own.journaling.isCollecting {
            own.swapCollector(base)
            own.effects.append(block: own.journaling.spare, at: base.now)
            own.journaling.spare.removeAll()
        }
        if run.hasPublished { sendDeferredMessages(of: client) }
    }

    /// Statistics and the slow log.
    private mutating func note(_ run: RunningScript, _ arguments: Arguments, reply: RawSpan) {
        let (command, caller) = (run.request.command, run.request.caller)
        base.statistics.cyclesMark = Cycles.now()
        let cycles = base.statistics.cyclesMark &- run.beganCycles
        base.noteShared(StatIndex(command), cycles: cycles, reply: reply, countsError: !run.repeatsError)
        let asker = Asker.connection(caller, ticket: 0)
        noteTraffic(command, arguments, cycles, reply.byteCount, of: asker, on: run.request.origin)
        scripting.code.showMemory(after: run.request.script)
        base.followTime(to: base.statistics.cyclesMark)
        guard cycles >= base.tuning.noteworthyCycles else { return }
        base.noteLatency(cycles, command)
        guard base.belongsInSlowLog(cycles, command) else { return }
        guard run.request.origin != base.id else { return logSlow(cycles, command, arguments, of: caller) }
        let copy = RequestCopy(arguments)
        base.tell(run.request.origin) { $0.logSlow(cycles, command, copy.arguments, of: caller) }
    }
}
