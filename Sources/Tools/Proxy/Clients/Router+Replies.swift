import CShims
import Reactor
import Wire

// Gives each client its replies in the order of its requests.
extension Router {
    /// Adds a reply that the proxy makes itself.
    func answer(_ client: Client, _ body: (inout ReplyWriter) -> Void) {
        var reply = ByteBuffer()
        reply.write(client.version, body)
        answer(client, bytes: reply.bytes)
    }

    func answer(_ client: Client, bytes: RawSpan) {
        guard !client.isClosed else { return }
        let request = makeRequest(for: client)
        client.enqueue(request, nil, bytes: 0)
        complete(request, bytes: bytes)
    }

    func complete(_ request: Request, _ body: (inout ReplyWriter) -> Void) {
        var reply = ByteBuffer()
        reply.write(request.state.version, body)
        complete(request, bytes: reply.bytes)
    }

    func fail(_ request: Request, _ error: String) { complete(request) { $0.error(error) } }

    /// Ends a request, which the caller must not use again.
    func complete(_ request: Request, bytes: RawSpan) {
        if request.state.isMessage { settleRefusedMessages(before: request, isHeld: false) }
        let whole = request.detailsIfAny?.parent.take()
        if let takeReply = request.detailsIfAny?.takesReply.take() { return takeReply(bytes.copied()) }
        guard let client = request.client, !client.isClosed else { return }
        if request.state.scriptUse != nil { client.scriptEndedAt = now }
        if let waits = request.detailsIfAny?.readWaits {
            return receive(bytes, to: request, for: waits, of: client)
        }
        client.lastReplyBytes = bytes.byteCount
        if request.state.kind != .plain, !bytes.isEmpty, bytes.byte(at: 0) == UInt8(ascii: "-") {
            // The session is not in the state that the proxy has recorded.
            if request.details.subscription != nil { client.isQuitting = true }
            client.watch?.isBroken = true
        }
        if client.pending.first === request, !request.state.isStale {
            write(bytes, of: request, to: client)
            retire(request, of: client)
        } else {
            request.reply.append(bytes)
            request.state.isDone = true
            client.heldReplyBytes += bytes.byteCount + Client.requestOverheadBytes
        }
        if let whole {
            whole.state.retries += request.state.retries
            whole.details.partsLeft -= 1
            if whole.details.partsLeft == 0 { return mergeParts(of: whole) }
        }
        writeFinishedReplies(to: client)
    }

    /// The reply to the client's first pending request has been written.
    @inline(__always)
    private func retire(_ request: Request, of client: Client) {
        client.dequeue(request)
        noteLatency(of: request, for: client)
        if let late = request.detailsIfAny?.lateInvalidation { deliver(late, for: client) }
        recycle(request)
    }

    func mergeParts(of whole: Request) {
        guard let client = whole.client, staysWithinLimit(client) else { return }
        if let split = whole.details.split, beginNextStage(of: split, whole) { return }
        if let step = whole.details.scan { return advance(step, whole, replies: takeReplies(of: whole)) }
        var reply = mergedReply(of: whole)
        trimHeap(after: reply.count)
        if isLarge(reply.count), client.pending.first === whole, !whole.state.isStale,
            whole.state.kind == .plain
        {
            write(moving: &reply, of: whole, to: client)
        }
        complete(whole, bytes: reply.bytes)
    }

    private func isLarge(_ bytes: Int) -> Bool { bytes > memory.share / 8 }

    /// The heap would keep the memory of a large reply's parts, while their next copy gets memory of its own.
    private func trimHeap(after bytes: Int) { if isLarge(bytes) { _ = malloc_trim(0) } }

    /// Those of the parts that have one. They stop counting against the client's limit.
    private func takeReplies(of whole: Request) -> [[UInt8]] {
        var replies: [[UInt8]] = []
        for part in whole.details.parts {
            if !part.reply.isEmpty { replies.append(part.reply.array) }
            releaseReply(of: part)
        }
        return replies
    }

    /// No larger than the parts, which have been counted against the client's limit and are freed here.
    private func mergedReply(of whole: Request) -> ByteBuffer {
        let replies = takeReplies(of: whole)
        var reply = ByteBuffer()
        let bytes = replies.reduce(0) { $0 + $1.count }
        trimHeap(after: bytes)
        reply.reserve(bytes)
        reply.write(whole.state.version) { writer in
            if whole.details.merge.write(replies, into: &writer) { return }
            writer.buffer.removeAll()
            writer.error("ERR the proxy got no usable reply from a node")
        }
        return reply
    }

    private func releaseReply(of request: Request) {
        request.client?.heldReplyBytes -= request.reply.count + Client.requestOverheadBytes
        request.reply.clear(keeping: 4096)
        request.state.isDone = false
    }

    private func writeFinishedReplies(to client: Client) {
        while let request = client.pending.first, request.state.isDone {
            if request.state.isStale, !holdsLease(request) {
                repeatRead(request)
                continue
            }
            write(contentsOf: request.reply, of: request, to: client)
            releaseReply(of: request)
            retire(request, of: client)
        }
        guard staysWithinLimit(client) else { return }
        schedule(client)
        if client.isStalled || client.deferredCount > 0 || client.isQuitting || client.hasEndedInput
            || !client.postponed.isEmpty
        {
            resumeLater(client)
        }
    }

    /// Closes a client whose unread replies exceed its limit. Returns whether it is still open.
    func staysWithinLimit(_ client: Client) -> Bool {
        let limit = client.isAuthenticated ? options.clientBytesMax : BeforeLogin.outputBytesMax
        if !client.isClosed, client.unreadBytes > limit {
            warn(
                "closed client \(client.id): its unread replies exceed \(client.isAuthenticated ? "\(limit >> 20) MiB" : "the limit before a login")"
            )
            close(client)
        }
        return !client.isClosed
    }

    private func repeatRead(_ request: Request) {
        releaseReply(of: request)
        request.state.isStale = false
        request.state.retries += 1
        begin(request)
    }
}
