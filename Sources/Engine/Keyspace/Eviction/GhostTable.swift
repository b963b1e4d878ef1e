import Memory

/// Remembers the fingerprints and hit counts (ghosts) of recently evicted keys, for `allkeys-s3fifo`. Lives in one shard.
///
/// ```
///  set      | ghost 0, the newest | ghost 1 | ............. | ghost 15 |      32 bytes, the set by the key's hash
///  ghost    | fingerprint 13 | hits 3 |                                    0: none
/// ```
/// The table has two ghosts for each key in the shard, so it adds four bytes per key to the used memory. A ghost needs no timestamp,
/// because each set is a FIFO queue. Many short fingerprints serve better than a few exact ones: between two uses of a useful key, a
/// scan may evict more keys than the cache holds. One new key in 500 matches another key's fingerprint, and merely starts as a resident.
struct GhostTable: ~Copyable {
    private let sheet: BlankSheet
    private let start: Address
    private let sets: Int

    private static var ghostsPerSet: Int { 16 }
    private static var wordsPerSet: Int { 8 }

    /// Room for about twice as many ghosts as keys; nil where the kernel refuses the address space.
    init?(keys: Int) {
        let sets = max(8, keys / 8)
        guard let sheet = BlankSheet(words: sets * Self.wordsPerSet) else { return nil }
        // Unsafe: the table owns the sheet, and `set` stays within it.
        start = unsafe Address(sheet.start)
        self.sheet = sheet
        self.sets = sets
    }

    /// The memory that the table uses once all of its pages have been written.
    var byteCount: Int { sheet.count * 4 }

    /// Whether the table has the right size for so many keys. If not, the caller replaces it, and loses its ghosts.
    func suits(keys: Int) -> Bool { keys <= sets * 11 && (keys >= sets || sets == 8) }

    @inline(__always) func prefetch(_ hash: KeyHash) { set(hash).prefetch() }

    /// Remembers an evicted key, and drops the oldest ghost of its set.
    func remember(_ hash: KeyHash, hits: UInt32) {
        let set = set(hash)
        var carried = UInt64(fingerprint(hash)) << 3 | UInt64(min(hits, 7))
        for index in 0..<Self.ghostsPerSet / 4 {
            let four = set.load(UInt64.self, at: index &* 8)
            set.store(four << 16 | carried, at: index &* 8)
            carried = four >> 48
        }
    }

    /// Removes a key's ghost and returns its hits; nil if the key has no ghost.
    func take(_ hash: KeyHash) -> UInt32? {
        let (set, fingerprint) = (set(hash), fingerprint(hash))
        for index in 0..<Self.ghostsPerSet {
            let ghost = set.load(UInt16.self, at: index &* 2)
            guard ghost >> 3 == fingerprint else { continue }
            for place in index..<Self.ghostsPerSet - 1 {
                set.store(set.load(UInt16.self, at: place * 2 + 2), at: place * 2)
            }
            set.store(UInt16(0), at: Self.ghostsPerSet * 2 - 2)
            return UInt32(ghost & 7)
        }
        return nil
    }

    /// A key's set: 32 bits of its hash, scaled to the number of sets.
    @inline(__always) private func set(_ hash: KeyHash) -> Address {
        let index = ((hash.rawValue >> 8 & 0xFFFF_FFFF) &* UInt64(truncatingIfNeeded: sets)) >> 32
        return start + Int(truncatingIfNeeded: index) &* Self.ghostsPerSet &* 2
    }

    /// The top 13 bits of the hash, which `set` does not use. The result is never 0, because 0 marks an empty place.
    private func fingerprint(_ hash: KeyHash) -> UInt16 {
        max(1, UInt16(truncatingIfNeeded: hash.rawValue >> 51))
    }
}
