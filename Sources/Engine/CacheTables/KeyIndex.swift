import Wire

/// Finds keys in a `BulkKeys`. The hash has no seed, so a search looks at few slots, and a key that finds none free is left out.
/// That takes names that were chosen to collide.
struct KeyIndex {
    private static var probesMax: Int { 48 }
    private static var homesMin: Int { 128 }

    /// Positions in the list, plus one. At most a quarter are taken.
    private var slots: [UInt32] = []
    /// No key was left out.
    private(set) var isComplete = true

    /// False for most keys that are not there.
    @inline(__always)
    func mayContain(_ hash: UInt32) -> Bool { !slots.isEmpty && slots[home(of: hash)] != 0 }

    /// The last position that was entered for the key.
    func position(of key: RawSpan, hash: UInt32, in list: BulkKeys) -> Int? {
        guard !slots.isEmpty, let slot = slot(of: key, hash: hash, in: list), slots[slot] != 0 else {
            return nil
        }
        return Int(slots[slot]) - 1
    }

    /// Positions are entered in order. Returns whether the key was there already.
    @discardableResult
    mutating func enter(_ position: Int, of list: BulkKeys) -> Bool {
        if slots.count < 4 * list.count + Self.probesMax {
            slots = Array(repeating: 0, count: max(Self.homesMin, 12 * list.count) + Self.probesMax)
            for earlier in 0..<position { enter(earlier, of: list) }
        }
        guard let slot = list.withKey(at: position, { slot(of: $0, hash: list.hash(at: position), in: list) })
        else {
            isComplete = false
            return false
        }
        return exchange(&slots[slot], with: UInt32(position + 1)) != 0
    }

    /// Keeps the smallest table.
    mutating func removeAll() {
        if slots.count > Self.homesMin + Self.probesMax { slots = [] }
        var all = slots.mutableSpan
        all.update(repeating: 0)
        isComplete = true
    }

    @inline(__always)
    private func home(of hash: UInt32) -> Int { (Int(hash) &* (slots.count &- Self.probesMax)) &>> 32 }

    /// The key's slot, or the free one where it would go.
    @inline(__always)
    private func slot(of key: RawSpan, hash: UInt32, in list: BulkKeys) -> Int? {
        let home = home(of: hash)
        for slot in home..<home + Self.probesMax {
            let position = Int(slots[slot]) - 1
            if position < 0 { return slot }
            if list.hash(at: position) == hash, list.withKey(at: position, { $0.isEqual(to: key) }) {
                return slot
            }
        }
        return nil
    }
}
