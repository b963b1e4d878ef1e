import Bounds

/// The keys of a shard whose latest write is not in the journal yet, each with the `WaveBlock` that has it. Lives on the shard's core.
///
/// Bound: the keys of the writes that the node's connections may have outstanding.
struct Marks {
    private struct Entry {
        var block: WaveBlock?
        /// Later blocks may have taken some of them over.
        var keys: [LockKey] = []
        /// The latest `selection` that follows it.
        var follower: UInt64 = 0
    }

    private static var entriesKept: Int { Bound.varied(64, atLeast: 1) }
    private static var keysKept: Int { Bound.varied(1024, atLeast: 1) }

    /// A key's `head` is the number of its entry.
    private var table = HeldKeys()
    private var entries: [Entry] = []
    private var selected = 0
    private var selection: UInt64 = 0

    init() {}

    @inline(__always) var isEmpty: Bool { table.count == 0 }

    func contains(_ key: LockKey) -> Bool { table.index(of: key.hash) != nil }

    /// - Parameter keys: nil for all there are.
    func contains(anyOf keys: [LockKey]?) -> Bool { !isEmpty && keys?.contains(where: contains) ?? !isEmpty }

    func block(of key: LockKey) -> WaveBlock? {
        table.index(of: key.hash).flatMap { entries[Int(table[$0].head)].block }
    }

    /// Chooses the block of the requests that `read` and `write` are called for.
    mutating func select(_ block: WaveBlock) {
        selected =
            entries.firstIndex { $0.block === block } ?? entries.firstIndex { $0.block == nil }
            ?? entries.count
        if selected == entries.count { entries.append(Entry()) }
        (entries[selected].block, selection) = (block, selection + 1)
    }

    /// Returns whether the key is marked. Then the selected block follows the key's.
    @inline(__always) @discardableResult
    mutating func read(_ key: LockKey) -> Bool {
        guard let slot = table.index(of: key.hash) else { return false }
        follow(Int(table[slot].head))
        return true
    }

    mutating func readAll() {
        for number in entries.indices where !entries[number].keys.isEmpty { follow(number) }
    }

    @inline(__always)
    mutating func write(_ key: LockKey) {
        if let slot = table.insert(key.hash, head: Int32(selected)) {
            guard table[slot].head != selected else { return }
            follow(Int(table[slot].head))
            table[slot].head = Int32(selected)
        }
        entries[selected].keys.append(key)
    }

    @inline(__always)
    private mutating func follow(_ number: Int) {
        guard number != selected, entries[number].follower != selection else { return }
        entries[number].follower = selection
        if let earlier = entries[number].block { entries[selected].block?.follow(earlier) }
    }

    /// A block is in the journal.
    mutating func remove(_ block: WaveBlock) {
        guard let number = entries.firstIndex(where: { $0.block === block }) else { return }
        var keys = exchange(&entries[number].keys, with: [])
        for key in keys {
            if let slot = table.index(of: key.hash), table[slot].head == number { table.remove(at: slot) }
        }
        keys.removeAll(keepingCapacity: keys.capacity <= Self.keysKept)
        entries[number] = Entry(keys: keys)
        while entries.count > Self.entriesKept, entries.last?.block == nil { entries.removeLast() }
    }
}
