import Memory

// Shrinking reverses a split: two segments whose prefixes differ only in the last bit become one. An entry's home and
// fingerprint do not depend on the prefix, so no key is read or hashed.
extension Table {
    /// Two segments merge only if the result is at most half full, so that it does not split again soon.
    private static var mergedCountMax: Int { Segment.homeCount * Bucket.slotCount / 2 }

    /// Less than a sixth full. A table that only grew is at least half full.
    @inline(__always) var isSparse: Bool {
        segmentCount > 1 && count < segmentCount &* (Segment.homeCount * Bucket.slotCount / 6)
    }

    /// Merges the segment at a walk's place with its sibling. False, with nothing changed, if they do not fit in one.
    /// Drops snapshot marks, so no snapshot may be under way.
    mutating func merge(atPrefix prefix: Int, _ arena: inout Arena) -> Bool {
        let addresses = arena.addresses
        let handle = segment(atPrefix: prefix, addresses)
        let own = Segment(handle, addresses)
        guard own.depth > 0 else { return false }
        let siblingHandle = segment(at: Int(own.prefix ^ 1) << (depth - own.depth), addresses)
        let sibling = Segment(siblingHandle, addresses)
        guard sibling.depth == own.depth, own.count + sibling.count <= Table.mergedCountMax else {
            return false
        }
        // The lower block is usually the older one. Keeping it empties the slabs that the latest growth added.
        let (kept, freed) =
            handle.rawValue < siblingHandle.rawValue ? (handle, siblingHandle) : (siblingHandle, handle)
        let merged = Segment(kept, addresses)
        guard merged.absorb(Segment(freed, addresses)) else { return false }
        merged.depth -= 1
        merged.prefix >>= 1
        renameSegment(to: kept, addresses)
        arena.free(freed)
        segmentCount -= 1
        return true
    }

    /// Halves the directory if no segment uses its last bit and the arena has room for the copy.
    mutating func halveDirectory(_ arena: inout Arena, heap: Int) -> Bool {
        guard depth > 0 else { return false }
        let addresses = arena.addresses
        let cells = 1 << (depth - 1)
        for cell in 0..<cells where segment(at: 2 * cell, addresses) != segment(at: 2 * cell + 1, addresses) {
            return false
        }
        guard let smaller = arena.allocate(Table.directoryBytes(depth: depth - 1), heap: heap) else {
            return false
        }
        let old = self
        directory = smaller
        depth -= 1
        for cell in 0..<cells { setSegment(at: cell, old.segment(at: 2 * cell, addresses), addresses) }
        copyBounds(from: old, addresses)
        arena.free(old.directory)
        return true
    }
}

extension Segment {
    /// Adds all entries of another segment, or none if too many of them share a home.
    fileprivate func absorb(_ other: Segment) -> Bool {
        // Unsafe: both copies are of exactly one segment's bytes.
        let bytes = unsafe UnsafeMutableRawBufferPointer(start: base, count: Segment.byteCount)
        return unsafe withUnsafeTemporaryAllocation(byteCount: Segment.byteCount, alignment: 16) { backup in
            unsafe backup.copyMemory(from: UnsafeRawBufferPointer(bytes))
            if placeEntries(of: other) { return true }
            unsafe bytes.copyMemory(from: UnsafeRawBufferPointer(backup))
            return false
        }
    }

    private func placeEntries(of other: Segment) -> Bool {
        for index in 0..<Segment.bucketCount {
            let source = other.bucket(index)
            var busy = source.busy
            while busy != 0 {
                let position = busy.trailingZeroBitCount
                busy &= busy &- 1
                let home = other.home(bucket: index, slot: position)
                if place(source.handle(position), home: home, source.fingerprint(position)) == nil {
                    return false
                }
            }
        }
        count += other.count
        takeDeadlines(of: other)
        return true
    }
}
