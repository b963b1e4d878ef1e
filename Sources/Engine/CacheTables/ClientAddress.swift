/// A connection, as any core can name it.
package struct ClientAddress: Hashable, Sendable {
    package let core: Int
    package let connection: UInt64

    package init(core: Int, connection: UInt64) { (self.core, self.connection) = (core, connection) }
}

extension ClientAddress: FlatMapKey {
    package var mapHash: UInt64 { connection &* 1031 &+ UInt64(truncatingIfNeeded: core) }
}

/// A set that allocates nothing for one client.
struct ClientSet {
    private var first: ClientAddress?
    private var others = FlatMap<ClientAddress, Bool>()

    var count: Int { others.count + (first == nil ? 0 : 1) }

    func contains(_ client: ClientAddress) -> Bool { client == first || others.contains(client) }

    func forEachClient(_ body: (ClientAddress) -> Void) {
        if let first { body(first) }
        others.forEachKey(body)
    }

    mutating func insert(_ client: ClientAddress) {
        if first == nil || first == client { first = client } else { others[client] = true }
    }

    func filter(_ isKept: (ClientAddress) -> Bool) -> ClientSet {
        var kept = ClientSet()
        forEachClient { if isKept($0) { kept.insert($0) } }
        return kept
    }
}
