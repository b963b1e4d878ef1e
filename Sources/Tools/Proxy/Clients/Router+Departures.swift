import Reactor

// What a client has sent still runs after it has left, as on a node. Nobody learns the outcome, though, and the application may
// have written newer values since. So its requests end at the first that blocks or is given up, and `--timeout` after it left.
//
// A client that has closed only its sending side still reads its replies, and loses nothing. The two look alike until a reply has been
// sent: only a closed socket answers it with a reset.
extension Router {
    /// A departure may be noticed a tick late, and so may its deadline.
    private static let marginNanos: UInt64 = 100_000_000

    /// The client has closed its side, or its connection is broken. Some of its input may still be unread.
    func noteDeparture(of client: Client) {
        if client.leftAt == nil {
            client.leftAt = now
            departed.append(client)
            client.ownBackends.forEach(passOnDeparture)
        }
        guard let first = client.pending.first else { return }
        if first.state.isBlocked {
            close(client)
        } else if client.discardsOutput, let gaveUpAt = client.gaveUpAt,
            first.state.started <= gaveUpAt || awaitsReset(client)
        {
            dropRequests(of: client, because: "an earlier one got no answer")
        }
    }

    /// Only the node knows whether a command that pops has blocked. So the proxy closes its own side too, and the node then answers or
    /// ends the wait, as it would for the client.
    func passOnDeparture(to backend: Backend) {
        guard let request = backend.requests.last, request.state.mayBlock, !request.state.isRepeatable,
            backend.sendingSide == .open
        else { return }
        backend.sendingSide = .endsWhenSent
        schedule(backend)
    }

    /// At the limit of clients or files, a new client takes the place of the one that left first, if that waits for a node in trouble.
    func dropOldestDeparted() -> Bool {
        departed = departed.drop(while: \.isClosed)
        guard let client = departed.first, now.nanoseconds(since: client.leftAt ?? now) > Self.marginNanos
        else {
            return false
        }
        dropRequests(of: client, because: "a new client needs its place")
        return true
    }

    /// A client that has closed its side has just been sent an error. Its next requests wait, in case a reset shows that it has gone.
    @inline(__always)
    func awaitsReset(_ client: Client) -> Bool {
        guard let gaveUpAt = client.gaveUpAt, client.leftAt != nil else { return false }
        return now.nanoseconds(since: gaveUpAt) < Self.marginNanos
    }

    /// Every tick, before any request is retried.
    func reviewDeparted() {
        departed = Array(departed.filter { !$0.isClosed })[...]
        departed.forEach(reviewDeparted)
    }

    private func reviewDeparted(_ client: Client) {
        guard let leftAt = client.leftAt, !client.closesWhenSent else { return }
        guard client.discardsOutput else { return client.gaveUpAt == nil ? () : resumeLater(client) }
        let since = min(leftAt, client.pending.first?.state.started ?? leftAt)
        guard now.nanoseconds(since: since) + Self.marginNanos >= timeoutNanos else { return }
        dropRequests(of: client, because: "they were not answered within --timeout")
    }

    /// Fails a request that no node has answered.
    func giveUp(_ request: Request, _ error: String) {
        if let client = request.client {
            client.gaveUpAt = now
            if client.discardsOutput { dropRequests(of: client, because: "an earlier one got no answer") }
        }
        fail(request, error)
    }

    /// Before a new connection carries its first requests: removes the writes of clients that were closed while it was made.
    func withdrawDroppedWrites(from backend: Backend) {
        for request in exchange(&backend.requests, with: RequestQueue()).all {
            if request.client?.isClosed == true, !request.state.isRepeatable {
                backend.requestBytes -= request.command.count
                complete(request) { _ in }
            } else {
                backend.requests.append(request)
            }
        }
    }

    private func dropRequests(of client: Client, because reason: String) {
        guard !client.isClosed else { return }
        warn("dropped the last requests of client \(client.id), which has left: \(reason)")
        close(client)
    }
}
