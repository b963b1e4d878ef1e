import Logging
import NIOCore
import Synchronization

// One background task reads the topology: periodically, and when a request asks for it.
extension Router {
    private static let refreshIntervalMin = Duration.milliseconds(100)

    func requestRefresh() {
        if case .single = deployment { return }
        let wanted = state.withLock { state in
            if state.refresher == nil, !state.isClosed {
                state.refresher = Task.detached { await self.refreshUntilClosed() }
            }
            return state.refreshWanted
        }
        wanted.fulfill(())
    }

    /// Returns once the request's slot has an owner.
    func waitForTopology(_ request: Request, _ deadline: NIODeadline) async throws(ClientError) {
        let (isClosed, hasMap, failure, refreshed) = state.withLock {
            ($0.isClosed, $0.map != nil, $0.refreshFailure, $0.refreshed)
        }
        if isClosed { throw Self.closed }
        requestRefresh()
        if !hasMap {
            if request.failsFast, let failure { throw failure }
            guard let outcome = await refreshed.wait(timeout: Duration(deadline - .now())) else {
                throw Task.isCancelled
                    ? ClientError(.cancelled, "the task was cancelled")
                    : ClientError(.timeout, "no server told the topology in time")
            }
            if let outcome { throw outcome }
        }
        guard state.withLock({ $0.map?.shard(of: request.slot) }) != nil else {
            throw ClientError(.unavailable, "no node owns the hash slot")
        }
    }

    private func refreshUntilClosed() async {
        while !Task.isCancelled {
            let wanted = Promise<Void>()
            state.withLock { $0.refreshWanted = wanted }
            var failure: ClientError?
            do {
                install(try await discover())
            } catch {
                failure = error
                environment.logger.debug("Cannot read the topology", metadata: ["error": "\(error)"])
            }
            let refreshed = state.withLock { state in
                defer { state.refreshed = Promise() }
                state.refreshFailure = failure
                return state.refreshed
            }
            refreshed.fulfill(failure)
            await pause(Self.refreshIntervalMin)
            await wanted.wait(timeout: environment.configuration.topologyRefreshInterval)
        }
    }

    func install(_ layouts: [ShardLayout]) {
        let listed = Set(layouts.flatMap { [$0.primary] + $0.replicas }.map(\.endpoint))
        let map = SlotMap(layouts, readFrom: environment.configuration.readFrom, node: node(at:))
        let (old, gone): (SlotMap?, [Node]) = state.withLock { state in
            guard !state.isClosed else { return (nil, []) }
            defer { state.map = map }
            let gone = state.unlisted.subtracting(listed).compactMap { state.nodes.removeValue(forKey: $0) }
            state.unlisted = Set(state.nodes.keys).subtracting(listed)
            return (state.map, gone)
        }
        for node in gone { node.retire() }
        if let old, !old.hasSameOwners(as: map) {
            environment.logger.debug("The topology has changed", metadata: ["primaries": "\(layouts.count)"])
            environment.invalidations.invalidate(nil)
        }
    }

    /// Asks one node or sentinel after the other, those that work first.
    func discover() async throws(ClientError) -> [ShardLayout] {
        var sources = sentinels
        if case .cluster(let seeds) = deployment {
            sources = Set(seeds + state.withLock { $0.nodes.keys }).map(node(at:))
        }
        sources.shuffle()
        var failure = ClientError(.invalidCommand, "the deployment has no endpoints")
        for source in sources.filter({ !$0.isFailing }) + sources.filter(\.isFailing) {
            do {
                if case .sentinel(_, let name, _) = deployment {
                    return [try await shard(name, from: source)]
                }
                return try await layouts(from: source)
            } catch {
                if error.serverCode == "LOADING" { cluster?.noteLoadingNode() }
                failure = ClientError(error.code, error.message)
            }
        }
        throw failure
    }

    private func layouts(from source: Node) async throws(ClientError) -> [ShardLayout] {
        let (reply, host, usesTLS) = (
            try await shards(of: source), source.endpoint.host, environment.tls != nil
        )
        let layouts = try ShardLayout.parse(shards: reply, askedHost: host, usesTLS: usesTLS)
        guard !layouts.isEmpty else {
            throw ClientError(.unavailable, "\(source.endpoint) knows no node with slots")
        }
        let members = try ShardLayout.endpoints(shards: reply, askedHost: host, usesTLS: usesTLS)
        guard cluster?.accepts(members, from: source.endpoint) != false else {
            throw ClientError(.unavailable, "\(source.endpoint): \(KnownCluster.refusal)")
        }
        return layouts
    }

    /// A stranger at a seed's address is asked too, on a connection that carries nothing else: the cluster may have been rebuilt.
    private func shards(of source: Node) async throws(ClientError) -> Reply {
        do {
            return try await ask(source, "CLUSTER", "SHARDS")
        } catch {
            guard cluster?.seeds.contains(source.endpoint) == true,
                error.message.hasSuffix(KnownCluster.refusal)
            else { throw error }
            let stranger = Node(source.endpoint, handshake: handshake, environment: environment)
            defer { stranger.close(Self.closed) }
            return try await ask(stranger, "CLUSTER", "SHARDS")
        }
    }

    private func shard(_ name: String, from sentinel: Node) async throws(ClientError) -> ShardLayout {
        let address = try await ask(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
        guard address != .null else {
            throw ClientError(
                .unavailable, "the sentinel \(sentinel.endpoint) knows no primary called \(name)")
        }
        let primary = Endpoint(
            try String(reply: address.element(0)), port: try Int(reply: address.element(1)))
        guard try await ask(node(at: primary), "ROLE").element(0).text == "master" else {
            throw ClientError(.unavailable, "\(primary) is not a primary yet")
        }
        var layout = ShardLayout(primary: await member(primary))
        guard environment.configuration.readFrom != .primary else { return layout }
        for replica in try await ask(sentinel, "SENTINEL", "REPLICAS", name).elements {
            guard replica["flags"]?.text == "slave", replica["master-link-status"]?.text == "ok",
                let host = replica["ip"]?.text, let port = replica["port"]
            else { continue }
            layout.replicas.append(await member(Endpoint(host, port: try Int(reply: port))))
        }
        return layout
    }

    /// Sentinels do not know zones. A node that does not tell its own counts as being in another one.
    private func member(_ endpoint: Endpoint) async -> ShardLayout.Member {
        guard case .zone = environment.configuration.readFrom else { return .init(endpoint: endpoint) }
        let settings = try? await ask(node(at: endpoint), "CONFIG", "GET", "availability-zone")
        return .init(endpoint: endpoint, zone: settings?["availability-zone"]?.text)
    }

    private func ask(_ node: Node, _ name: String, _ arguments: any Argument...) async throws(ClientError)
        -> Reply
    {
        let request = Request(name, arguments)
        let reply = try await node.send(request, deadline: environment.deadline(for: request))
        try reply.throwIfError()
        return reply
    }
}

extension Node {
    /// Closes a node that has left the topology, once the commands in flight have had their time.
    fileprivate func retire() {
        environment.eventLoops.next().scheduleTask(in: environment.timeout) {
            self.close(ClientError(.unavailable, "\(self.endpoint) has left the topology"))
        }
    }
}
