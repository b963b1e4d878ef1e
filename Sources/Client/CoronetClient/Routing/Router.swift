import CoreMetrics
import Logging
import NIOCore
import Synchronization

/// Sends each request to the node that owns its slot, follows redirects, and repeats what is safe to repeat.
final class Router: Sendable {
    struct State {
        var map: SlotMap?
        var nodes: [Endpoint: Node] = [:]
        /// Nodes that the last topology did not name. They are closed if the next one does not either.
        var unlisted: Set<Endpoint> = []
        var refresher: Task<Void, Never>?
        /// Wakes the refresher.
        var refreshWanted = Promise<Void>()
        /// The outcome of the running or the next refresh.
        var refreshed = Promise<ClientError?>()
        var refreshFailure: ClientError?
        var isClosed = false
    }

    static let closed = ClientError(.closed, "the client is closed")

    let deployment: Deployment
    let environment: Environment
    let isCluster: Bool
    let sentinels: [Node]
    let state = Mutex(State())
    let cluster: KnownCluster?
    let handshake: Request
    private let readsFromPrimaries: Bool

    init(_ deployment: Deployment, _ environment: Environment) {
        self.deployment = deployment
        self.environment = environment
        let configuration = environment.configuration
        isCluster = if case .cluster = deployment { true } else { false }
        cluster = if case .cluster(let seeds) = deployment { KnownCluster(seeds: seeds) } else { nil }
        readsFromPrimaries = configuration.readFrom == .primary

        var handshake = Self.hello(configuration.credentials, name: configuration.clientName)
        if configuration.database != 0 { handshake.append(Request("SELECT", [configuration.database])) }
        if isCluster, configuration.readFrom != .primary { handshake.append(Request("READONLY")) }
        self.handshake = handshake

        if case .sentinel(let endpoints, _, let credentials) = deployment {
            let hello = Self.hello(credentials, name: configuration.clientName)
            sentinels = endpoints.map { Node($0, handshake: hello, environment: environment) }
        } else {
            sentinels = []
        }
        if case .single(let endpoint) = deployment {
            install([ShardLayout(primary: .init(endpoint: endpoint))])
        }
    }

    private static func hello(_ credentials: Credentials?, name: String?) -> Request {
        var arguments: [any Argument] = [3]
        if let credentials { arguments += ["AUTH", credentials.username, credentials.password] }
        if let name { arguments += ["SETNAME", name] }
        return Request("HELLO", arguments)
    }

    func close() {
        let old = state.withLock { state in
            defer { state = State(isClosed: true) }
            return state
        }
        old.refresher?.cancel()
        old.refreshed.fulfill(Self.closed)
        for node in old.nodes.values + sentinels { node.close(Self.closed) }
    }

    var primaries: [Node] { state.withLock { $0.map?.shards.map(\.primary) ?? [] } }

    func primary(of slot: UInt16) -> Node? { state.withLock { $0.map?.primary(of: slot) } }

    func node(at endpoint: Endpoint) -> Node { state.withLock { node(at: endpoint, &$0) } }

    func node(at endpoint: Endpoint, _ state: inout State) -> Node {
        if let node = state.nodes[endpoint] { return node }
        let node = Node(endpoint, handshake: handshake, environment: environment, cluster: cluster)
        if state.isClosed { node.close(Self.closed) } else { state.nodes[endpoint] = node }
        return node
    }

    /// Sends a request and throws its error reply; for several commands, that of the first.
    ///
    /// The first attempt of an ordinary request is made here: each async frame and closure of `route` would cost a copy of
    /// the request and an allocation on the task's stack.
    func send(_ request: Request) async throws(ClientError) -> Reply {
        let start = NIODeadline.now()
        let span = environment.startSpan(for: request)
        var failed: (node: Node, error: ClientError)?
        if request.commandCount == 1, request.script == nil, request.refusal == nil,
            let node = pick(for: request, isFirstAttempt: true),
            let connection = node.readyConnection(request.lane)
        {
            let exchange = Exchange(request, deadline: environment.deadline(for: request, from: start))
            switch await exchange.run(on: connection, isCancellable: request.isCancellable) {
            case .success(.error(let message)): failed = (node, ClientError(server: message))
            case .failure(let error): failed = (node, error)
            case .success(let reply):
                environment.durations.recordNanoseconds((NIODeadline.now() - start).nanoseconds)
                span?.end(nil)
                return reply
            }
        }
        return try await send(request, from: start, after: failed, span) { reply throws(ClientError) in
            try (request.commandCount == 1 ? reply : reply.element(0)).throwIfError()
        }
    }

    /// Sends a request. `check` throws the error that stands for the whole reply, which may be a redirect.
    func send(_ request: Request, check: (Reply) throws(ClientError) -> Void) async throws(ClientError)
        -> Reply
    {
        try await send(request, from: .now(), after: nil, environment.startSpan(for: request), check: check)
    }

    @inline(never)
    private func send(
        _ request: Request, from start: NIODeadline, after failed: (node: Node, error: ClientError)?,
        _ span: CommandSpan?,
        check: (Reply) throws(ClientError) -> Void
    ) async throws(ClientError) -> Reply {
        var request = request
        request.script?.mayWrap = isCluster
        do {
            let reply = try await route(request, from: start, after: failed) {
                [request] node, isAsking, deadline throws(ClientError) in
                let reply = try await node.send(request, isAsking: isAsking, deadline: deadline)
                try check(reply)
                return reply
            }
            span?.end(nil)
            return reply
        } catch {
            span?.end(error)
            throw error
        }
    }

    /// Calls `attempt` with the node for a request until it succeeds, must not be repeated, or the time is up.
    /// `failed` is a first attempt that the caller has made.
    func route<Output>(
        _ request: Request, from start: NIODeadline = .now(),
        after failed: (node: Node, error: ClientError)? = nil,
        attempt: (Node, _ isAsking: Bool, NIODeadline) async throws(ClientError) -> Output
    ) async throws(ClientError) -> Output {
        let deadline = environment.deadline(for: request, from: start)
        var failed = failed
        var progress = Progress()
        while true {
            var node: Node?
            do throws(ClientError) {
                if let failed = failed.take() {
                    node = failed.node
                    throw failed.error
                }
                let redirect = progress.redirect.take()
                node = redirect?.node ?? pick(for: request, isFirstAttempt: progress.attempts == 0)
                guard let node else {
                    try await waitForTopology(request, deadline)
                    continue
                }
                let output = try await attempt(node, redirect?.isAsking ?? false, deadline)
                environment.durations.recordNanoseconds((NIODeadline.now() - start).nanoseconds)
                return output
            } catch {
                guard let delay = delay(after: error, from: node, request, &progress),
                    .now() + TimeAmount(delay) < deadline
                else {
                    environment.errors.increment()
                    throw error
                }
                if delay > .zero { await pause(delay) }
                if Task.isCancelled, request.isCancellable || delay > .zero {
                    throw ClientError(.cancelled, "the task was cancelled", mayHaveRun: error.mayHaveRun)
                }
            }
        }
    }

    struct Progress {
        var attempts = 0
        var redirect: (node: Node, isAsking: Bool)?
    }

    private func pick(for request: Request, isFirstAttempt: Bool) -> Node? {
        if readsFromPrimaries, let slot = request.slot { return primary(of: slot) }
        guard let shard = state.withLock({ $0.map?.shard(of: request.slot) }) else { return nil }
        // A read that has failed goes to the primary, unless that is known to be down.
        guard request.effect == .read, request.lane == .shared, !shard.readers.isEmpty,
            isFirstAttempt || !shard.primary.isUsable
        else { return shard.primary }
        return shard.readers.lazy.compactMap { $0.filter(\.isUsable).randomElement() }.first ?? shard.primary
    }

    /// How long to wait before the next attempt, or nil if there must be none.
    func delay(
        after error: ClientError, from node: Node?, _ request: Request, _ progress: inout Progress
    )
        -> Duration?
    {
        // A script's own error is its result, whatever it says.
        if error.code == .server, error.mayHaveRun { return nil }
        progress.attempts += 1
        let wait = backoff(
            afterFailures: progress.attempts, from: .milliseconds(4), limit: .milliseconds(200))
        if let node, let redirect = redirect(in: error, from: node) {
            environment.redirects.increment()
            progress.redirect = redirect
            // Nodes that disagree about a slot send a request back and forth.
            return progress.attempts <= 4 ? .zero : request.failsFast ? nil : wait
        }
        switch (error.code, error.serverCode) {
        case (.unavailable, _), (.connectionLost, _), (.timeout, _), (_, "CLUSTERDOWN"), (_, "MASTERDOWN"),
            (_, "LOADING"):
            requestRefresh()
        case (_, "READONLY") where !sentinels.isEmpty: requestRefresh()
        case (_, "TRYAGAIN"): break
        case (.overloaded, _) where request.lane == .exclusive: break
        default: return nil
        }
        guard !error.mayHaveRun || request.effect != .write else { return nil }
        if request.failsFast, progress.attempts > 1 { return nil }
        environment.retries.increment()
        return progress.attempts == 1 ? .zero : wait
    }

    private func redirect(in error: ClientError, from source: Node) -> (node: Node, isAsking: Bool)? {
        guard isCluster, !error.mayHaveRun, error.serverCode == "MOVED" || error.serverCode == "ASK" else {
            return nil
        }
        let words = error.message.split(separator: " ")
        guard words.count == 3, let slot = UInt16(words[1]), slot < HashSlot.count,
            var endpoint = Endpoint(parsing: words[2])
        else { return nil }
        if endpoint.host.isEmpty { endpoint.host = source.endpoint.host }
        let target = node(at: endpoint)
        guard words[0] == "MOVED" else { return (target, true) }
        if state.withLock({ $0.map?.assign(slot, to: target) }) == true {
            environment.invalidations.invalidate(nil)
        }
        requestRefresh()
        return (target, false)
    }
}
