/// Divides nodes into groups, each a primary with its replicas. Pure.
enum ReplicaPlacement {
    struct Site {
        var host: String
        /// Empty if unknown.
        var zone = ""
    }

    /// Groups of indices into `sites`, the primary first. Their sizes differ by one at most.
    ///
    /// Primaries are spread over zones and hosts first, because a failover needs the votes of most of them. Replicas
    /// then trade places while that separates copies of the same data. Ties follow the order of `sites`.
    static func groups(of sites: [Site], count: Int) -> [[Int]] {
        let primaries = choosePrimaries(among: sites, count: count)
        var groups = primaries.map { [$0] }
        var seats: [(group: Int, index: Int)] = []
        for node in sites.indices where !primaries.contains(node) {
            let group = seats.count % count
            seats.append((group, groups[group].count))
            groups[group].append(node)
        }
        func risk(of node: Int, in seat: (group: Int, index: Int)) -> Int {
            groups[seat.group].enumerated().reduce(0) { sum, other in
                other.offset == seat.index ? sum : sum + closeness(sites[node], sites[other.element])
            }
        }
        var hasImproved = true
        while hasImproved {
            hasImproved = false
            for one in seats {
                for other in seats where one.group < other.group {
                    let (first, second) = (groups[one.group][one.index], groups[other.group][other.index])
                    let before = risk(of: first, in: one) + risk(of: second, in: other)
                    guard risk(of: second, in: one) + risk(of: first, in: other) < before else { continue }
                    groups[one.group][one.index] = second
                    groups[other.group][other.index] = first
                    hasImproved = true
                }
            }
        }
        return groups
    }

    private static func choosePrimaries(among sites: [Site], count: Int) -> [Int] {
        var candidates = Array(sites.indices)
        precondition(count > 0 && candidates.count >= count, "there are enough nodes for the primaries")
        var chosen: [Int] = []
        var perZone: [String: Int] = [:]
        var perHost: [String: Int] = [:]
        func crowding(_ node: Int) -> (Int, Int) {
            (perZone[sites[node].zone] ?? 0, perHost[sites[node].host] ?? 0)
        }
        while chosen.count < count, let node = candidates.min(by: { crowding($0) < crowding($1) }) {
            chosen.append(node)
            candidates.removeAll { $0 == node }
            perZone[sites[node].zone, default: 0] += 1
            perHost[sites[node].host, default: 0] += 1
        }
        return chosen.sorted()
    }

    /// A shared host outweighs shared zones: hosts fail far more often.
    private static func closeness(_ one: Site, _ other: Site) -> Int {
        (one.host == other.host ? 1000 : 0) + (!one.zone.isEmpty && one.zone == other.zone ? 1 : 0)
    }
}
