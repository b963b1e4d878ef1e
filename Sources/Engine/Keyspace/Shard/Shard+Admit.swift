extension Shard {
    /// The largest value that an otherwise empty node holds under this `maxmemory`, in a block of its size and beside tables and
    /// clients. Smaller limits than that still let 1 MiB in.
    package static func valueBytesMax(under limit: Int) -> Int {
        let room = limit - limit / 64
        guard room > 2 << 20 else { return max(limit, 1 << 20) }
        // The largest block that is no larger than the room, less the longest header and a short key.
        let eighth = 1 << (Int.bitWidth - 4 - room.leadingZeroBitCount)
        return room / eighth * eighth - 512
    }
}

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
