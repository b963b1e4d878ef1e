import ClusterAdmin
import Wire

/// The primaries of one side at one moment. A server outside cluster mode is one shard with all slots.
struct Layout: Sendable {
    struct Shard: Sendable {
        let primary: NodeAddress
        let slots: [ClosedRange<Int>]
        /// The fields of the primary's INFO.
        let info: [String: String]

        var history: String { info["master_replid"] ?? "" }
        var runID: String { info["run_id"] ?? "" }
        var isCoronet: Bool { info["coronet_version"] != nil }

        func number(_ field: String) -> Int { Int(info[field] ?? "") ?? 0 }
        func keyCount(in database: Int) -> Int {
            Int(infoParts(of: info["db\(database)"] ?? "")["keys"] ?? "") ?? 0
        }

        /// Keys without a TTL, whose number does not depend on a clock.
        func lastingKeyCount(in database: Int) -> Int {
            keyCount(in: database) - (Int(infoParts(of: info["db\(database)"] ?? "")["expires"] ?? "") ?? 0)
        }

        /// The databases that have keys.
        var databases: [Int] {
            info.keys.compactMap { $0.hasPrefix("db") ? Int($0.dropFirst(2)) : nil }.sorted()
        }

        /// Those that are in sync. An import announces no port, so it is not among them.
        var replicas: [NodeAddress] {
            (0..<number("connected_slaves")).compactMap { index in
                let parts = infoParts(of: info["slave\(index)"] ?? "")
                guard parts["state"] == "online", Int(parts["lag"] ?? "") ?? 0 < 10, let host = parts["ip"],
                    let port = UInt16(parts["port"] ?? ""), port != 0
                else { return nil }
                return NodeAddress(host: host, port: port).asSeen(from: primary)
            }
        }
    }

    let isCluster: Bool
    /// In the order of their lowest slots.
    let shards: [Shard]
    /// Slots that are being migrated key by key.
    let openSlots: Set<Int>
    /// For each slot, its place in `shards`.
    let owners: [Int]

    /// Throws unless each slot has one owner.
    init(_ shards: [Shard], isCluster: Bool, openSlots: Set<Int> = []) throws {
        self.shards = shards.filter { !$0.slots.isEmpty }.sorted {
            $0.slots[0].lowerBound < $1.slots[0].lowerBound
        }
        var owners = [Int](repeating: -1, count: Slot.count)
        for (index, shard) in self.shards.enumerated() {
            for slot in shard.slots.joined() {
                guard owners[slot] < 0 else { throw LinkError("two nodes claim slot \(slot)") }
                owners[slot] = index
            }
        }
        if let slot = owners.firstIndex(of: -1) { throw LinkError("no node owns slot \(slot)") }
        (self.isCluster, self.openSlots, self.owners) = (isCluster, openSlots, owners)
    }

    var isMoving: Bool { !openSlots.isEmpty }
    var isCoronet: Bool { shards.allSatisfy(\.isCoronet) }

    func sum(_ value: (Shard) -> Int) -> Int { shards.reduce(0) { $0 + value($1) } }
    func shard(with slots: [ClosedRange<Int>]) -> Shard? { shards.first { $0.slots == slots } }
}

/// Reads a side's `Layout` again and again, from any server that it has heard of, so that it outlives the one that was named.
final class LayoutReader {
    let client: AdminClient
    /// The primaries first.
    private var known: [NodeAddress]
    private var nodeIDs: Set<String> = []

    init(_ side: Endpoint, knowing layout: Layout? = nil) {
        (client, known) = (side.makeClient(), layout?.shards.map(\.primary) ?? [side.address])
    }

    func info(of node: NodeAddress) throws -> [String: String] {
        infoFields(of: try client.run(["INFO"], on: node))
    }

    /// A server of the layout that an import follows. It is the only kind of replica that announces no port and stays.
    func followedServer(in layout: Layout) -> NodeAddress? {
        layout.shards.flatMap { [$0.primary] + $0.replicas }.first { server in
            // A replica that does not answer feeds no import either.
            let fields = (try? info(of: server)) ?? [:]
            return fields.contains { $0.key.hasPrefix("slave") && infoParts(of: $0.value)["port"] == "0" }
        }
    }

    func read() throws -> Layout {
        var failure: (any Error)?
        for node in known {
            do {
                let (layout, members) = try read(from: node)
                let listed = layout.shards.map(\.primary) + members
                known = listed + known.filter { !listed.contains($0) }.prefix(16)
                return layout
            } catch {
                failure = failure ?? error
            }
        }
        known.append(known.removeFirst())
        throw failure ?? LinkError("no server is known")
    }

    private func read(from node: NodeAddress) throws -> (Layout, members: [NodeAddress]) {
        let fields = try info(of: node)
        guard fields["proxy_epoch"] == nil else {
            throw ImportError("\(node) is a proxy; name a node of its cluster")
        }
        guard fields["loading"] != "1" else { throw LinkError("\(node) is still loading its data") }
        // A standalone node with core ports also calls itself a cluster.
        if fields["cluster_enabled"] == "1", fields["core_ports"] == nil || fields["slots_owned"] != nil {
            return try readCluster(from: node)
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
        return (try Layout([shard], isCluster: false), shard.replicas)
    }

    /// Each primary is asked for its own slots, since only it knows which of them are moving.
    private func readCluster(from node: NodeAddress) throws -> (Layout, members: [NodeAddress]) {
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
        let layout = try Layout(shards, isCluster: true, openSlots: openSlots)
        nodeIDs = ids
        return (layout, view.members.map(address(of:)).filter { $0.port != 0 })
    }
}

extension NodeAddress {
    /// A server that reports a loopback address means its own host.
    fileprivate func asSeen(from reporter: NodeAddress) -> NodeAddress {
        isLoopback && !reporter.isLoopback ? NodeAddress(host: reporter.host, port: port) : self
    }
}
