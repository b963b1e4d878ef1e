import Wire

// A client may ask for more than the proxy can hold for it, and read it all. So the proxy fetches only so far ahead of the reader:
// further requests stay unparsed, and a large reply to a read that is under way is dropped and fetched again in its turn.
//
// Many clients send their whole pipeline before they read. Their input is therefore still taken in, and once that is large
// they are served regardless, up to `--client-buffer-mb`.
extension Router {
    private var readAheadBytes: Int { min(32 << 20, options.clientBytesMax / 2) }

    /// Whether the client's next request waits until it has read more. Those under way are taken to be like the last one.
    @inline(__always)
    func isAheadOfReader(_ client: Client, unparsedBytes: Int) -> Bool {
        client.unreadBytes + client.pending.count * client.lastReplyBytes > readAheadBytes
            && awaitReader(client, unparsedBytes: unparsedBytes)
    }

    /// Returns false if the client must not be kept waiting.
    private func awaitReader(_ client: Client, unparsedBytes: Int) -> Bool {
        guard unparsedBytes <= options.clientBytesMax / 4 else { return false }
        if client.outputBytes > 0 { (client.awaitsReader, client.awaitsSend) = (true, true) }
        return true
    }

    private func hasRoom(for request: Request, of client: Client) -> Bool {
        client.unreadBytes <= readAheadBytes
            || client.outputBytes == 0 && client.pending.first === request.root
            || !awaitReader(client, unparsedBytes: client.unparsedBytes)
    }

    /// When the reply that is arriving turns out to be large.
    func postponesReply(on backend: Backend, for client: Client) -> Bool {
        guard let request = backend.requests.first, request.client === client, request.state.kind == .plain,
            request.state.isRepeatable, request.state.scriptUse == nil, !request.state.mayBlock,
            backend.skippedReplies == backend.leadingReplies(of: request),
            request.detailsIfAny?.takesReply == nil, request.detailsIfAny?.readWaits == nil,
            // The frame may be an invalidation.
            !backend.servesTracking
        else { return false }
        return !hasRoom(for: request, of: client)
    }

    /// Its reply has been dropped.
    func postpone(_ request: Request, of client: Client) {
        guard !client.isClosed else { return complete(request) { _ in } }
        // Later reads of its client may overtake it.
        request.state.retries += 1
        client.postponed.append(request)
        resumeLater(client)
    }

    /// Fetches the reply that is next in line, if it was dropped and there is room now.
    func resumePostponed(of client: Client) {
        guard let first = client.pending.first, client.postponed.contains(where: { $0.root === first }),
            hasRoom(for: first, of: client)
        else { return }
        let due = client.postponed.filter { $0.root === first }
        client.postponed.removeAll { $0.root === first }
        for request in due {
            request.state.started = now
            dispatch(request)
        }
    }
}
