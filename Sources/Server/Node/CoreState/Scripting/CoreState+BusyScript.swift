import Commands
import Hooks
import Reactor
import Scripting
import Wire

// Scripts that take long: they can be killed, and after `busy-reply-threshold` other clients get BUSY.
extension CoreState {
    /// Between the time slices of a script that has run for so long.
    mutating func watchLongScript(_ run: inout RunningScript, millis: UInt64) {
        if !run.isLong, let copy = run.arguments {
            run.isLong = true
            let command = (0..<copy.ranges.count).map { copy.arguments[$0].copied() }
            var entry = LongScripts.Entry(
                run.request.script, command: command, startedMillis: run.time.now.rawValue,
                hasWritten: run.hasWritten)
            entry.caller = (run.request.origin, run.request.caller)
            base.node.scripting.running.add(entry, on: base.id.index)
            followBusyScripts()
            if base.coreCount > 1, run.request.script.reach == .declared {
                narrowLocks(of: run, copy.arguments)
            }
        }
        guard !run.isOverdue, base.tuning.scripts.busyMillis > 0, millis >= base.tuning.scripts.busyMillis
        else {
            return
        }
        run.isOverdue = true
        base.node.scripting.running.markOverdue(on: base.id.index)
        base.logger.warning(
            "script \(String(decoding: run.request.script.name, as: UTF8.self)) has run for \(millis) ms; other clients get BUSY"
        )
        base.tellAllCores { $0.followBusyScripts() }
    }

    /// A long script that uses only declared keys keeps those, and frees the rest of its shards. Each shard locks all of the keys:
    /// the running core finds a command's journal block by its key, and no other script can start where a key is held.
    private mutating func narrowLocks(of run: RunningScript, _ arguments: Arguments) {
        let isQueued = run.request.flags.contains(.holdsKeys)
        guard let holder = run.holder, holder.lockedKeys == nil, let step = holder.step,
            let keys = isQueued
                ? holder.transaction?.declaredKeys : own.declaredKeys(of: run.request.command, arguments),
            !keys.isEmpty
        else { return }
        holder.lockedKeys = Set(keys)
        if step.work.heldLocks === scripting.stepHolder { exclusive.end() }
        for part in step.parts where part.keyIndices == nil {
            base.tell(part.core) { $0.narrow(step, to: keys) }
        }
    }

    mutating func forgetLongScript(_ run: RunningScript) {
        base.node.scripting.running.remove(on: base.id.index)
        followBusyScripts()
        if run.isOverdue { base.tellAllCores { $0.followBusyScripts() } }
    }

    private mutating func followBusyScripts() {
        if mustYieldToScript {
            base.conditions.insert(.busyScript)
        } else {
            base.conditions.remove(.busyScript)
        }
        if pause.isForTransaction { clients.letPausedGo() }
    }

    /// With one core, commands such as CONFIG SET count on nothing else being under way, so they wait for any
    /// suspended script.
    var mustYieldToScript: Bool {
        base.coreCount == 1
            ? base.node.scripting.running.oldest != nil : base.node.scripting.running.busyError != nil
    }

    // MARK: What was waiting already

    /// In each turn while a script is overdue: answers BUSY to all that waits for keys here. Its place stays in the lock table, empty.
    @inline(never)
    mutating func refuseWaiters() {
        guard own.locks.hasSteps || exclusive.hasWaiting || !own.blocks.held.isEmpty,
            let error = base.node.scripting.running.busyError
        else {
            return
        }
        // Their requests are admitted again.
        while let (client, _) = exclusive.dequeue() { clients.unblock(client) }
        // A request behind its own client's script is not kept waiting by somebody else.
        let callers = base.node.scripting.running.callers
        func isCaller(_ client: SocketID?, on core: CoreID) -> Bool {
            callers.contains { $0.core == core && $0.socket == client }
        }
        for visitor in own.locks.visitors {
            switch visitor {
            case .step(let step):
                guard step.part(of: base.id).state == .waiting else { continue }
                if !isCaller(step.client.socket, on: step.origin) { refuse(step, with: error) }
            case .request(let batch):
                if !isCaller(batch.body.requests.first?.asker.client, on: batch.origin) {
                    refuse(batch, with: error)
                }
            }
        }
        for case (_, .replies(let batch), _) in own.blocks.held {
            for index in batch.body.requests.indices {
                let request = batch.body.requests[index]
                guard request.isHeld, !request.isServedApart, !request.mayWrite, !request.isRefusalExempt,
                    let client = request.asker.client, !isCaller(client, on: base.id)
                else { continue }
                refuse(heldReadAt: index, of: batch, with: error)
            }
        }
        deliverToSelf()
    }

    /// A read has seen a write whose block awaits the script. Its reply may never leave, and it has changed nothing.
    private mutating func refuse(heldReadAt index: Int, of batch: HopBatch, with error: String) {
        own.endPins(of: batch.body.pins(at: index) ?? [], &base)
        let single = HopBatch(origin: base.id)
        single.body.take(index, from: &batch.body)
        for place in single.body.requests.indices { single.body.requests[place].answerCount = 0 }
        refuseAll(&single.body, with: error)
        base.outbox.post(.replies(single), to: base.id)
    }

    private mutating func refuse(_ step: Step, with error: String) {
        let part = step.part(of: base.id)
        guard step.isRefusable else { return }
        // What has written on another core has to finish.
        guard step.settle(.isRefused) != .runs else { return }
        (part.state, part.error) = (.refused, error)
        base.outbox.post(.step(.answer(.busy), step), to: step.origin)
    }

    private mutating func refuse(_ waiting: HopBatch, with error: String) {
        guard !waiting.body.isEmpty, !waiting.body.requests.contains(where: \.isRefusalExempt) else { return }
        base.expiryPins.end(waiting.expiryPin.take())
        own.endStay(in: waiting.block.take())
        let batch = HopBatch(origin: waiting.origin)
        swap(&batch.body, &waiting.body)
        refuseAll(&batch.body, with: error)
        base.outbox.post(.replies(batch), to: batch.origin)
    }

    /// A script has waited for the shards that `hold` was to get.
    mutating func refuse(_ script: ScriptRequest, under hold: HeldLocks, with error: String) {
        own.endStay(in: hold.block)
        letGo(of: hold)
        let (command, caller, ticket) = (script.command, script.caller, script.ticket)
        base.tell(script.origin) { $0.refuseWaiting(command, of: caller, ticket: ticket, with: error) }
    }

    /// Answers a request that has its place among the replies with an error.
    mutating func refuseWaiting(
        _ command: CommandID?, of client: SocketID, ticket: UInt32, with error: String
    ) {
        var reply = ReplyWriter(version: .v2)
        reply.error(command == .exec ? Refusal.discarded(error) : error)
        base.noteRefusal(of: command, reply: reply.buffer.bytes)
        fulfil(client, ticket: ticket, with: reply.buffer.bytes)
    }
}

extension HopRequest {
    /// A primary's commands and WATCH are never refused, and the repeat of a waiting read has no place for an error. Other shards
    /// run their shares of a write.
    fileprivate var isRefusalExempt: Bool {
        switch asker {
        case .watching, .waitingRead: true
        case .share where writes: true
        default: flags.contains(.replays)
        }
    }
}
