// What a shard does for a replica.
extension Shard {
    /// Removes every key before the primary's snapshot is loaded. It counts as a change, so save points see it.
    package mutating func emptyForFullSync() {
        changes &+= UInt64(keyCount) + 1
        empty()
    }

    /// At a promotion: continues above the versions that the former primary can have given out, as a restart does.
    package mutating func raiseVersions(at now: UnixMillis) {
        nextVersion = max(nextVersion, Self.firstVersion(startMicros: UInt64(max(0, now.rawValue)) * 1000))
    }

    /// The upkeep that goes with `expire`, for a shard in which only what its own clients wrote expires. Returns whether more
    /// is left.
    package mutating func maintain(at now: UnixMillis, expiringAtMost count: Int = 0) -> Bool {
        latest = now
        let hasMore = count > 0 && expireLocalKeys(at: now, atMost: count)
        return tidy() || hasMore
    }
}
