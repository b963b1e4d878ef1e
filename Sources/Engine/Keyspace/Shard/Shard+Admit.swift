// For a write of several strings that must not stop halfway: it asks first, and may then use the reserve behind the limit.
extension Shard {
    /// Whether so many bytes may be added.
    package mutating func admits(bytes: Int) -> Bool {
        if !loose.pending.isEmpty, bytes > arena.roomBytes { freeLooseBlocks(atMost: .max) }
        return isReplaying
            || bytes <= arena.limitBytes - arena.usedBytes && arena.roomBytes > -arena.limitBytes / 16
    }

    /// Runs a write that `admits` has allowed.
    package mutating func usingReserve(_ write: (inout Shard) -> Bool) -> Bool {
        arena.exceedsLimit = true
        defer { arena.exceedsLimit = isReplaying }
        return write(&self)
    }
}
