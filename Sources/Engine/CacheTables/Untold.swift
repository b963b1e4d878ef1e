import Wire

/// What each tracking client has yet to be told by one shard.
struct Untold {
    private var invalidations: [(client: ClientAddress, keys: Invalidation)] = []
    private var places = FlatMap<ClientAddress, Int>()

    var isEmpty: Bool { invalidations.isEmpty }

    mutating func add(_ key: RawSpan, for client: ClientAddress) {
        invalidations[place(of: client)].keys.add(key)
    }

    mutating func add(distinct keys: KeyList, for client: ClientAddress) {
        invalidations[place(of: client)].keys.addDistinct(keys)
    }

    mutating func takeAll() -> [(client: ClientAddress, keys: Invalidation)] {
        for index in invalidations.indices { places[invalidations[index].client] = nil }
        invalidations.removeAll { $0.keys.isEmpty }
        return exchange(&invalidations, with: [])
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
