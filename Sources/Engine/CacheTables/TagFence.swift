/// The recent tag invalidations of one shard, kept while keys are being loaded. Nobody knows the tags of a load until it is stored,
/// so `LEASE.SET` and `TAG.SET` ask here whether one of them was invalidated after the key's lease was granted. Tokens only grow, and
/// serve as the clock.
///
/// Bound: twice `namesMax` tags, and `prefixesMax` prefixes. What is forgotten fences all tagged loads that began before it.
package struct TagFence {
    package static var namesMax: Int { 32_768 }
    /// Lower under `maxmemory`.
    package var namesMax = Self.namesMax
    package static var prefixesMax: Int { 256 }

    /// The last token that had been granted when a tag was invalidated.
    private var recent: [LeaseName: Int64] = [:]
    private var older: [LeaseName: Int64] = [:]
    private var latestOfOlder: Int64 = 0
    private var prefixes: [(invalidation: TagInvalidation, database: Int, token: Int64)] = []
    private var floor: Int64 = 0
    package private(set) var isEmpty = true

    package init() {}

    package var byteCount: Int {
        (recent.capacity + older.capacity) * MemoryLayout<(LeaseName, Int64)>.stride * 4 / 3
            + prefixes.reduce(0) { $0 + $1.invalidation.byteCount }
    }

    package mutating func note(tag: LeaseName, after token: Int64) {
        if recent.count >= namesMax {
            floor = max(floor, latestOfOlder)
            (older, recent, latestOfOlder) = (recent, [:], token)
        }
        (recent[tag], isEmpty) = (token, false)
    }

    package mutating func note(prefix: [UInt8], in database: Int, after token: Int64) {
        if prefixes.count >= Self.prefixesMax { floor = max(floor, prefixes.removeFirst().token) }
        prefixes.append((TagInvalidation(names: [prefix], isByPrefix: true), database, token))
        isEmpty = false
    }

    /// Whether a load under this token may have begun before one of its tags was invalidated.
    /// - Parameter hashes: of the tags' names.
    package func stops(_ token: Int64, storing tags: TagList, hashes: [UInt64], in database: Int) -> Bool {
        guard !tags.isEmpty else { return false }
        return token <= floor
            || hashes.contains { hash in
                let name = LeaseName(hash: hash, database: database)
                return token <= recent[name] ?? older[name] ?? 0
            }
            || prefixes.contains {
                token <= $0.token && $0.database == database && $0.invalidation.covers(anyOf: tags)
            }
    }
}
