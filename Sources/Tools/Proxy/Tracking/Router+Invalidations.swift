import CacheTables
import Synchronization
import Wire

// An invalidation is written at once, so that it never waits for a request that is held or blocked. It thereby passes
// replies that wait for their turn and may show the old value, so it is repeated after each of those.
extension Router {
    /// More keys than this, to repeat after one reply, become "drop everything".
    private static let lateKeysMax = 64

    /// A push on a tracking connection.
    func receiveInvalidation(_ frame: RawSpan, from backend: Backend) {
        guard let client = backend.owner else { return }
        var invalidation = Invalidation.everything
        if case .push(let items)? = try? Reply(frame), case .array(let keys)? = items.last {
            invalidation = Invalidation(
                keys: keys.compactMap { if case .bulk(let key) = $0 { key } else { nil } })
            invalidation.isBatched = true
        }
        if client.heldReplyBytes > 0 {
            let isSmall = !invalidation.isEverything && invalidation.count <= Self.lateKeysMax
            for key in isSmall ? invalidation.keys.map(Optional.some) : [nil] {
                for request in client.pendingReaders(of: key)
                where request.state.isDone || request.command.isEmpty {
                    repeatAfterReply(key.map { Invalidation(keys: [$0]) } ?? .everything, to: request)
                }
            }
        }
        deliver(invalidation, for: client)
    }

    /// Invalidations may have been missed, also for the reads under way.
    func invalidateEverything(for client: Client) {
        for request in client.pendingReaders(of: nil) { repeatAfterReply(.everything, to: request) }
        deliver(.everything, for: client)
    }

    private func repeatAfterReply(_ invalidation: Invalidation, to request: Request) {
        var late = request.details.lateInvalidation ?? Invalidation()
        late.add(invalidation)
        request.details.lateInvalidation = late.count > Self.lateKeysMax ? .everything : late
    }

    /// Gives an invalidation to a tracking client, or to the target of its REDIRECT.
    func deliver(_ invalidation: Invalidation, for client: Client) {
        guard let tracking = client.tracking else { return }
        let target = Int(tracking.options.redirect)
        guard target != 0 else {
            if client.version == .v3 { write(invalidation, to: client) }
            return
        }
        if let local = clients[target] { return write(invalidation, to: local) }
        if let record = context.directory.withLock({ $0[target] }) {
            return post(.invalidation(invalidation), to: record)
        }
        tracking.isRedirectBroken = true
        guard client.version == .v3 else { return }
        client.output.write(.v3) { out in
            out.push(2)
            out.bulk("tracking-redir-broken" as StaticString)
            out.integer(target)
        }
        if staysWithinLimit(client) { schedule(client) }
    }

    func write(_ invalidation: Invalidation, to client: Client) {
        // In RESP2, only a subscriber expects messages.
        guard !client.isClosed, client.version == .v3 || client.isInSubscriberMode else { return }
        // It must not overtake the replies that are kept behind a waiting read.
        endReadWaits(of: client)
        client.output.write(client.version) { _ = invalidation.write(to: &$0) }
        if staysWithinLimit(client) { schedule(client) }
    }
}
