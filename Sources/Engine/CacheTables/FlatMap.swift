/// A key of a `FlatMap`: a number that the server has chosen, or one that carries a seeded hash. A client must not be able to choose
/// `mapHash`.
@usableFromInline
package protocol FlatMapKey: Equatable {
    var mapHash: UInt64 { get }
}

extension UInt64: FlatMapKey {
    @inlinable package var mapHash: UInt64 { self }
}

extension Int: FlatMapKey {
    @inlinable package var mapHash: UInt64 { UInt64(truncatingIfNeeded: self) }
}

extension UInt32: FlatMapKey {
    @inlinable package var mapHash: UInt64 { UInt64(self) }
}

/// A dictionary with linear probing, for keys that need no SipHash, which is most of what `Dictionary` costs for a small key.
/// A large one shrinks by itself.
@usableFromInline
package struct FlatMap<Key: FlatMapKey, Value> {
    @usableFromInline struct Entry {
        @usableFromInline let key: Key
        @usableFromInline let value: Value

        @inlinable init(_ key: Key, _ value: Value) {
            self.key = key
            self.value = value
        }
    }

    /// None, or a power of two of them; at most half are taken.
    @usableFromInline var slots: ContiguousArray<Entry?> = []
    /// Changes with every resize. Otherwise removing keys in the order of `keys` would leave a smaller table with one long run.
    @usableFromInline var salt: UInt64 = 0
    @usableFromInline package internal(set) var count = 0

    @inlinable package init() {}

    @inlinable package var isEmpty: Bool { count == 0 }
    /// How many entries fit without a resize.
    @inlinable package var capacity: Int { slots.count / 2 }
    /// In no particular order.
    @inlinable package var keys: [Key] { slots.compactMap { $0?.key } }

    @inlinable package func forEachKey(_ body: (Key) -> Void) {
        for case let entry? in slots { body(entry.key) }
    }

    @inlinable package func contains(_ key: Key) -> Bool { count > 0 && slots[position(of: key)] != nil }

    /// Some key; which one depends on `seed`. Nil if there is none.
    @inlinable package func anyKey(seed: Key) -> Key? {
        guard count > 0 else { return nil }
        var index = home(of: seed)
        while slots[index] == nil { index = (index &+ 1) & (slots.count &- 1) }
        return slots[index]?.key
    }

    /// Halves the table twice. It must be less than a quarter full.
    @inlinable package mutating func shrink() {
        precondition(count < capacity / 4, "the entries do not fit a smaller table")
        resize(to: slots.count / 4, salt: salt)
    }

    @inlinable package subscript(key: Key) -> Value? {
        get { count == 0 ? nil : slots[position(of: key)]?.value }
        @inline(__always) _modify {
            let index = slots.isEmpty ? -1 : position(of: key)
            var value = index < 0 ? nil : slots[index].take()?.value
            let existed = value != nil
            defer { putBack(value, for: key, at: index, existed: existed) }
            yield &value
        }
    }

    /// The slot of a key, or the free one where it would go.
    @inlinable @inline(__always) func position(of key: Key) -> Int {
        var index = home(of: key)
        while let other = slots[index]?.key, other != key { index = (index &+ 1) & (slots.count &- 1) }
        return index
    }

    @inlinable func home(of key: Key) -> Int {
        let mixed = (key.mapHash ^ salt) &* 0x9E37_79B9_7F4A_7C15
        let spread = (mixed ^ mixed &>> 32) &* 0xD6E8_FEB8_6659_FD93
        return Int(truncatingIfNeeded: spread &>> 32) & (slots.count &- 1)
    }

    @inlinable mutating func putBack(_ value: consuming Value?, for key: Key, at index: Int, existed: Bool) {
        guard let value else {
            if existed { closeGap(at: index, of: key) }
            return
        }
        if !existed { count += 1 }
        guard count > capacity else { return slots[index] = Entry(key, value) }
        resize(to: max(8, 2 * slots.count), salt: key.mapHash)
        slots[position(of: key)] = Entry(key, value)
    }

    /// Moves up the entries that had passed over a slot which has just become free.
    @inlinable mutating func closeGap(at first: Int, of key: Key) {
        let mask = slots.count - 1
        var (gap, index) = (first, (first + 1) & mask)
        while let other = slots[index]?.key {
            if (index &- home(of: other)) & mask >= (index &- gap) & mask {
                slots.swapAt(gap, index)
                gap = index
            }
            index = (index &+ 1) & mask
        }
        count -= 1
        if slots.count > 2048, count < slots.count / 16 { resize(to: slots.count / 4, salt: key.mapHash) }
    }

    @inlinable mutating func resize(to slotCount: Int, salt addition: UInt64) {
        let old = exchange(&slots, with: ContiguousArray(repeating: nil, count: slotCount))
        salt = salt &* 31 &+ addition &+ 1
        for case let entry? in old { slots[position(of: entry.key)] = entry }
    }
}

extension FlatMap: Sendable where Key: Sendable, Value: Sendable {}
extension FlatMap.Entry: Sendable where Key: Sendable, Value: Sendable {}
