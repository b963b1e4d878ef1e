import Reactor
import Etcd
import Wire

// Sends requests to nodes and matches the replies.
extension Router {
    static let refusedPrefix = "ERR the proxy was refused by "
    /// As a node says it.
    static let replyTooLarge = "ERR reply too large"
    /// An endpoint's shared connections: for writes, reads and reads of a replica, and then the lanes for scripts that write and that read.
    private static var sharedCount: Int { 3 + 2 * scriptLanesMax }

    func dispatch(_ request: Request) {
        (request.state.isAsking, request.state.goesBare) = (false, false)
        if let details = request.detailsIfAny {
            (details.awaitedBackend, details.hasItsScripts) = (nil, false)
            if let backend = details.backend { return send(request, over: backend) }
            if let node = details.node { return dispatch(request, toSuccessorOf: node) }
            if let step = details.scan { return beginAttempt(at: step, request) }
        }
        if request.state.destination != .slotOwner { chooseShard(for: request) }
        guard let owner = map.owner(of: request.state.slot) else {
            return hold(request, "no node serves slot \(request.state.slot.rawValue)")
        }
        if request.state.prefersReplica, let client = request.client {
            let replicas = map.replicas[owner]
            if !replicas.isEmpty, case let replica = replicas[client.id % replicas.count],
                !client.login.avoids(map.nodeIDs[map.endpoints[replica]], at: now)
            {
                return send(request, to: replica)
            }
            request.state.prefersReplica = false
        }
        send(request, to: owner)
    }

    private func dispatch(_ request: Request, toSuccessorOf node: ClusterTopology.Member) {
        if let primary = map.successor(of: node),
            let endpoint = NodeAddress(known: primary.host, port: primary.port)
        {
            send(request, to: map.index(of: endpoint))
        } else if node.slots.isEmpty {
            // It has left or become a replica, and contributes nothing.
            complete(request) { _ in }
        } else {
            hold(request, "no node has replaced \(node.host):\(node.port)")
        }
    }

    /// - Parameter endpoint: An index into the map's endpoints.
    func send(_ request: Request, to endpoint: Int) {
        let state = request.state
        if state.kind == .login {
            return send(request, over: backend(endpoint, .v2, .logins, ownLogin, owner: nil))
        }
        if request.client?.confirmation != nil, !state.usesOwnLogin {
            return hold(request, "no node has checked the login")
        }
        if request.client?.tracking != nil, let link = trackingBackend(for: request, at: endpoint) {
            return send(request, over: link)
        }
        let login = state.usesOwnLogin ? ownLogin : request.client?.login ?? ownLogin
        guard state.kind == .plain || state.kind == .permission, !state.mayBlock, !state.needsOwnConnection,
            state.brokenConnections < 2,
            request.command.count <= Backend.sharedRequestBytesMax
        else {
            guard let client = request.client, !client.isClosed else { return complete(request) { _ in } }
            let purpose: Backend.Purpose =
                state.kind == .plain || state.kind == .permission
                ? .isolated : state.kind == .subscribe ? .subscriber : .watch
            return send(
                request,
                over: backend(
                    endpoint, purpose == .subscriber ? .v2 : state.version, purpose, login, owner: client))
        }
        if state.scriptUse != nil, !state.prefersReplica {
            return send(script: request, to: endpoint, as: login)
        }
        let isApart = state.isRepeatable && !state.goesWithWrites
        let (purpose, lane): (Backend.Purpose, Int) =
            state.prefersReplica ? (.replicaReads, 2) : isApart ? (.reads, 1) : (.shared, 0)
        let place = (endpoint * Self.sharedCount + lane) * 2 + (state.version == .v2 ? 0 : 1)
        send(request, over: sharedBackend(endpoint, state.version, purpose, login, place: place))
    }

    @inline(never)
    private func send(script request: Request, to endpoint: Int, as login: Login) {
        let version = request.state.version
        let (main, first) = (map.mainPorts[endpoint], request.goesWithReads ? Self.scriptLanesMax : 0)
        let hasCorePort = endpoint != main && request.state.destination == .slotOwner
        let backend = scriptLane(for: request, hasCorePort: hasCorePort) { chosen in
            let (port, lane) = chosen == Self.corePortLane ? (endpoint, 0) : (main, first + chosen)
            let place = (port * Self.sharedCount + 3 + lane) * 2 + (version == .v2 ? 0 : 1)
            return sharedBackend(port, version, .scripts, login, lane: lane, place: place)
        }
        let isOnCorePort = hasCorePort && backend.endpoint.port == map.endpoints[endpoint].port
        request.state.scriptLane = UInt8(isOnCorePort ? Self.corePortLane : backend.key.lane - first)
        send(request, over: backend)
    }

    /// - Parameter place: An index into the login's `backendCache`.
    @inline(__always)
    private func sharedBackend(
        _ endpoint: Int, _ version: RESPVersion, _ purpose: Backend.Purpose, _ login: Login, lane: Int = 0,
        place: Int
    ) -> Backend {
        while login.backendCache.count <= place { login.backendCache.append(nil) }
        if let cached = login.backendCache[place], !cached.isClosed { return cached }
        let shared = backend(endpoint, version, purpose, login, owner: nil, lane: lane)
        if !login.isForgotten { login.backendCache[place] = shared }
        return shared
    }

    func send(_ request: Request, over backend: Backend) {
        guard !backend.isFull, !backend.isClosed else {
            request.details.awaitedBackend = backend
            return hold(request, "\(backend.endpoint) is overloaded")
        }
        if request.state.scriptUse != nil, checksScripts(of: request, on: backend) { return }
        if request.state.isMessage { noteRoute(of: request, over: backend) }
        if backend.requests.isEmpty { backend.lastProgress = now }
        backend.requests.append(request)
        request.state.sentAt = now
        backend.requestBytes += request.command.count
        if backend.isReady { backend.write(request) } else { request.state.bufferedAt = .max }
        if request.state.mayBlock, backend.owner?.isLeaving == true { passOnDeparture(to: backend) }
        schedule(backend)
    }

    func backend(
        _ endpoint: Int, _ version: RESPVersion, _ purpose: Backend.Purpose, _ login: Login, owner: Client?,
        lane: Int = 0
    ) -> Backend {
        let key = Backend.Key(
            endpoint: map.endpoints[endpoint], version: version, purpose: purpose, clientID: owner?.id,
            loginID: login.id, lane: lane)
        if let open = backends[key] { return open }
        let spare = owner == nil ? nil : takeSpare(for: key, of: login)
        let backend = spare ?? Backend(key, login: login)
        if spare == nil { undialled.append(backend) }
        (backend.owner, backend.lastProgress, backends[key]) = (owner, now, backend)
        owner?.ownBackends.append(backend)
        identify(backend)
        wake(backend)
        return backend
    }

    /// Looks up which node the map has at its address.
    func identify(_ backend: Backend) {
        guard let id = map.nodeIDs[backend.endpoint] else { return }
        (backend.nodeID, backend.traffic) = (id, traffic.node(id))
    }

    /// At every tick. Relays close idle connections; a node ignores an empty line.
    func sendSignsOfLife() {
        for backend in awake.backends
        where !backend.isClosed && backend.isReady && backend.mustStayOpen && backend.sendingSide == .open {
            guard now >= max(backend.lastProgress, backend.lastSignOfLife).advanced(byMillis: 3000) else {
                continue
            }
            backend.lastSignOfLife = now
            backend.output.append("\r\n" as StaticString)
            schedule(backend)
        }
    }

    /// Requests that cannot have run, or can safely run twice, are held. The others fail.
    /// - Parameter isFinal: Another attempt would fail too.
    func close(_ backend: Backend, because reason: String, isFinal: Bool = false) {
        guard !backend.isClosed else { return }
        backend.isClosed = true
        backends[backend.key] = nil
        backend.releaseRecipient()
        schedule(backend)
        if let owner = backend.owner.take() {
            owner.ownBackends.removeAll { $0 === backend }
            if owner.subscriptions.values.joined().contains(where: { $0 === backend }) { close(owner) }
            if backend.servesTracking { loseTracking(over: backend, of: owner, because: reason) }
        } else if backend.key.purpose.isPooled {
            backend.login.spares.removeAll { $0 === backend }
        }
        if backend.key.purpose == .hotKeys, let node = backend.nodeID {
            hotCopies?.refusals.note(reason, from: node, at: now)
        }
        let problem = "\(backend.endpoint): \(reason)"
        // Nobody waits for the requests of a client that is closed.
        let awaited = backend.requests.all.count { $0.client?.isClosed == false }
        if awaited > 0 { warn(problem) }
        backend.traffic?.note(failures: awaited)
        if backend.isReady { backend.requests.first?.state.brokenConnections += 1 }
        for request in exchange(&backend.requests, with: RequestQueue()).all {
            if isFinal {
                fail(request, Self.refusedPrefix + problem)
            } else if request.state.isRepeatable || request.state.bufferedAt >= backend.sendCount {
                hold(request, problem)
            } else {
                giveUp(request, "ERR the command may or may not have run: \(problem)")
            }
        }
    }

    func receive(_ bytes: RawSpan, from backend: Backend) {
        backend.lastProgress = now
        var used = 0
        while used < bytes.byteCount, !backend.isClosed {
            let rest = bytes.from(used)
            switch backend.scanner.scan(rest) {
            case .incomplete: return keep(rest, from: backend)
            case .malformed: return close(backend, because: "the reply is not in the Redis protocol")
            case .end(let length):
                used += length
                if backend.input.isEmpty, !backend.isDiscarding {
                    handle(rest.extracting(0..<length), from: backend)
                } else {
                    keep(rest.extracting(0..<length), from: backend)
                    handleKeptReply(from: backend)
                }
            }
        }
    }

    /// Adds a piece to the unfinished reply. One that exceeds its client's limit costs that client its connection, and
    /// is read to its end without being stored.
    private func keep(_ piece: RawSpan, from backend: Backend) {
        guard !backend.isDiscarding else { return }
        if backend.input.isEmpty { backend.recipient = backend.owner ?? backend.requests.first?.client }
        backend.input.append(piece)
        guard let client = backend.recipient else {
            if backend.input.count > options.clientBytesMax {
                close(backend, because: "a reply is too large")
            }
            return
        }
        client.heldReplyBytes += piece.byteCount
        guard backend.input.count > Backend.smallReplyBytesMax else { return }
        let hasBecomeLarge = backend.input.count - piece.byteCount <= Backend.smallReplyBytesMax
        backend.isPostponing = hasBecomeLarge && postponesReply(on: backend, for: client)
        // Its parts take less memory while they are merged.
        let isTooLarge =
            backend.input.count > memory.share / 32 && backend.requests.first?.state.spansSlots == true
        guard backend.isPostponing || isTooLarge || !staysWithinLimit(client) else { return }
        backend.releaseRecipient()
        backend.input.clear(keeping: 0)
        backend.isDiscarding = true
    }

    private func handleKeptReply(from backend: Backend) {
        guard !backend.isClosed else { return }
        backend.releaseRecipient()
        var reply = ByteBuffer()
        swap(&reply, &backend.input)
        if exchange(&backend.isDiscarding, with: false) {
            reply.write {
                backend.requests.first?.state.spansSlots == true ? $0.error(Self.replyTooLarge) : $0.null()
            }
        }
        handle(reply.bytes, from: backend)
        reply.clear()
        swap(&reply, &backend.input)
    }

    private func handle(_ reply: RawSpan, from backend: Backend) {
        let error = Self.errorText(of: reply)
        guard backend.isReady else { return continueHandshake(of: backend, reply, error: error) }
        if let error, backend.isCoronet || backend.key.purpose == .logins,
            error == "ERR max number of clients reached",
            backend.requests.first?.state.scriptForm != .bare
        {
            return closeRefused(backend, because: error)
        }
        match(reply, error: error, from: backend)
    }

    /// A full node passes the handshake and refuses a later command. It runs neither that one nor those behind it.
    private func closeRefused(_ backend: Backend, because reason: String) {
        let refused = exchange(&backend.requests, with: RequestQueue()).all
        let problem = "\(backend.endpoint): \(reason)"
        warn(problem)
        close(backend, because: reason)
        for request in refused { hold(request, problem) }
    }

    /// The first 4 KiB of a simple error; nil for any other reply.
    @inline(__always)
    static func errorText(of reply: RawSpan) -> String? {
        guard reply.byteCount >= 3, reply.byte(at: 0) == ReplyKind.error.rawValue else { return nil }
        return reply.extracting(1..<min(reply.byteCount - 2, 4096)).text
    }

    private func continueHandshake(of backend: Backend, _ reply: RawSpan, error: String?) {
        if backend.awaitsSharedReply {
            backend.isCoronet = error == nil
        } else if backend.key.purpose == .subscriber, backend.handshakeReplies == 1 {
            // Any other error comes from a server that does not know the question.
            let needsBus = backend.requests.all.contains {
                $0.detailsIfAny?.subscription?.isNotification != true
            }
            if needsBus, let error, error.hasPrefix("LOADING") { return close(backend, because: error) }
        } else if backend.greeting != nil, !backend.isIdentified {
            backend.isIdentified = true
            if let answer = try? Reply(reply), map.cluster.isStranger(greeting: answer) {
                context.wantsRefresh.store(true, ordering: .relaxed)
                return close(backend, because: KnownCluster.refusal)
            }
        } else if let error, backend.key.purpose != .logins || !error.hasPrefix("WRONGPASS") {
            if error.hasPrefix("WRONGPASS") { return takeRefusedLogin(on: backend, reply.copied()) }
            return close(
                backend, because: error,
                isFinal: ["NOAUTH", "DENIED", "NOPERM"].contains(where: error.hasPrefix))
        }
        if backend.greeting == nil { backend.greeting = (try? Reply(reply)) ?? .null }
        backend.handshakeReplies -= 1
        guard backend.isReady else { return }
        if backend.servesTracking { finishTrackingHandshake(of: backend) }
        backend.greeting = nil
        withdrawDroppedWrites(from: backend)
        for request in backend.requests.all { backend.write(request) }
        schedule(backend)
    }

    private func match(_ reply: RawSpan, error: String?, from backend: Backend) {
        if backend.key.purpose == .hotKeys { return receiveHotKeyFrame(reply, error: error, from: backend) }
        if backend.key.purpose == .subscriber, let owner = backend.owner,
            relay(reply, from: backend, to: owner)
        {
            return
        }
        if backend.servesTracking, reply.byte(at: 0) == ReplyKind.push.rawValue {
            return receiveInvalidation(reply, from: backend)
        }
        guard let request = backend.requests.first else { return close(backend, because: "unexpected reply") }
        if let error, error.hasPrefix("NOPERM") || error.hasPrefix("ERR Protocol error") {
            backend.wasRefused = true
        }
        if backend.skippedReplies < backend.leadingReplies(of: request) {
            backend.skippedReplies += 1
            backend.skippedError = backend.skippedError ?? error
            if request.state.scriptForm != nil || request.state.kind == .permission {
                backend.earlierReplies.append(reply.copied())
            }
            return
        }
        let skippedError = exchange(&backend.skippedReplies, with: 0) > 0 ? backend.skippedError.take() : nil
        backend.requests.removeFirst()
        backend.requestBytes -= request.command.count
        backend.traffic?.note(request, error: error, at: now)
        if backend.sendingSide != .open { close(backend, because: "its client has left") }
        if request.state.kind == .permission {
            let counted = (exchange(&backend.earlierReplies, with: []) + [reply.copied()])[
                request.details.countedReply]
            return complete(request, bytes: counted.span.raw)
        }
        let isPostponed = backend.isPostponing && exchange(&backend.isPostponing, with: false)
        guard let client = request.client else { return }
        if isPostponed { return postpone(request, of: client) }
        if request.state.needsCoronet, !backend.isCoronet {
            return fail(request, "ERR this command needs Coronet nodes when it goes through the proxy")
        }
        if let form = request.state.scriptForm {
            return finishScript(request, sentAs: form, reply: reply, error: error, from: backend)
        }
        if request.detailsIfAny?.takesReply != nil { return complete(request, bytes: reply) }
        if let error {
            if request.state.spansSlots, splitsBySlot(request, after: error) { return }
            if request.state.isMessage, awaitsLaterMessages(request, refusedWith: error) { return }
            // A transaction is aborted by the refusal of a queued command, which the client has not seen.
            let cause = error.hasPrefix("EXECABORT") ? skippedError : nil
            if retry(request, after: cause ?? error, from: backend) { return }
            if let cause { return fail(request, Self.abortPrefix + cause) }
            takeRefusal(error, of: request)
        } else if request.state.joinsRun {
            steadySlots.insert(request.state.slot)
        } else if let use = request.state.scriptUse {
            keepScripts(of: use, executedWith: reply)
        } else if request.state.checksEpoch, isNewerThanMap(reply) {
            return hold(request, "its topology is older than that of \(backend.endpoint)")
        } else if request.detailsIfAny != nil,
            beginLeaseWait(of: request, after: reply) || continuePoll(of: request, after: reply)
        {
            return
        } else if request.state.kind == .firstWatch {
            request.client?.watch?.backend = backend
        } else if request.state.kind == .subscribe, let subscription = request.details.subscription {
            request.client?.subscriptions[subscription]?.append(backend)
        }
        complete(request, bytes: reply)
    }

    /// A WATCH or subscription that a node refuses leaves the client's session as it was. Any other failure of one leaves it in doubt.
    private func takeRefusal(_ error: String, of request: Request) {
        switch request.state.kind {
        case .firstWatch:
            request.client?.watch = nil
            request.state.kind = .plain
        case .laterWatch: request.state.kind = .plain
        case .subscribe where error.hasPrefix("NOPERM"): request.state.kind = .plain
        default: break
        }
    }
}
