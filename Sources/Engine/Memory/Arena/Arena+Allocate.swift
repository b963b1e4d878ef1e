extension Arena {
    /// The size of the block that a request gets in this arena.
    @inlinable @inline(__always) package func blockBytes(for byteCount: Int) -> Int {
        let granule = 1 &<< granuleShift
        return BlockSize.rounding((byteCount &+ granule &- 1) & ~(granule &- 1))
    }

    /// A block of at least `byteCount` bytes, its contents undefined; nil where the arena is full.
    package mutating func allocate(_ byteCount: Int, heap: Int = 0) -> Handle? {
        precondition(byteCount >= 0 && heap < heapCount, "an allocation needs a size and a heap that exists")
        let size = blockBytes(for: byteCount)
        if size > BlockSize.slabMax { return allocateRun(size, heap: heap) }
        let sizeClass = BlockSize.sizeClass(ofRounded: size)
        if unsafe lists[layout.slabs(heap, sizeClass)] == Span.none, mayShare(1, of: sizeClass, heap: heap) {
            return allocateShared(size, sizeClass, heap: heap)
        }
        return allocateInSlab(size, sizeClass, heap: heap)
    }

    @inline(__always)
    mutating func allocateInSlab(_ size: Int, _ sizeClass: Int, heap: Int) -> Handle? {
        let list = layout.slabs(heap, sizeClass)
        // Unsafe: span numbers in lists are numbers of live spans (checkInvariants holds them to it).
        var index = unsafe lists[list]
        if index == Span.none {
            guard let opened = openSlab(sizeClass, heap: heap) else {
                noteRefusal(of: size)
                return nil
            }
            index = opened
        }
        let span = unsafe spans + Int(index)
        let granule: UInt32
        let first = unsafe span.pointee.firstPage &<< pageGranuleShift
        if unsafe span.pointee.freeHead != 0 {
            granule = unsafe first &+ span.pointee.freeHead &- 1
            // Unsafe: a free block's first word is the next free block of its span.
            unsafe span.pointee.freeHead = addresses.address(of: Handle(rawValue: granule))
                .load(as: UInt32.self)
        } else {
            unsafe span.pointee.blocksFresh &-= 1
            let offset = unsafe Int(span.pointee.blocksFresh) &* size
            granule = first &+ UInt32(truncatingIfNeeded: offset &>> granuleShift)
        }
        unsafe span.pointee.blocksUsed &+= 1
        if unsafe span.pointee.freeHead == 0 && span.pointee.blocksFresh == 0 {
            unlink(index, from: list)
            link(index, into: list &+ 1)
        }
        prefetchFreeBlock(of: list, size: size)
        count(size, blocks: 1)
        return Handle(rawValue: granule)
    }

    /// Asks for both ends of the block that is allocated next. In a full cache, free blocks lie anywhere.
    @inline(__always) private func prefetchFreeBlock(of list: Int, size: Int) {
        guard case let index = unsafe lists[list], index != Span.none else { return }
        let span = unsafe spans + Int(index)
        guard unsafe span.pointee.freeHead != 0 else { return }
        let granule = unsafe span.pointee.firstPage &<< pageGranuleShift &+ span.pointee.freeHead &- 1
        let block = unsafe addresses.address(of: Handle(rawValue: granule))
        unsafe Prefetch.line(block)
        unsafe Prefetch.line(block + min(64, size &- 1))
        unsafe Prefetch.line(block + (size &- 1))
    }

    /// Refusals add up to 1 MiB. One of more than 256 KiB does not count, because evicting small keys hardly ever leaves such a gap.
    @inline(never)
    package mutating func noteRefusal(of bytes: Int) {
        hasRefused = true
        if bytes <= 256 << 10 { refusedBytes = min(refusedBytes + bytes, 1 << 20) }
    }

    /// A run of whole pages for one large block.
    private mutating func allocateRun(_ size: Int, heap: Int) -> Handle? {
        guard let pages = UInt32(exactly: size >> Arena.pageShift), let index = findPages(pages) else {
            noteRefusal(of: size)
            return nil
        }
        unsafe spans[Int(index)].role = .run
        unsafe spans[Int(index)].heap = UInt16(truncatingIfNeeded: heap)
        link(index, into: layout.runs(heap))
        heldPages += Int(pages)
        count(size, blocks: 1)
        return unsafe Handle(rawValue: spans[Int(index)].firstPage &<< pageGranuleShift)
    }

    /// A fresh slab, linked as the one with room.
    private mutating func openSlab(_ sizeClass: Int, heap: Int) -> UInt32? {
        let whole = UInt32(slabPages(sizeClass, heap: heap))
        guard let index = findPages(whole) ?? takeGap(shorterThan: whole, for: sizeClass) else { return nil }
        let span = unsafe spans + Int(index)
        let pages = unsafe Int(span.pointee.pageCount)
        unsafe span.pointee.role = .slab
        unsafe span.pointee.sizeClass = sizeClass
        unsafe span.pointee.isLeaving = false
        unsafe span.pointee.heap = UInt16(truncatingIfNeeded: heap)
        unsafe span.pointee.freeHead = 0
        unsafe span.pointee.blocksUsed = 0
        unsafe span.pointee.blocksFresh = UInt16(span.pointee.capacity)
        unsafe lists[layout.hasHadSlabs(heap)] = 1
        let first = unsafe Int(span.pointee.firstPage)
        for page in first..<first + pages { unsafe pageMap[page] = index }
        link(index, into: layout.slabs(heap, sizeClass))
        heldPages += pages
        return index
    }

    /// Pages for a short slab. The gaps that slabs of other sizes leave in a full arena may all be too short for a whole one.
    private mutating func takeGap(shorterThan pages: UInt32, for sizeClass: Int) -> UInt32? {
        // Only gaps are filled. The last pages below the limit stay free.
        guard roomBytes >= Int(pages) << Arena.pageShift else { return nil }
        let least = UInt32((BlockSize.size(ofClass: sizeClass) + Arena.pageBytes - 1) >> Arena.pageShift)
        var count = pages
        while count > least {
            count = max(least, count / 2)
            if let index = takePages(count) { return index }
        }
        return nil
    }

    /// Shared slabs are small: most of them are the only one of their size, and partly filled.
    func slabPages(_ sizeClass: Int, heap: Int) -> Int {
        BlockSize.spanPages(ofClass: sizeClass, bytesMin: heap == sharedHeap ? 16 << 10 : 64 << 10)
    }
}
