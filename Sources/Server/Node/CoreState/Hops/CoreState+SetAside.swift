import Commands
import Reactor
import Wire

// Requests in a batch that cannot run yet, because a step has locked their keys.
extension CoreState {
    /// Runs a request that was set aside, and sends its reply in a batch of its own.
    mutating func serveWaiting(_ batch: HopBatch) {
        // It has been refused meanwhile.
        guard !batch.body.isEmpty else { return }
        noteSituation(
            "a write has waited for a lock on a full core with nothing to evict",
            if: batch.body.requests[0].needsMemory && own.isOverMemory(base) && own.shard.evictableCount == 0)
        base.followTime(to: Cycles.now())
        let stopped = (batch.waveTime.take() ?? base.expiryPins.timeOfWave(since: batch.mark)).map {
            base.clock.stop(at: $0)
        }
        batch.body.mayPin = true
        if batch.block != nil { own.blocks.unservedCount -= 1 }
        let mayJoin = own.beginServing(batch, hasWaited: true)
        serveAll(&batch.body, of: batch.origin, mayWait: false, mayJoin: mayJoin)
        own.leaveBlock(base)
        base.expiryPins.end(batch.expiryPin.take())
        if let stopped {
            base.clock.resume(stopped)
            // Blocked clients were not served while the clock was stopped.
            serveWaiters()
        }
        if mayJoin { own.endServing(batch, base) }
        base.outbox.post(.replies(batch), to: batch.origin)
    }

    /// Gives each request of a batch a reply in place of running it.
    mutating func refuseAll(
        _ body: inout HopBatch.Body, _ write: (inout CoreState, HopRequest, inout ReplyWriter) -> Void
    ) {
        for index in body.requests.indices {
            if !body.requests[index].isServedApart { refuse(at: index, &body, write) }
            body.endReply()
        }
    }

    mutating func refuseAll(_ body: inout HopBatch.Body, with error: String) {
        refuseAll(&body) { $0.write(error, refusing: $1, to: &$2) }
    }

    mutating func refuse(at index: Int, _ body: inout HopBatch.Body, with error: String) {
        refuse(at: index, &body) { $0.write(error, refusing: $1, to: &$2) }
    }

    private mutating func refuse(
        at index: Int, _ body: inout HopBatch.Body,
        _ write: (inout CoreState, HopRequest, inout ReplyWriter) -> Void
    ) {
        var reply = ReplyWriter(version: body.requests[index].version)
        write(&self, body.requests[index], &reply)
        body.replies.buffer.append(reply.buffer.bytes)
        body.requests[index].isRefused = true
        for queued in body.group(at: index).dropFirst() { body.requests[queued].asker = .nobody }
        if case .exec(_, let watched) = body.attachment(of: body.requests[index]) {
            // Checking the watches also removes them.
            _ = hasChanged(watched)
        }
    }

    private mutating func write(_ error: String, refusing request: HopRequest, to reply: inout ReplyWriter) {
        reply.error(request.command == .exec ? Refusal.discarded(error) : error)
        if request.asker.isWholeCall { base.noteRefusal(of: request.command, reply: reply.buffer.bytes) }
    }
}
