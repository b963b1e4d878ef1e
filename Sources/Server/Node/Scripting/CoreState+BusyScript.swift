import Commands
import Hooks
import Reactor
import Scripting
import Service
import Wire

// Scripts that take long: they can be killed, and after `busy-reply-threshold` other clients get BUSY.
extension CoreState {
    /// Between the time slices of a script that has run for so long.
    mutating func watchLongScript(_ run: inout RunningScript, millis: UInt64) {
        if !run.isLong, let copy = run.arguments {
            run.isLong = true
            let command = (0..<copy.ranges.count).map { copy.arguments[$0].copied() }
            node.scripting.running.add(
                LongScripts.Entry(
                    run.request.script, command: command, startedMillis: run.time.rawValue,
                    hasWritten: run.hasWritten),
                on: id.index)
            followBusyScripts()
            if coreCount > 1, run.request.script.reach == .declared { narrowLocks(of: run, copy.arguments) }
        }
        guard !run.isOverdue, tuning.scripts.busyMillis > 0, millis >= tuning.scripts.busyMillis else {
            return
        }
        run.isOverdue = true
        node.scripting.running.markOverdue(on: id.index)
        logger.warning(
            "script \(String(decoding: run.request.script.name, as: UTF8.self)) has run for \(millis) ms; other clients get BUSY"
        )
        tellAllCores { $0.followBusyScripts() }
    }

    private func declaredKeys(of command: CommandID, _ arguments: Arguments) -> [Locks.Key] {
        command.keyIndices(in: arguments).map { Locks.Key(hash: shard.hash(arguments[$0]).rawValue) }
    }

    /// A long script that uses only declared keys keeps those, and frees the rest of its shards. Each shard locks all of the keys:
    /// the running core finds a command's journal block by its key, and no other script can start where a key is held.
    private mutating func narrowLocks(of run: RunningScript, _ arguments: Arguments) {
        let isQueued = run.request.flags.contains(.holdsKeys)
        guard let holder = run.holder, holder.lockedKeys == nil, let step = holder.step,
            let keys = isQueued
                ? holder.transaction?.declaredKeys : declaredKeys(of: run.request.command, arguments),
            !keys.isEmpty
        else { return }
        holder.lockedKeys = Set(keys)
        if step.work.hold === scripting.stepHolder { exclusive.end() }
        for part in step.parts where part.keyIndices == nil { tell(part.core) { $0.narrow(step, to: keys) } }
    }

    mutating func forgetLongScript(_ run: RunningScript) {
        node.scripting.running.remove(on: id.index)
        followBusyScripts()
        if run.isOverdue { tellAllCores { $0.followBusyScripts() } }
    }

    private mutating func followBusyScripts() {
        if mustYieldToScript { conditions.insert(.busyScript) } else { conditions.remove(.busyScript) }
        if pause.isForTransaction { letPausedGo() }
    }

    /// With one core, commands such as CONFIG SET count on nothing else being under way, so they wait for any
    /// suspended script.
    var mustYieldToScript: Bool {
        coreCount == 1 ? node.scripting.running.oldest != nil : node.scripting.running.busyError != nil
    }

    // MARK: What was waiting already

    /// In each turn while a script is overdue: answers BUSY to all that waits for keys here. Its place stays in the lock table, empty.
    @inline(never)
    mutating func refuseWaiters() {
        guard !ordering.locks.isIdle || exclusive.hasWaiting, let error = node.scripting.running.busyError
        else {
            return
        }
        // Their requests are admitted again.
        while let client = exclusive.dequeue() { unblock(client) }
        for visitor in ordering.locks.visitors {
            switch visitor {
            case .call(let step): refuse(step, with: error)
            case .request(let batch): refuse(batch, with: error)
            }
        }
        deliverToSelf()
    }

    private mutating func refuse(_ step: Step, with error: String) {
        let part = step.part(of: id)
        guard part.state == .waiting, step.isRefusable else { return }
        // A DEL that has removed keys on another core has to finish.
        let earlier = step.settle(.isRefused)
        guard earlier != .runs else { return }
        part.state = .refused
        // A pair batch has one answer.
        guard earlier == nil || step.work.pairs == nil else { return }
        part.error = error
        outbox.post(.step(.answer(.busy), step), to: step.origin)
    }

    private mutating func refuse(_ waiting: HopBatch, with error: String) {
        guard let request = waiting.body.requests.first,
            !waiting.body.requests.contains(where: \.isRefusalExempt)
        else { return }
        let batch = HopBatch(origin: waiting.origin)
        swap(&batch.body, &waiting.body)
        if case .exec(_, let watched) = batch.body.attachments.first { _ = hasChanged(watched) }
        batch.body.replies.error(request.command == .exec ? Refusal.discarded(error) : error)
        if request.asker.isWholeCall {
            noteRefusal(of: request.command, reply: batch.body.replies.buffer.bytes)
        }
        for index in batch.body.requests.indices {
            if index > 0 { batch.body.requests[index].asker = .nobody }
            batch.body.replyEnds.append(batch.body.replies.buffer.count)
        }
        outbox.post(.replies(batch), to: batch.origin)
    }

    /// A script has waited for the shards that `hold` was to get.
    mutating func refuse(_ script: ScriptRequest, under hold: Hold, with error: String) {
        letGo(of: hold)
        let (command, caller, ticket) = (script.command, script.caller, script.ticket)
        tell(script.origin) { $0.refuseWaiting(command, of: caller, ticket: ticket, with: error) }
    }

    /// Answers a request that has its place among the replies with an error.
    mutating func refuseWaiting(
        _ command: CommandID?, of client: SocketID, ticket: UInt32, with error: String
    ) {
        var reply = ReplyWriter(version: .v2)
        reply.error(command == .exec ? Refusal.discarded(error) : error)
        noteRefusal(of: command, reply: reply.buffer.bytes)
        fulfil(client, ticket: ticket, with: reply.buffer.bytes)
    }

    private mutating func noteRefusal(of command: CommandID?, reply: RawSpan) {
        if let command { statistics.byCommand[Int(StatIndex(command).rawValue)].rejected += 1 }
        statistics.noteError(reply: reply)
    }
}

extension HopRequest {
    /// A primary's commands and WATCH are never refused, and the repeat of a waiting read has no place for an error.
    fileprivate var isRefusalExempt: Bool {
        switch asker {
        case .watching, .waitingRead: true
        default: flags.contains(.replays)
        }
    }
}
