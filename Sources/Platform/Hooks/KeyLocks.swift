/// A read-only view of the key locks of a core's shard, for background work that must leave the keys of a transaction or a
/// multi-shard command alone.
package protocol KeyLocks {
    /// No key is locked.
    var isIdle: Bool { get }

    /// Whether a request for the key with this hash would have to wait.
    func isLocked(hash: UInt64) -> Bool

    /// Whether the key with this hash must not be evicted. A key that is only waited for may be.
    func isInUse(hash: UInt64) -> Bool
}

extension KeyLocks {
    package func isInUse(hash: UInt64) -> Bool { isLocked(hash: hash) }
}

/// For a moment at which no key is in use.
package struct NoLocks: KeyLocks {
    package init() {}

    package var isIdle: Bool { true }

    package func isLocked(hash: UInt64) -> Bool { false }
}
