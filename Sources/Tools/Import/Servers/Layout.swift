import ClusterAdmin
import Wire

/// The primaries of one side at one moment. A server outside cluster mode is one shard with all slots.
struct Layout: Sendable {
    /// What a server may evict when it is full.
    enum Evictable: Comparable { case noKeys, keysWithTTL, allKeys }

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

        /// Bounds of the number of keys that no clock removes. A hash goes with its last field, and may have a TTL of its own too.
        func lastingKeyCount(in database: Int) -> ClosedRange<Int> {
            let counts = infoParts(of: info["db\(database)"] ?? "").compactMapValues { Int($0) }
            let most = keyCount(in: database) - counts["expires", default: 0]
            return most - (counts["subexpiry"] ?? counts["keys_with_volatile_items"] ?? 0)...most
        }

        /// Servers without TTLs for fields do not count the hashes that have some.
        func mayHaveFieldDeadlines(in database: Int) -> Bool {
            let counts = infoParts(of: info["db\(database)"] ?? "")
            return (counts["subexpiry"] ?? counts["keys_with_volatile_items"]).map { $0 != "0" } ?? isCoronet
        }

        /// Without `maxmemory`, Coronet still evicts when a shard's address space is full.
        var evictable: Evictable {
            let policy = info["maxmemory_policy"] ?? ""
            if policy == "noeviction" || number("maxmemory") == 0 && !isCoronet { return .noKeys }
            return policy.hasPrefix("volatile") ? .keysWithTTL : .allKeys
        }

        /// Whether a write that it has refused for lack of memory may succeed if it is sent again. Redis 8 refuses a write when one
        /// random sample of a sparse table finds no key, although it has keys that it may evict.
        var mayRefuseByChance: Bool {
            guard !isCoronet, info["valkey_version"] == nil else { return false }
            let policy = info["maxmemory_policy"] ?? ""
            if policy.hasPrefix("allkeys") { return !databases.isEmpty }
            return policy.hasPrefix("volatile")
                && databases.contains { keyCount(in: $0) > lastingKeyCount(in: $0).upperBound }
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

    /// All servers that are or may become a primary.
    let members: [NodeAddress]

    /// Throws unless each slot has one owner.
    init(_ shards: [Shard], isCluster: Bool, members: [NodeAddress], openSlots: Set<Int> = []) throws {
        self.members = members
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

    /// Whether a primary evicts keys when it is full.
    var mayEvict: Bool { shards.contains { $0.evictable != .noKeys } }

    var hasOtherDatabases: Bool { shards.contains { $0.databases.contains { $0 != 0 } } }
    var isMoving: Bool { !openSlots.isEmpty }
    var isCoronet: Bool { shards.allSatisfy(\.isCoronet) }

    /// Whether the same processes own the same slots in a later layout, and none is moving.
    func hasOwners(of later: Layout) -> Bool {
        !later.isMoving && shards.elementsEqual(later.shards) { $0.runID == $1.runID && $0.slots == $1.slots }
    }

    func sum(_ value: (Shard) -> Int) -> Int { shards.reduce(0) { $0 + value($1) } }
    func shard(with slots: [ClosedRange<Int>]) -> Shard? { shards.first { $0.slots == slots } }
}

extension NodeAddress {
    /// A server that reports a loopback address means its own host.
    func asSeen(from reporter: NodeAddress) -> NodeAddress {
        isLoopback && !reporter.isLoopback ? NodeAddress(host: reporter.host, port: port) : self
    }
}
