import Wire

/// The keys of a tracking client's commands that have not been answered yet. An invalidation of such a key must follow those
/// replies, which may hold the old value. Every other invalidation goes ahead of them.
package struct UnansweredKeys: ~Copyable {
    /// Beyond this, the keys of a pipeline's earlier commands are replaced by "any key".
    package static var bytesMax: Int { 256 << 10 }

    /// Most replies come before any invalidation, so keys are hashed only when that is needed.
    private var latest = KeyLog()
    private var hashed = BulkKeys()
    private var index = KeyIndex()
    private var isAnyKey = false

    package init() {}

    /// Before the keys of another command are added.
    package mutating func beginCommand(isAlone: Bool) {
        if isAlone {
            latest.removeAll()
            isAnyKey = false
            guard hashed.count > 0 else { return }
            hashed.removeAll()
            index.removeAll()
        } else if hashed.byteCount + latest.byteCount + 24 * latest.count > Self.bytesMax {
            hashLatest()
            if hashed.byteCount > Self.bytesMax { insertAnyKey() }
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
        hashLatest()
        if isAnyKey { return (Invalidation(), invalidation) }
        if invalidation.isEverything {
            var later = Invalidation(batch: hashed)
            later.isBatched = invalidation.isBatched
            return (invalidation, later)
        }
        var now = invalidation
        let later = now.takeKeys { contains($1, of: $0) }
        return (now, later)
    }

    /// False if all of it may be sent at once.
    package mutating func delays(_ invalidation: Invalidation) -> Bool {
        hashLatest()
        return isAnyKey || invalidation.isEverything
            || (0..<invalidation.count).contains { contains($0, of: invalidation.list) }
    }

    @inline(__always)
    private func contains(_ position: Int, of changed: BulkKeys) -> Bool {
        let hash = changed.hash(at: position)
        guard index.mayContain(hash) else { return false }
        return changed.withKey(at: position) { index.position(of: $0, hash: hash, in: hashed) != nil }
    }

    private mutating func hashLatest() {
        guard latest.count > 0 else { return }
        var (keys, found) = (exchange(&hashed, with: BulkKeys()), exchange(&index, with: KeyIndex()))
        latest.forEachKey { _, key in
            let hash = key.quickHash
            guard found.position(of: key, hash: hash, in: keys) == nil else { return }
            keys.append(key, hash: hash)
            found.enter(keys.count - 1, of: keys)
        }
        (hashed, index) = (keys, found)
        latest.removeAll()
        if !index.isComplete { insertAnyKey() }
    }
}
