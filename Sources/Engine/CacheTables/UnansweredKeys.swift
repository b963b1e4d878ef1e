/// The keys of a tracking client's commands that have not been answered yet. An invalidation of such a key must follow those
/// replies, which may hold the old value. Every other invalidation goes ahead of them.
package struct UnansweredKeys: Equatable, Sendable {
    /// Beyond this, the keys of a pipeline's earlier commands are replaced by "any key".
    package static var bytesMax: Int { 256 << 10 }

    private var keys: Set<[UInt8]> = []
    private var byteCount = 0
    private var isAnyKey = false

    package init() {}

    /// For commands whose keys are not known, such as scripts.
    package static var anyKey: UnansweredKeys {
        var all = UnansweredKeys()
        all.isAnyKey = true
        return all
    }

    /// Before the keys of another command are added.
    package mutating func beginCommand(isAlone: Bool) {
        if isAlone {
            keys.removeAll(keepingCapacity: keys.capacity <= 16)
            (byteCount, isAnyKey) = (0, false)
        } else if byteCount > Self.bytesMax {
            self = .anyKey
        }
    }

    package mutating func insert(_ key: [UInt8]) {
        if !isAnyKey, keys.insert(key).inserted { byteCount += key.count + 32 }
    }

    /// Divides an invalidation into what may be sent at once, and what must follow the awaited replies.
    package func split(_ invalidation: Invalidation) -> (now: Invalidation, later: Invalidation) {
        if isAnyKey { return (Invalidation(), invalidation) }
        if keys.isEmpty { return (invalidation, Invalidation()) }
        var (now, later) = (
            invalidation,
            Invalidation(
                keys: invalidation.isEverything ? Array(keys) : invalidation.keys.filter(keys.contains))
        )
        now.removeKeys(where: keys.contains)
        later.isBatched = invalidation.isBatched
        return (now, later)
    }
}
