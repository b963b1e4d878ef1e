import Wire

/// The keys of a tracking client's commands that have not been answered yet. An invalidation of such a key must follow those
/// replies, which may hold the old value. Every other invalidation goes ahead of them.
package struct UnansweredKeys: ~Copyable {
    /// Beyond this, the keys of a pipeline's earlier commands are replaced by "any key".
    package static var bytesMax: Int { 256 << 10 }
    /// So many of the latest keys are searched one by one.
    private static var searchedMax: Int { 32 }

    /// Most replies come before any invalidation, so keys are hashed only when that is needed.
    private var latest = KeyLog()
    private var hashed: Set<[UInt8]> = []
    private var hashedBytes = 0
    private var isAnyKey = false

    package init() {}

    /// Before the keys of another command are added.
    package mutating func beginCommand(isAlone: Bool) {
        if isAlone {
            latest.removeAll()
            if hashedBytes > 0 { hashed = [] }
            (hashedBytes, isAnyKey) = (0, false)
        } else if hashedBytes + latest.byteCount + 24 * latest.count > Self.bytesMax {
            hashLatest()
            if hashedBytes > Self.bytesMax { insertAnyKey() }
        }
    }

    package mutating func insert(_ key: RawSpan) { if !isAnyKey { latest.append(key) } }

    /// For commands whose keys are not known, such as scripts.
    package mutating func insertAnyKey() {
        beginCommand(isAlone: true)
        isAnyKey = true
    }

    /// Divides an invalidation into what may be sent at once, and what must follow the awaited replies.
    package mutating func split(_ invalidation: Invalidation) -> (now: Invalidation, later: Invalidation) {
        if isAnyKey { return (Invalidation(), invalidation) }
        if invalidation.isEverything || latest.count > Self.searchedMax { hashLatest() }
        if invalidation.isEverything {
            var later = Invalidation(keys: Array(hashed))
            later.isBatched = invalidation.isBatched
            return (invalidation, later)
        }
        var (now, mayBeLatest) = (invalidation, [512 of Bool](repeating: false))
        latest.forEachKey { _, key in mayBeLatest[Int(key.quickHash >> 23)] = true }
        let later = now.takeKeys { records, key, hash in
            if mayBeLatest[Int(hash >> 23)], isLatest(records.extracting(key)) { return true }
            guard hashedBytes > 0 else { return false }
            return hashed.contains(records.extracting(key).copied())
        }
        return (now, later)
    }

    private func isLatest(_ key: RawSpan) -> Bool {
        var isFound = false
        latest.forEachKey { _, other in if other.isEqual(to: key) { isFound = true } }
        return isFound
    }

    private mutating func hashLatest() {
        var (keys, bytes) = (exchange(&hashed, with: []), hashedBytes)
        latest.forEachKey { _, key in if keys.insert(key.copied()).inserted { bytes += key.byteCount + 32 } }
        (hashed, hashedBytes) = (keys, bytes)
        latest.removeAll()
    }
}
