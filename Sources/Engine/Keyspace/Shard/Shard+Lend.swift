import Memory

// A large string is sent to a client from its own block, which is pinned until the send has ended.
//
//     a write that                                     gets
//     frees the block (DEL, expiry, eviction, flush)   the room only after the loan; the block stops counting at once
//     would change or move the value in its block      another block
//     changes only the header or the expiry            nothing special

/// The bytes of a string, which stay as they are until `Shard.endLoan`. Any core may read them until then.
@usableFromInline package struct ValueLoan: Sendable {
    fileprivate let block: Handle
    /// How many bytes of its reply follow the value.
    package var trailerBytes: UInt8 = 2
    fileprivate let address: UInt
    package let byteCount: Int

    /// Shorter values are cheaper to copy.
    @inlinable package static var byteCountMin: Int { 64 << 10 }

    package var bytes: RawSpan {
        @_lifetime(borrow self)
        get {
            // Unsafe: the block is pinned, and nothing writes to a pinned value.
            let value = unsafe UnsafeRawBufferPointer(
                start: UnsafeRawPointer(bitPattern: address), count: byteCount)
            return unsafe _overrideLifetime(RawSpan(_unsafeBytes: value), borrowing: self)
        }
    }
}

/// A lent value, and where it belongs in a reply that has only its frame.
package struct PlacedLoan: Sendable {
    package let loan: ValueLoan
    package let offset: Int

    package init(_ loan: ValueLoan, frameEnd: Int) {
        (self.loan, offset) = (loan, frameEnd - Int(loan.trailerBytes))
    }
}

extension Shard {
    /// Bytes of the blocks that are lent.
    package var lentBytes: Int { arena.pinnedBytes }
    /// Bytes of the lent blocks whose keys are gone. `usedBytes` does not count them.
    package var orphanedLentBytes: Int { arena.orphanBytes }

    /// Lends the value of a string. Nil if it is short or compressed, or if the shard is so full that a write might find no other block.
    package mutating func lend(_ id: EntryID) -> ValueLoan? {
        let value = unsafe entry(id).valueBytes
        guard value.count >= ValueLoan.byteCountMin, !isCompressed(id),
            arena.untouchedBytes >= 2 * (arena.pinnedBytes + value.count)
        else { return nil }
        arena.pin(id.handle)
        return ValueLoan(
            block: id.handle, address: UInt(bitPattern: value.baseAddress), byteCount: value.count)
    }

    /// Call once for each loan of this shard.
    package mutating func endLoan(_ loan: ValueLoan) { arena.unpin(loan.block) }

    /// Call before `mutableValue`: moves a lent or compressed value to a plain block of its own. Nil where the arena has no room.
    package mutating func unshare(_ id: EntryID) -> EntryID? {
        let old = entry(id)
        if old.header.isCompressed { return decompress(id) }
        guard old.header.isLong, arena.isPinned(id.handle) else { return id }
        guard let block = allocate(old.byteCount, insteadOfLent: id.handle) else { return nil }
        // Unsafe: both blocks have at least as many bytes as the entry uses.
        unsafe arena.addresses.address(of: block).copyMemory(from: old.base, byteCount: old.byteCount)
        freeUnlessPinned(id.handle)
        return Table.replace(id, with: block, arena.addresses)
    }

    /// A write that would have fitted the lent block is not refused for the shard's limit.
    @inline(never) mutating func allocate(_ byteCount: Int, insteadOfLent old: Handle) -> Handle? {
        let exceededLimit = arena.exceedsLimit
        if arena.blockBytes(for: byteCount) <= blockBytes(ofEntry: old) { arena.exceedsLimit = true }
        defer { arena.exceedsLimit = exceededLimit }
        return arena.allocate(byteCount, heap: arena.heap(of: old))
    }
}
