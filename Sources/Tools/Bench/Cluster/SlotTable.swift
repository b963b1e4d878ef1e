import Wire

/// Who serves which slot, as CLUSTER SLOTS says.
struct SlotTable: Equatable, Sendable {
    /// The servers, each once, in the order in which they were named.
    private(set) var endpoints: [NodeAddress] = []
    /// For each slot the index of its server; `nobody` if there is none.
    private(set) var owners = [UInt16](repeating: Self.nobody, count: Slot.count)

    /// No server.
    static let nobody = UInt16.max

    /// All slots at one server: no cluster.
    init(only endpoint: NodeAddress) {
        endpoints = [endpoint]
        owners = [UInt16](repeating: 0, count: Slot.count)
    }

    init(_ listing: ClusterSlots) {
        for range in listing.ranges {
            let owner = index(of: range.primary)
            for slot in range.slots { owners[slot] = owner }
        }
    }

    /// Adds servers that serve nothing yet.
    mutating func add(_ others: Set<NodeAddress>) {
        // In an order of their own: equal tables are equal.
        for endpoint in others.sorted() {
            _ = index(of: endpoint)
        }
    }

    private mutating func index(of endpoint: NodeAddress) -> UInt16 {
        if let index = endpoints.firstIndex(of: endpoint) { return UInt16(index) }
        endpoints.append(endpoint)
        return UInt16(endpoints.count - 1)
    }

    /// Whether every slot has a server.
    var isComplete: Bool { !owners.contains(Self.nobody) }
}
