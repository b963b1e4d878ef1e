import Wire

/// An invalidation for one or more clients of one core.
package struct Notice: Equatable, Sendable {
    package var keys: Invalidation
    package let clients: [ClientAddress]

    package init(_ keys: Invalidation, for clients: [ClientAddress]) {
        (self.keys, self.clients) = (keys, clients)
    }

    package var core: Int { clients[0].core }
}

/// What each tracking client has yet to be told by one shard.
struct Untold {
    private var invalidations: [(client: ClientAddress, keys: Invalidation)] = []
    private var places = FlatMap<ClientAddress, Int>()

    var isEmpty: Bool { invalidations.isEmpty }

    mutating func add(_ key: RawSpan, for client: ClientAddress) {
        invalidations[place(of: client)].keys.add(key)
    }

    mutating func add(distinct keys: BulkKeys, for client: ClientAddress) {
        let place = place(of: client)
        invalidations[place].keys.isBatched = true
        invalidations[place].keys.addDistinct(keys)
    }

    mutating func take(into notices: inout [Notice]) {
        for (client, keys) in invalidations {
            places[client] = nil
            if !keys.isEmpty { notices.append(Notice(keys, for: [client])) }
        }
        invalidations.removeAll(keepingCapacity: invalidations.capacity <= 256)
    }

    mutating func take(of client: ClientAddress) -> Invalidation? {
        guard let place = places[client], !invalidations[place].keys.isEmpty else { return nil }
        return exchange(&invalidations[place].keys, with: Invalidation())
    }

    private mutating func place(of client: ClientAddress) -> Int {
        if let place = places[client] { return place }
        places[client] = invalidations.count
        invalidations.append((client, Invalidation()))
        return invalidations.count - 1
    }
}
