import Commands
import Etcd
import Reactor
import Wire

// Requests without keys do not depend on any one shard. They go to the first one that works, in the order of the slots. All proxies
// thus choose the same node, which lets it count the subscribers.
extension Router {
    /// How long a node that has left a question unanswered is not asked.
    static let silenceMillis: UInt64 = 5000

    /// For a command that changes nothing, and that every primary answers alike.
    func askAnyPrimary(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        let access = Access(key: nil, isWrite: false)
        guard client.admits(access) else { return false }
        let part = makeRequest(for: client)
        part.command.append(command: arguments)
        (part.state.isRepeatable, part.state.destination) = (true, .anyPrimary)
        start([part], spec.subcommand == .configGet ? .custom(writeSettings) : .first, access, of: client)
        return true
    }

    /// For a command that goes to every primary, but can do without those that are down.
    /// - Parameter needsBusyNodes: a node that is silent is waited for, since a script may be what keeps it.
    func askLivePrimaries(
        _ arguments: Arguments, _ merge: ReplyMerge, of client: Client, needsBusyNodes: Bool = false
    ) -> Bool {
        guard client.admits(.everything) else { return false }
        var parts: [Request] = []
        for node in map.primaries where !node.failed || map.liveShards.isEmpty {
            let part = makeRequest(for: client)
            part.command.append(command: arguments)
            (part.state.isRepeatable, part.details.node) = (true, node)
            if !needsBusyNodes { part.state.fallback = .omitBesideOthers }
            parts.append(part)
        }
        // A silent node may yet run a SCRIPT LOAD.
        let reachesAll = needsBusyNodes || arguments.count > 1 && arguments[1].spells("load")
        start(reachesAll ? parts : withoutSilentNodes(parts), merge, .everything, of: client)
        return true
    }

    /// Before an attempt: moves the request's slot on to a shard that is likely to answer.
    func chooseShard(for request: Request) {
        guard mayLeaveFirstShard(request) else { return request.state.slot = Slot(0) }
        let (skipsSilent, login) = (mayLeaveSilentNode(request), request.client?.login)
        let heard = map.liveShards.filter { shard in
            (!skipsSilent || now >= silentUntil[shard.nodeID] ?? .past)
                && login?.avoids(shard.nodeID, at: now) != true
        }
        let shards = heard.isEmpty ? map.liveShards : heard
        let next = shards.first { $0.slot.rawValue >= request.state.slot.rawValue } ?? shards.first
        request.state.slot = next?.slot ?? Slot(0)
    }

    /// After a failed attempt. Returns whether the next shard may be asked at once. After a round of all, the request waits like any other.
    func passOverShard(_ request: Request) -> Bool {
        // A node that is only overloaded keeps its clients' messages in order.
        guard mayLeaveFirstShard(request), request.detailsIfAny?.awaitedBackend == nil else { return false }
        request.state.slot = Slot(UInt16((Int(request.state.slot.rawValue) + 1) % Slot.count))
        return request.state.retries < map.liveShards.count
    }

    private func mayLeaveFirstShard(_ request: Request) -> Bool {
        switch request.state.destination {
        case .slotOwner: false
        case .anyPrimary: true
        case .firstShard:
            // With the default time-outs, a failover ends soon after half of this one.
            map.isFirstShardLost || now.nanoseconds(since: request.state.started) > timeoutNanos / 10 * 9
        }
    }

    /// Whether a second node may get the request while the first has not answered. Two subscriptions would double each message.
    func mayLeaveSilentNode(_ request: Request) -> Bool {
        request.state.destination == .anyPrimary && request.state.isRepeatable
            && request.state.kind != .subscribe
            && !request.state.needsOwnConnection && request.client != nil && map.liveShards.count > 1
    }

    func leaveSilentNode(_ request: Request, at backend: Backend) {
        silentUntil = silentUntil.filter { $0.value > now }
        if let id = backend.nodeID { silentUntil[id] = now.advanced(byMillis: Self.silenceMillis) }
        hold(request, "\(backend.endpoint) does not answer")
    }
}
