/// Slots that go from one primary to another, and the pure functions that choose them.
struct SlotMove: Equatable {
    /// Node IDs.
    var source: String
    var target: String
    /// In ascending order.
    var slots: [Int]
    /// SETSLOT has begun it.
    var isOpen = false

    /// A node within this fraction of its share of a measured cost counts as balanced.
    static let tolerance = 0.05

    /// One move for each pair of nodes.
    static func moves(from owners: [String?], to goal: [String?]) -> [SlotMove] {
        var slots: [[String]: [Int]] = [:]
        for slot in owners.indices {
            if let source = owners[slot], let target = goal[slot], source != target {
                slots[[source, target], default: []].append(slot)
            }
        }
        return slots.map { SlotMove(source: $0.key[0], target: $0.key[1], slots: $0.value) }.sorted {
            $0.slots[0] < $1.slots[0]
        }
    }

    /// Gives each primary its weight's share of the slots.
    /// - Parameter wanted: Nil keeps the layout that the slots have. Changing it moves most of them, and so does `ranges` for a large map.
    static func byShare(
        owners: [String?], ids: [String], primaries: [SlotPlacement.Primary], layout wanted: SlotLayout? = nil
    )
        -> [SlotMove]
    {
        let current = ranges(of: ids, in: owners)
        let layout = SlotPlacement.layout(of: current, among: primaries)
        let isLarge = current.joined().count > max(SlotLayout.smallMapRanges, ids.count)
        let startsAnew =
            wanted != nil && wanted != layout && current.count(where: { !$0.isEmpty }) > 1
            || wanted == .ranges && isLarge
        // New ranges follow each other as the nodes' slots do on average, so that the fewest move.
        func middle(_ node: Int) -> Int {
            current[node].joined().reduce(0, +) / max(1, current[node].joined().count)
        }
        let order =
            startsAnew ? ids.indices.map { (middle($0), $0) }.sorted(by: <).map(\.1) : Array(ids.indices)
        let placement = SlotPlacement(
            order.map { primaries[$0] }, current: startsAnew ? [] : current, layout: wanted ?? layout)
        var goal = owners
        for (id, ranges) in zip(order.map { ids[$0] }, placement.slots) {
            for slot in ranges.joined() { goal[slot] = id }
        }
        return moves(from: owners, to: goal)
    }

    private static func ranges(of ids: [String], in owners: [String?]) -> [[ClosedRange<Int>]] {
        let owned = Dictionary(grouping: owners.indices) { owners[$0] }
        return ids.map { (owned[$0] ?? []).runs }
    }

    /// Gives each primary its weight's share of the slots' costs. Stripes go from the node furthest above its share to the one
    /// furthest below, the most expensive first, as long as that brings the two closer. A map of ranges gives only stripes at their ends.
    static func byCost(
        _ costs: [Double], owners: [String?], ids: [String], primaries: [SlotPlacement.Primary]
    ) -> [SlotMove] {
        let width = primaries.map(\.stripeWidth).min() ?? 1
        let owned = Dictionary(grouping: owners.indices) { owners[$0] }
        let keepsRanges = SlotPlacement.layout(of: ranges(of: ids, in: owners), among: primaries) == .ranges
        var stripes = ids.map { id -> [(slots: [Int], cost: Double)] in
            let groups = Dictionary(grouping: owned[id] ?? []) { $0 / width }.sorted { $0.key < $1.key }
            let priced = groups.map { group in
                (slots: group.value, cost: group.value.reduce(0.0) { $0 + costs[$1] })
            }
            return priced.filter { $0.cost > 0 || keepsRanges }.sorted { $0.cost > $1.cost }
        }
        let perWeight = costs.reduce(0, +) / Double(primaries.reduce(0) { $0 + $1.weight })
        let shares = primaries.map { Double($0.weight) * perWeight }
        var excess = ids.indices.map { node in stripes[node].reduce(-shares[node]) { $0 + $1.cost } }
        guard ids.indices.contains(where: { abs(excess[$0]) > tolerance * shares[$0] }) else { return [] }
        var (goal, sources) = (owners, ids.indices.filter { excess[$0] > 0 })
        while let source = sources.max(by: { excess[$0] < excess[$1] }),
            let target = ids.indices.min(by: { excess[$0] < excess[$1] })
        {
            let room = (excess[source] - excess[target]) / 2
            func fitting(beside isNeighbour: (String?) -> Bool) -> Int? {
                stripes[source].firstIndex { slots, cost in
                    let sides = [slots[0] - 1, slots[slots.count - 1] + 1].map {
                        goal.indices.contains($0) ? goal[$0] : nil
                    }
                    return cost <= room && sides.contains(where: isNeighbour)
                }
            }
            let isWorthMoving = stripes[source].contains { $0.cost > 0 && $0.cost <= room }
            let next =
                keepsRanges
                ? fitting { $0 == ids[target] } ?? fitting { $0 != ids[source] } ?? fitting { _ in true }
                : fitting { _ in true }
            guard isWorthMoving, let index = next else {
                sources.removeAll { $0 == source }
                continue
            }
            let stripe = stripes[source].remove(at: index)
            excess[source] -= stripe.cost
            excess[target] += stripe.cost
            for slot in stripe.slots { goal[slot] = ids[target] }
        }
        return moves(from: owners, to: goal)
    }
}

extension [Int] {
    /// The runs of consecutive numbers.
    var runs: [ClosedRange<Int>] {
        var runs: [ClosedRange<Int>] = []
        for number in self {
            let start = runs.last?.upperBound == number - 1 ? runs.removeLast().lowerBound : number
            runs.append(start...number)
        }
        return runs
    }

    /// The runs as `first last first last ...`.
    var rangeArguments: [String] { runs.flatMap { [String($0.lowerBound), String($0.upperBound)] } }

    func batches(of size: Int) -> [[Int]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0...].prefix(size)) }
    }
}
