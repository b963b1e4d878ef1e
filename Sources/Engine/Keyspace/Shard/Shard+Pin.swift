import Bounds
import Memory

// A large string is sent to a client from its own block, which is pinned until the send has ended. So is a smaller one, if there is
// no room for its copy.
//
//     a write that                                     gets
//     frees the block (DEL, expiry, eviction, flush)   the room only after the pin; the block stops counting at once
//     would change or move the value in its block      another block
//     changes only the header or the expiry            nothing special

/// The bytes of a string, which stay as they are until `Shard.endPin`. Any core may read them until then.
@usableFromInline package struct ValuePin: Sendable {
    fileprivate let block: Handle
    /// How many bytes of its reply follow the value.
    package var trailerBytes: UInt8 = 2
    fileprivate let address: UInt
    package let byteCount: Int

    /// A shorter value takes little more memory than its pin would.
    @inlinable package static var byteCountMin: Int { Bound.varied(512, atLeast: 8) }
    /// Shorter values are cheaper to copy.
    @inlinable package static var byteCountWorth: Int { 64 << 10 }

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

/// A pinned value, and where it belongs in a reply that has only its frame.
package struct PlacedPin: Sendable {
    package let pin: ValuePin
    package let offset: Int

    package init(_ pin: ValuePin, frameEnd: Int) {
        (self.pin, offset) = (pin, frameEnd - Int(pin.trailerBytes))
    }
}

extension Shard {
    /// Bytes of the blocks that are pinned.
    package var pinnedBytes: Int { arena.pinnedBytes }
    /// Bytes of the pinned blocks whose keys are gone. `usedBytes` does not count them.
    package var orphanedPinnedBytes: Int { arena.orphanBytes }

    /// Whether a value should be pinned rather than copied behind so many bytes of replies.
    @inlinable @inline(__always)
    package func prefersPin(for byteCount: Int, behind replyBytes: Int) -> Bool {
        byteCount >= ValuePin.byteCountMin && !mayCopy(byteCount, behind: replyBytes)
    }

    @usableFromInline func mayCopy(_ byteCount: Int, behind replyBytes: Int) -> Bool {
        byteCount < ValuePin.byteCountWorth && replyBytes &+ byteCount <= copiedBytesMax
    }

    @inline(__always)
    func isPinned(_ id: EntryID) -> Bool {
        arena.pinnedBytes > 0 && Entry(id.handle, arena.addresses).valueLength >= ValuePin.byteCountMin
            && arena.isPinned(id.handle)
    }

    /// Pins the value of a string. Nil if it is short or compressed, or if the shard is so full that a write might find no other block.
    package mutating func pin(_ id: EntryID) -> ValuePin? {
        let value = unsafe entry(id).valueBytes
        guard value.count >= ValuePin.byteCountMin, !isCompressed(id),
            arena.untouchedBytes >= 2 * (arena.pinnedBytes + value.count)
        else { return nil }
        arena.pin(id.handle)
        return ValuePin(
            block: id.handle, address: UInt(bitPattern: value.baseAddress), byteCount: value.count)
    }

    /// Call once for each pin of this shard.
    package mutating func endPin(_ pin: ValuePin) { arena.unpin(pin.block) }

    /// Call before `mutableValue`: moves a pinned or compressed value to a plain block of its own. Nil where the arena has no room.
    package mutating func unshare(_ id: EntryID) -> EntryID? {
        let old = entry(id)
        if old.header.isCompressed { return decompress(id) }
        guard isPinned(id) else { return id }
        guard let block = allocate(old.byteCount, insteadOfPinned: id.handle) else { return nil }
        // Unsafe: both blocks have at least as many bytes as the entry uses.
        unsafe arena.addresses.address(of: block).copyMemory(from: old.base, byteCount: old.byteCount)
        freeUnlessPinned(id.handle)
        return Table.replace(id, with: block, arena.addresses)
    }

    /// A write that would have fitted the pinned block is not refused for the shard's limit.
    @inline(never) mutating func allocate(_ byteCount: Int, insteadOfPinned old: Handle) -> Handle? {
        let exceededLimit = arena.exceedsLimit
        if arena.blockBytes(for: byteCount) <= blockBytes(ofEntry: old) { arena.exceedsLimit = true }
        defer { arena.exceedsLimit = exceededLimit }
        return arena.allocate(byteCount, heap: arena.heap(of: old))
    }
}
