import Reactor
import Synchronization
import Wire

// Follows redirects, and holds requests while no node can serve them.
extension Router {
    static let abortPrefix = "EXECABORT Transaction discarded because of: "
    /// Nodes that disagree redirect in a circle, so every so many retries a request waits for the next tick.
    private static let redirectsPerTick = 5

    /// Takes the request over if `error` says that it did not run and can succeed elsewhere or later.
    /// - Parameter error: The node's own, never one that a script may have made.
    func retry(_ request: Request, after error: String, from backend: Backend) -> Bool {
        guard request.client?.isClosed != true else { return false }
        let cause = error.trimmingPrefix(Self.abortPrefix)
        let words = cause.split(separator: " ")
        switch words.first ?? "" {
        case "MOVED", "ASK":
            context.redirects.add(1, ordering: .relaxed)
            if let member = target(of: cause, isAsking: words[0] == "ASK", from: backend) {
                redirect(request, to: member, isAsking: words[0] == "ASK")
            } else if words[0] == "ASK", let main = map.mainPort(behind: backend.endpoint) {
                // The topology lists no core port without slots. A main port redirects to a main port.
                if prepareRetry(of: request) {
                    request.state.isAsking = false
                    send(request, to: main)
                }
            } else {
                hold(request, "redirected to an address that is not in the topology")
            }
        // A passive region refuses a lease; the reader goes to the database.
        case "READONLY" where request.state.isRepeatable && error.hasPrefix("READONLY region "): return false
        case "TRYAGAIN", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "READONLY":
            hold(request, "\(backend.endpoint): \(error)")
        case "BUSY"
        where request.state.destination == .anyPrimary && request.state.retries + 1 < map.liveShards.count
            || isBehindOwnScript(request):
            hold(request, "\(backend.endpoint): \(error)")
        case "UNBLOCKED" where error.hasSuffix("replica"): hold(request, "\(backend.endpoint): \(error)")
        case "ERR" where words.contains("replica") && words.dropFirst().first?.hasPrefix("WAIT") == true:
            hold(request, "\(backend.endpoint): \(error)")
        case "ERR"
        where error == Self.replyTooLarge && request.state.isRepeatable && request.state.retries < 2:
            // Another client's replies may have used up the connection's share of the limit.
            hold(request, "\(backend.endpoint): \(error)")
        default: return false
        }
        return true
    }

    /// The endpoint that a MOVED or ASK names, if the topology lists it.
    private func target(of redirection: Substring, isAsking: Bool, from backend: Backend) -> Int? {
        guard let named = NodeAddress(redirection: redirection, by: "?") else { return nil }
        guard named.host == "?" else { return map.member(at: named) }
        // No topology says where a slot is being imported. A primary that does not import it answers MOVED, so a guess is safe.
        let others = map.primaries(atPort: named.port).filter { map.endpoints[$0] != backend.endpoint }
        if isAsking || others.count == 1, let guess = others.randomElement() { return guess }
        return map.member(at: NodeAddress(host: backend.endpoint.host, port: named.port))
    }

    private func redirect(_ request: Request, to endpoint: Int, isAsking: Bool) {
        if !isAsking {
            if !request.state.prefersReplica, request.state.kind != .unsubscribe {
                map.move(request.state.slot, to: endpoint)
            }
            context.wantsRefresh.store(true, ordering: .relaxed)
        }
        guard (request.state.retries + 1) % Self.redirectsPerTick != 0 else {
            return hold(request, "the nodes disagree about slot \(request.state.slot.rawValue)")
        }
        guard prepareRetry(of: request) else { return }
        request.state.isAsking = isAsking
        send(request, to: endpoint)
    }

    func hold(_ request: Request, _ problem: String) {
        guard request.client != nil else { return }
        if request.state.isMessage { settleRefusedMessages(before: request, isHeld: true) }
        if request.state.fallback == .omit || request.detailsIfAny?.takesReply != nil {
            return complete(request) { _ in }
        }
        context.wantsRefresh.store(true, ordering: .relaxed)
        let wasForReplica = request.state.prefersReplica
        guard prepareRetry(of: request) else { return }
        if wasForReplica || passOverShard(request) { return dispatch(request) }
        request.details.problem = problem
        held.append(request)
    }

    /// Returns false if the request has been answered, since it is bound to the connection that it was sent on, or waits among its
    /// client's requests.
    private func prepareRetry(of request: Request) -> Bool {
        switch request.state.kind {
        case .laterWatch, .watchedExec: loseWatch(request)
        case .unsubscribe: complete(request) { $0.ok() }
        case .plain, .login, .permission, .firstWatch, .subscribe:
            request.state.retries += 1
            (request.state.prefersReplica, request.state.goesBare) = (false, false)
            request.detailsIfAny?.hasItsScripts = false
            steadySlots.remove(request.state.slot)
            return !request.state.joinsRun || !leavesRun(request)
        }
        return false
    }

    /// Whether it waits for a node that is answering, but has no room yet. Routing all such requests anew at each tick would leave an
    /// overloaded thread no time to work them off.
    private func awaitsRoom(_ request: Request) -> Bool {
        guard let backend = request.detailsIfAny?.awaitedBackend else { return false }
        return backend.isFull && !backend.isClosed && now < backend.lastProgress.advanced(byMillis: 500)
    }

    func retryHeldRequests() {
        guard !held.isEmpty else { return }
        // A correction by MOVED may name a node that has died since.
        map.forgetMoves()
        var (waiting, seen) = (exchange(&held, with: []), 0)
        // Even a look at each of so many takes longer than a tick, so most passes end where the room does.
        let endsEarly = waiting.count > Backend.requestsMax && now < nextWholeRetry
        if !endsEarly { nextWholeRetry = now.advanced(byMillis: 1000) }
        defer {
            waiting.replaceSubrange(0..<seen, with: held)
            held = waiting
        }
        for request in waiting {
            if endsEarly, awaitsRoom(request) { break }
            seen += 1
            if let reply = fallbackReply(for: request) {
                complete(request, withFallback: reply)
                continue
            }
            if let client = request.client, !client.isClosed, awaitsReset(client) {
                held.append(request)
                continue
            }
            // It counts as blocked: it would pop an element that has arrived since its client left.
            if request.state.mayBlock, let client = request.client, client.leftAt != nil,
                client.pending.first === request
            {
                close(client)
            }
            if request.client?.isClosed == false, now.nanoseconds(since: request.state.started) < timeoutNanos
            {
                if awaitsRoom(request) { held.append(request) } else { dispatch(request) }
            } else {
                giveUp(
                    request,
                    "CLUSTERDOWN the proxy gave up after \(options.timeoutSeconds) s: \(request.details.problem)"
                )
            }
        }
    }
}
