import Bounds

/// The keys of a `LockTable` that somebody holds: a hash table with linear probing, which allocates only when it grows.
struct HeldKeys {
    struct Slot {
        var hash: UInt64 = 0
        /// The place that leads the key's queue; negative in an empty slot.
        var head: Int32 = -1
        /// The number of the line that waits behind it; negative if there is none.
        var line: Int32 = -1
    }

    private static var capacityMin: Int { 1 << Bound.varied(6, atLeast: 2) }
    /// After a step with more keys than fit into this the table does not keep its size.
    private static var capacityKept: Int { Bound.varied(8192, atLeast: 1) }

    /// A power of two of them, at most half full.
    var slots: [Slot] = []
    private(set) var count = 0

    init() {}

    subscript(index: Int) -> Slot {
        get { slots[index] }
        set { slots[index] = newValue }
    }

    /// Where a key is, until the next insertion or removal.
    func index(of hash: UInt64) -> Int? {
        guard count > 0 else { return nil }
        let index = probe(hash)
        return slots[index].head < 0 ? nil : index
    }

    /// Enters a key and returns nil, or returns where it is already.
    mutating func insert(_ hash: UInt64, head: Int32) -> Int? {
        if 2 * (count + 1) > slots.count { grow() }
        let index = probe(hash)
        guard slots[index].head < 0 else { return index }
        slots[index] = Slot(hash: hash, head: head)
        count += 1
        return nil
    }

    /// Empties a slot, and moves up the keys that had to go past it.
    mutating func remove(at index: Int) {
        let mask = slots.count - 1
        var hole = index
        var next = (hole + 1) & mask
        while slots[next].head >= 0 {
            if (next &- home(of: slots[next].hash)) & mask >= (next &- hole) & mask {
                slots[hole] = slots[next]
                hole = next
            }
            next = (next + 1) & mask
        }
        slots[hole] = Slot()
        count -= 1
        if count == 0, slots.count > Self.capacityKept { slots = [] }
    }

    /// The hashes are keyed already.
    private func home(of hash: UInt64) -> Int { Int(truncatingIfNeeded: hash) & (slots.count - 1) }

    private func probe(_ hash: UInt64) -> Int {
        var index = home(of: hash)
        while slots[index].head >= 0, slots[index].hash != hash { index = (index + 1) & (slots.count - 1) }
        return index
    }

    private mutating func grow() {
        let old = slots
        slots = Array(repeating: Slot(), count: max(Self.capacityMin, 2 * old.count))
        for slot in old where slot.head >= 0 { slots[probe(slot.hash)] = slot }
    }
}
