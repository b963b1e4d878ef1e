import Wire

/// Decides which primary owns which slots. Pure.
///
/// It places whole stripes and bounds the load of each core, because the busiest core limits throughput:
/// 1. A stripe without an owner goes clockwise on the ring to the first node whose core for it is below its share.
/// 2. Stripes move from the fullest nodes to the emptiest until each is within one stripe of its share.
///
/// Slots that already have an owner move only in step 2, so a node that joins takes its share and nothing else moves.
///
/// With `SlotLayout.ranges`, step 1 gives each node one range, and step 2 cuts pieces from the ends of ranges.
struct SlotPlacement {
    /// The defaults describe a redis-server.
    struct Primary {
        /// Fixes the positions on the ring.
        var name: String
        /// The share of slots, relative to the other primaries. 0 empties the node.
        var weight = 1
        var cores = 1
        var stripeWidth = 16

        func core(ofSlot slot: Int) -> Int { slot / stripeWidth % cores }
    }

    private let primaries: [Primary]
    private let ring: HashRing
    /// Slots per stripe: the largest power of two that no node splits between cores.
    private let width: Int
    /// For each node, the stripes that its weight entitles it to.
    private let shares: [Double]
    /// For each node, the first slots of its stripes.
    private var stripes: [[Int]]
    /// For each node and core, the number of stripes.
    private var coreLoads: [[Int]]

    /// - Parameter current: The slots that each primary owns now, in the order of `primaries`; may be shorter. A stripe
    ///   counts for the owner of its first slot.
    init(_ primaries: [Primary], current: [[ClosedRange<Int>]] = [], layout: SlotLayout = .ring) {
        precondition(primaries.contains { $0.weight > 0 }, "some primary has to take slots")
        let width = Self.commonWidth(of: primaries)
        let totalWeight = primaries.reduce(0.0) { $0 + Double($1.weight) }
        self.primaries = primaries
        self.width = width
        ring = HashRing(names: primaries.map(\.name))
        shares = primaries.map { Double(Slot.count / width) * Double($0.weight) / totalWeight }
        stripes = primaries.map { _ in [] }
        coreLoads = primaries.map { Array(repeating: 0, count: $0.cores) }

        var owned: Set<Int> = []
        for (node, ranges) in current.enumerated() {
            for slot in ranges.joined() where slot % width == 0 && owned.insert(slot).inserted {
                give(slot, to: node)
            }
        }
        let quotas = quotas()
        for stripe in stride(from: 0, to: Slot.count, by: width) where !owned.contains(stripe) {
            let next = layout == .ranges ? primaries.indices.first { stripes[$0].count < quotas[$0] } : nil
            give(stripe, to: next ?? firstWithRoom(for: stripe))
        }
        balance(layout)
    }

    static func layout(of slots: [[ClosedRange<Int>]], among primaries: [Primary]) -> SlotLayout {
        SlotLayout(of: slots, stripeWidth: commonWidth(of: primaries))
    }

    private static func commonWidth(of primaries: [Primary]) -> Int {
        1 << primaries.reduce(Slot.count) { $0 | $1.stripeWidth }.trailingZeroBitCount
    }

    /// For each primary, its slots as ascending ranges that do not touch.
    var slots: [[ClosedRange<Int>]] {
        stripes.map { owned in
            var ranges: [ClosedRange<Int>] = []
            for stripe in owned.sorted() {
                let start = ranges.last?.upperBound == stripe - 1 ? ranges.removeLast().lowerBound : stripe
                ranges.append(start...(stripe + width - 1))
            }
            return ranges
        }
    }

    /// With unequal core counts every core for a stripe may be full. The least overloaded one then takes it.
    private func firstWithRoom(for stripe: Int) -> Int {
        var best = (node: 0, rank: (Double.infinity, UInt64.max))
        for node in primaries.indices where shares[node] > 0 {
            let fill = coreFill(of: node, for: stripe)
            let rank = (fill < 1 ? 0 : fill, ring.distance(fromSlot: stripe, to: node))
            if rank < best.rank { best = (node, rank) }
        }
        return best.node
    }

    private mutating func balance(_ layout: SlotLayout) {
        var surplus = zip(stripes, quotas()).map { $0.count - $1 }
        while let source = surplus.indices.max(by: { surplus[$0] < surplus[$1] }), surplus[source] > 0,
            let target = surplus.indices.min(by: { surplus[$0] < surplus[$1] })
        {
            // In one go, or the targets of a node that leaves would take turns along its range.
            let count = layout == .ring ? 1 : min(surplus[source], -surplus[target])
            if layout == .ring {
                moveOneStripe(from: source, to: target)
            } else {
                movePiece(of: count, from: source, to: target)
            }
            surplus[source] -= count
            surplus[target] += count
        }
    }

    /// Moves the stripes that add the fewest ranges, as long as that leaves no core of the target with much more than its share.
    private mutating func movePiece(of count: Int, from source: Int, to target: Int) {
        var owners = [Int?](repeating: nil, count: Slot.count / width + 2)
        for node in stripes.indices { for stripe in stripes[node] { owners[stripe / width + 1] = node } }
        let loadMax = Int((shares[target] / Double(primaries[target].cores) * 1.125).rounded(.up))
        for _ in 0..<count {
            var best = (index: 0, rank: (Int.max, Int.max, Int.max))
            for (index, stripe) in stripes[source].enumerated() {
                let (before, after) = (owners[stripe / width], owners[stripe / width + 2])
                let added = [before, after].reduce(0) { $0 + ($1 == source ? 1 : $1 == target ? -1 : 0) }
                let overload = max(0, coreLoads[target][primaries[target].core(ofSlot: stripe)] + 1 - loadMax)
                // Between two nodes, the other one's piece can join this one.
                let rank = (overload, added, before == nil || after == nil ? Slot.count + stripe : stripe)
                if rank < best.rank { best = (index, rank) }
            }
            let stripe = stripes[source].remove(at: best.index)
            coreLoads[source][primaries[source].core(ofSlot: stripe)] -= 1
            owners[stripe / width + 1] = target
            give(stripe, to: target)
        }
    }

    /// The shares as whole stripes. The fullest nodes round up, which saves moves.
    private func quotas() -> [Int] {
        var quotas = shares.map { Int($0) }
        let excess = zip(stripes, quotas).map { $0.count - $1 }
        let fractional = shares.indices.filter { shares[$0] > Double(quotas[$0]) }
        let left = Slot.count / width - quotas.reduce(0, +)
        for node in fractional.sorted(by: { excess[$0] > excess[$1] }).prefix(left) { quotas[node] += 1 }
        return quotas
    }

    /// Prefers the largest difference in core load, then the shortest ring distance to the target.
    private mutating func moveOneStripe(from source: Int, to target: Int) {
        var best = (index: 0, rank: (Double.infinity, UInt64.max))
        for (index, stripe) in stripes[source].enumerated() {
            let difference = coreFill(of: target, for: stripe) - coreFill(of: source, for: stripe)
            guard difference <= best.rank.0 else { continue }
            let rank = (difference, ring.distance(fromSlot: stripe, to: target))
            if rank < best.rank { best = (index, rank) }
        }
        let stripe = stripes[source].remove(at: best.index)
        coreLoads[source][primaries[source].core(ofSlot: stripe)] -= 1
        give(stripe, to: target)
    }

    /// The load of the core that would serve a stripe, relative to its share.
    private func coreFill(of node: Int, for stripe: Int) -> Double {
        guard shares[node] > 0 else { return 0 }
        let load = coreLoads[node][primaries[node].core(ofSlot: stripe)]
        return Double(load * primaries[node].cores) / shares[node]
    }

    private mutating func give(_ stripe: Int, to node: Int) {
        stripes[node].append(stripe)
        coreLoads[node][primaries[node].core(ofSlot: stripe)] += 1
    }
}
