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
    @inline(__always)
    package mutating func admits(bytes: Int) -> Bool {
        if !loose.pending.isEmpty, bytes > arena.roomBytes { freeLooseBlocks(atMost: .max) }
        let fits =
            isReplaying
            || bytes <= arena.limitBytes - arena.usedBytes && arena.roomBytes > -arena.limitBytes / 16
        if !fits { arena.noteRefusal(of: bytes) }
        return fits
    }

    /// Bytes that have found no room since the last call: see `Arena.noteRefusal`.
    package mutating func takeRefusedBytes() -> Int { exchange(&arena.refusedBytes, with: 0) }

    /// Whether anything has found no room since the last call.
    package mutating func takeRefusal() -> Bool { exchange(&arena.hasRefused, with: false) }

    /// Whether so little address space is left that a write of ordinary size may soon be refused.
    package var isNearlyFull: Bool { arena.roomBytes < max(arena.limitBytes / 8, 4 << 20) }

    /// Lets writes use the reserve, or ends that. For a write that was admitted while the shard was not `isNearlyFull`.
    package mutating func allowReserve(_ isAllowed: Bool) { arena.exceedsLimit = isAllowed || isReplaying }

    /// Runs a write that `admits` has allowed.
    package mutating func usingReserve(_ write: (inout Shard) -> Bool) -> Bool {
        arena.exceedsLimit = true
        defer { arena.exceedsLimit = isReplaying }
        return write(&self)
    }
}
