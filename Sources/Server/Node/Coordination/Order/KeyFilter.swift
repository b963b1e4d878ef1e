import Bounds

/// A set of keys that may also claim keys that it was not given: a Bloom filter with four bits of one word for each key.
///
/// It takes 1 KiB from its first key on. With 250 keys it is wrong about one key in 1,500, and with `keysMax` about one in 30.
struct KeyFilter {
    static var keysMax: Int { Bound.varied(1024, atLeast: 1) }

    private var words: [UInt64] = []
    /// How many different keys it has, about.
    private var count = 0
    private var hasAllKeys = false

    init() {}

    var isEmpty: Bool { count == 0 && !hasAllKeys }

    /// - Parameter keys: nil for all there are.
    mutating func insert(_ keys: [LockKey]?) {
        guard let keys else { return hasAllKeys = true }
        insert(keys.span)
    }

    mutating func insert(_ keys: Span<LockKey>) {
        if words.isEmpty { words = Array(repeating: 0, count: 128) }
        var added = 0
        var table = words.mutableSpan
        for index in keys.indices {
            let (word, bits) = Self.place(of: keys[index])
            if table[word] & bits != bits { added += 1 }
            table[word] |= bits
        }
        count += added
    }

    /// Whether it may have one of the keys.
    /// - Parameter keys: nil for all there are.
    func overlaps(_ keys: [LockKey]?) -> Bool {
        guard !isEmpty else { return false }
        guard let keys, !hasAllKeys else { return true }
        return keys.contains { key in
            let (word, bits) = Self.place(of: key)
            return words[word] & bits == bits
        }
    }

    mutating func removeAll() {
        hasAllKeys = false
        guard exchange(&count, with: 0) > 0 else { return }
        var table = words.mutableSpan
        table.update(repeating: 0)
    }

    /// The hashes are keyed already.
    @inline(__always)
    private static func place(of key: LockKey) -> (word: Int, bits: UInt64) {
        let (hash, one) = (key.hash, UInt64(1))
        let bits = one &<< hash | one &<< (hash &>> 6) | one &<< (hash &>> 12) | one &<< (hash &>> 18)
        return (Int(truncatingIfNeeded: hash &>> 57), bits)
    }
}
