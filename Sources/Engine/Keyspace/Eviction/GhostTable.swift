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
    private typealias Ghosts = InlineArray<16, UInt16>

    private let sheet: BlankSheet
    private let sets: Int

    private static var ghostsPerSet: Int { 16 }
    private static var wordsPerSet: Int { 8 }

    /// Room for about twice as many ghosts as keys; nil where the kernel refuses the address space.
    init?(keys: Int) {
        let sets = max(8, keys / 8)
        guard let sheet = BlankSheet(words: sets * Self.wordsPerSet) else { return nil }
        self.sheet = sheet
        self.sets = sets
    }

    /// The memory that the table uses once all of its pages have been written.
    var byteCount: Int { sheet.count * 4 }

    /// Whether the table has the right size for so many keys. If not, the caller replaces it, and loses its ghosts.
    func suits(keys: Int) -> Bool { keys <= sets * 11 && (keys >= sets || sets == 8) }

    /// Remembers an evicted key, and drops the oldest ghost of its set.
    func remember(_ hash: KeyHash, hits: UInt32) {
        let set = set(hash)
        var ghosts = ghosts(set)
        for index in (1..<Self.ghostsPerSet).reversed() { ghosts[index] = ghosts[index - 1] }
        ghosts[0] = fingerprint(hash) << 3 | UInt16(truncatingIfNeeded: min(hits, 7))
        store(ghosts, set)
    }

    /// Removes a key's ghost and returns its hits; nil if the key has no ghost.
    func take(_ hash: KeyHash) -> UInt32? {
        let set = set(hash)
        let fingerprint = fingerprint(hash)
        var ghosts = ghosts(set)
        var index = 0
        while index < Self.ghostsPerSet && ghosts[index] >> 3 != fingerprint { index += 1 }
        if index == Self.ghostsPerSet { return nil }
        let hits = UInt32(ghosts[index] & 7)
        for place in index..<Self.ghostsPerSet - 1 { ghosts[place] = ghosts[place + 1] }
        ghosts[Self.ghostsPerSet - 1] = 0
        store(ghosts, set)
        return hits
    }

    private func ghosts(_ set: Int) -> Ghosts {
        var ghosts = Ghosts(repeating: 0)
        for index in 0..<Self.wordsPerSet {
            let word = sheet[set * Self.wordsPerSet + index]
            ghosts[2 * index] = UInt16(truncatingIfNeeded: word)
            ghosts[2 * index + 1] = UInt16(truncatingIfNeeded: word >> 16)
        }
        return ghosts
    }

    private func store(_ ghosts: Ghosts, _ set: Int) {
        for index in 0..<Self.wordsPerSet {
            sheet[set * Self.wordsPerSet + index] =
                UInt32(ghosts[2 * index + 1]) << 16 | UInt32(ghosts[2 * index])
        }
    }

    /// The index of a key's set: 32 bits of its hash, scaled to the number of sets.
    private func set(_ hash: KeyHash) -> Int {
        Int(truncatingIfNeeded: ((hash.rawValue >> 8 & 0xFFFF_FFFF) &* UInt64(sets)) >> 32)
    }

    /// The top 13 bits of the hash, which `set` does not use. The result is never 0, because 0 marks an empty place.
    private func fingerprint(_ hash: KeyHash) -> UInt16 {
        max(1, UInt16(truncatingIfNeeded: hash.rawValue >> 51))
    }
}
