import ClusterAdmin
import Reactor
import Wire

/// Reads a side's `Layout` again and again, from any server that it has heard of, so that it outlives the one that was named.
///
/// A cluster is known by its node IDs, and a primary outside one by its replication history.
final class LayoutReader {
    let client: AdminClient
    private let side: Endpoint
    /// The primaries first.
    private var known: [NodeAddress]
    private var nodeIDs: Set<String> = []
    /// Outside a cluster: the primary as it last answered.
    private var last: Layout.Shard?
    /// Its former replicas that answered when they were last asked, and when each was last a replica or watched by Sentinel.
    private var unlisted: [NodeAddress: Instant] = [:]
    /// Sentinel has promoted a replica, and clients may be writing there although the primary has not been told yet.
    private(set) var isInFailover = false
    /// When Sentinel was last seen subscribed to the primary.
    private var watchedAt = Instant.past
    /// Sentinel has subscribed again by then, after a promotion or its own switch of primaries has closed its connections.
    private static let reconnectMillis: UInt64 = 5000
    /// A primary that was replaced because it did not answer.
    private var replaced: (shard: Layout.Shard, nextLook: Instant)?

    init(_ side: Endpoint, knowing layout: Layout? = nil) {
        (self.side, client) = (side, side.makeClient())
        known = layout.map { $0.shards.map(\.primary) + $0.members } ?? [side.address]
        if layout?.isCluster == false { last = layout?.shards[0] }
    }

    func info(of node: NodeAddress) throws -> [String: String] {
        infoFields(of: try client.run(["INFO"], on: node))
    }

    /// For a cluster that cannot be `read`: those of its primaries that answer.
    func livePrimaries() throws -> [Layout.Shard] {
        try client.view(from: side.address).members.filter { !$0.slots.isEmpty }.compactMap { member in
            (try? info(of: member.address)).map {
                Layout.Shard(primary: member.address, slots: member.slots, info: $0)
            }
        }
    }

    /// A server of the layout that an import follows. It is the only kind of replica that announces no port and stays.
    func followedServer(in layout: Layout) -> NodeAddress? {
        layout.shards.flatMap { [$0.primary] + $0.replicas }.first { server in
            // A replica that does not answer feeds no import either.
            let fields = (try? info(of: server)) ?? [:]
            return fields.contains {
                $0.key.hasPrefix("slave") && ["0", "-1"].contains(infoParts(of: $0.value)["port"])
            }
        }
    }

    /// - Parameter afterFailure: throws to leave the other servers unasked.
    func read(afterFailure: (any Error) throws -> Void = { _ in }) throws -> Layout {
        var failure: (any Error)?
        // The first attempt may only find a connection that has broken.
        for node in last.map({ last in [last.primary, last.primary] + known.filter { $0 != last.primary } })
            ?? known
        {
            do {
                let layout = try read(from: node)
                if !layout.isCluster { try follow(layout.shards[0], foundAt: node) }
                let listed = layout.shards.map(\.primary) + layout.members
                known = listed + known.filter { !listed.contains($0) }.prefix(16)
                known = known.enumerated().filter { known.firstIndex(of: $1) == $0 }.map(\.element)
                return layout
            } catch let error as ImportError where node == last?.primary || replaced != nil {
                throw error
            } catch {
                failure = failure ?? error
                try afterFailure(error)
            }
        }
        known.append(known.removeFirst())
        throw failure ?? LinkError("no server is known")
    }

    /// Accepts a primary outside a cluster, or throws. The former one may name any successor. Without its word, only a server that goes on
    /// with its history is one.
    private func follow(_ shard: Layout.Shard, foundAt node: NodeAddress) throws {
        if let last, node != last.primary, shard.runID != last.runID {
            guard shard.history == last.history || shard.info["master_replid2"] == last.history else {
                throw LinkError("\(shard.primary) does not continue the history of \(last.primary)")
            }
            replaced = (last, .past)
        }
        for replica in last?.replicas ?? [] { unlisted[replica] = SystemClock.monotonic }
        for server in shard.replicas + [shard.primary] { unlisted[server] = nil }
        // Sentinel may be away at the moment when a replica is found promoted.
        if !shard.replicas.isEmpty, SystemClock.monotonic > watchedAt.advanced(byMillis: 1000),
            isWatched(shard)
        {
            watchedAt = SystemClock.monotonic
        }
        last = shard
        forgetDetachedReplicas(of: shard)
        try checkReplaced(by: shard)
    }

    /// A replica that becomes a primary while its own primary serves has been taken out of service, unless Sentinel has promoted it. It
    /// has the history too.
    private func forgetDetachedReplicas(of shard: Layout.Shard) {
        isInFailover = false
        for (server, lastSeen) in unlisted {
            // One that is down may yet return and take over.
            let fields = try? info(of: server)
            unlisted[server] = fields == nil ? nil : SystemClock.monotonic
            guard let fields, fields["role"] == "master" else { continue }
            if !isWatched(Layout.Shard(primary: server, slots: [], info: fields)) {
                let mayBeWatched =
                    SystemClock.monotonic < lastSeen.advanced(byMillis: Self.reconnectMillis)
                    && wasWatchedLately(shard)
                unlisted[server] = mayBeWatched ? lastSeen : nil
            }
            if unlisted[server] == nil { known.removeAll { $0 == server } } else { isInFailover = true }
        }
    }

    /// A server that does not answer now is asked again at the next reading. A user who may not ask gets true if anybody subscribes.
    private func isWatched(_ shard: Layout.Shard) -> Bool {
        guard shard.info["cluster_enabled"] != "1", shard.number("pubsub_channels") > 0 else { return false }
        guard case .array(let items) = try? client.request(Pipe.sentinelQuery, on: shard.primary) else {
            return true
        }
        return items.last != .integer(0)
    }

    private func wasWatchedLately(_ shard: Layout.Shard) -> Bool {
        if isWatched(shard) { watchedAt = SystemClock.monotonic }
        return SystemClock.monotonic < watchedAt.advanced(byMillis: Self.reconnectMillis)
    }

    /// Throws if the former primary was only out of reach, and goes on beside its successor.
    private func checkReplaced(by shard: Layout.Shard) throws {
        guard let (former, nextLook) = replaced, SystemClock.monotonic >= nextLook else { return }
        // A server that stays away is what a failover is for.
        guard let fields = try? info(of: former.primary) else {
            return replaced = (former, SystemClock.monotonic.advanced(byMillis: 30_000))
        }
        guard fields["run_id"] == former.runID, fields["role"] == "master", former.runID != shard.runID else {
            return replaced = nil
        }
        // Sentinel makes one of them a replica.
        guard !wasWatchedLately(shard) else { return isInFailover = true }
        throw ImportError(
            "\(former.primary) and \(shard.primary) are both primaries of one history, so it is unknown which one clients use"
        )
    }

    private func read(from node: NodeAddress) throws -> Layout {
        let fields = try info(of: node)
        guard fields["proxy_epoch"] == nil else {
            throw ImportError("\(node) is a proxy; name a node of its cluster")
        }
        guard fields["loading"] != "1" else { throw LinkError("\(node) is still loading its data") }
        // A standalone node with core ports also calls itself a cluster.
        if fields["cluster_enabled"] == "1", fields["core_ports"] == nil || fields["slots_owned"] != nil {
            return try readCluster(from: node)
        }
        guard fields["core_ports"]?.split(separator: ",").contains("\(node.port)") != true else {
            throw ImportError("\(node) is a core port, which has only some of the keys; name the main port")
        }
        var shard = Layout.Shard(primary: node, slots: [0...Slot.count - 1], info: fields)
        for _ in 0..<8 where shard.info["role"] == "slave" {
            let primary = NodeAddress(
                host: shard.info["master_host"] ?? "", port: UInt16(shard.info["master_port"] ?? "") ?? 0
            )
            .asSeen(from: shard.primary)
            shard = Layout.Shard(primary: primary, slots: shard.slots, info: try info(of: primary))
        }
        guard shard.info["role"] == "master" else { throw LinkError("\(node) leads to no primary") }
        return try Layout([shard], isCluster: false, members: [shard.primary] + shard.replicas)
    }

    /// Each primary is asked for its own slots, since only it knows which of them are moving.
    private func readCluster(from node: NodeAddress) throws -> Layout {
        let view = try client.view(from: node)
        let ids = Set(view.members.map(\.id))
        guard nodeIDs.isEmpty || !nodeIDs.isDisjoint(with: ids) else {
            throw LinkError("\(node): \(KnownCluster.refusal)")
        }
        var (shards, openSlots) = ([Layout.Shard](), Set<Int>())
        func address(of member: ClusterNodes.Member) -> NodeAddress {
            member.id == view.myself.id && member.address.host.isEmpty ? node : member.address
        }
        for member in view.members where !member.slots.isEmpty {
            let own = member.id == view.myself.id ? member : try client.view(from: address(of: member)).myself
            guard own.id == member.id else {
                throw LinkError("another node answers at \(address(of: member))")
            }
            shards.append(
                Layout.Shard(
                    primary: address(of: member), slots: own.slots, info: try info(of: address(of: member))))
            openSlots.formUnion(own.moves.map(\.slot))
        }
        let members = view.members.map(address(of:)).filter { $0.port != 0 }
        let layout = try Layout(shards, isCluster: true, members: members, openSlots: openSlots)
        nodeIDs = ids
        return layout
    }
}
