/// A consistent-hash ring of 2^64 positions, with 256 virtual nodes for each name.
///
/// Positions depend only on names and slot numbers, so every run on every machine computes the same ring.
struct HashRing {
    static let virtualNodes = 256

    /// For each name, its positions in ascending order.
    private let points: [[UInt64]]

    init(names: [String]) {
        points = names.map { name in
            // FNV-1a.
            var seed: UInt64 = 0xcbf2_9ce4_8422_2325
            for byte in name.utf8 { seed = (seed ^ UInt64(byte)) &* 0x100_0000_01b3 }
            return (0..<Self.virtualNodes).map { Self.mix(seed ^ Self.mix(UInt64($0))) }.sorted()
        }
    }

    /// How far it is, clockwise, from a slot to the nearest virtual node of `names[node]`.
    func distance(fromSlot slot: Int, to node: Int) -> UInt64 {
        let position = Self.mix(UInt64(slot))
        let own = points[node]
        var (low, high) = (0, own.count)
        while low < high {
            let middle = (low + high) / 2
            if own[middle] < position { low = middle + 1 } else { high = middle }
        }
        return own[low % own.count] &- position
    }

    /// One step of SplitMix64.
    private static func mix(_ value: UInt64) -> UInt64 {
        var bits = value &+ 0x9e37_79b9_7f4a_7c15
        bits = (bits ^ (bits >> 30)) &* 0xbf58_476d_1ce4_e5b9
        bits = (bits ^ (bits >> 27)) &* 0x94d0_49bb_1331_11eb
        return bits ^ (bits >> 31)
    }
}
