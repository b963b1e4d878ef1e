extension Arena {
    /// Gives a block back. It must be allocated: a handle that names no block traps where that can be seen.
    package mutating func free(_ handle: Handle) {
        let page = handle.rawValue &>> pageGranuleShift
        precondition(page < frontier, "freeing a handle beyond the arena's frontier")
        let index = unsafe pageMap[Int(page)]
        let span = unsafe spans + Int(index)
        let role = unsafe span.pointee.role
        precondition(role == .slab || role == .run, "freeing a handle into pages that are already free")
        if role == .slab {
            if unsafe span.pointee.heap == sharedHeap { unsafe unlinkShared(handle, span.pointee.sizeClass) }
            if pinnedBytes > 0, let bytes = abandonIfPinned(handle) { return count(-bytes, blocks: -1) }
            return returnToSlab(handle, index)
        }
        precondition(
            unsafe handle.rawValue == span.pointee.firstPage &<< pageGranuleShift,
            "freeing a handle into the middle of a large block")
        let heap = unsafe Int(span.pointee.heap)
        let pages = unsafe Int(span.pointee.pageCount)
        unlink(index, from: layout.runs(heap))
        heldPages -= pages
        count(-pages << Arena.pageShift, blocks: -1)
        returnPages(index, pinnedBlocks: pinnedBytes > 0 && abandonIfPinned(handle) != nil ? 1 : 0)
    }

    /// Asks for the record that freeing an allocated block changes.
    package func prefetchSpan(of handle: Handle) {
        let page = handle.rawValue &>> pageGranuleShift
        precondition(page < frontier, "asking about a handle beyond the arena's frontier")
        unsafe Prefetch.line(spans + Int(pageMap[Int(page)]))
    }

    @inline(__always) mutating func returnToSlab(_ handle: Handle, _ index: UInt32) {
        let span = unsafe spans + Int(index)
        let sizeClass = unsafe span.pointee.sizeClass
        let heap = unsafe Int(span.pointee.heap)
        let list = layout.slabs(heap, sizeClass)
        let wasFull =
            unsafe span.pointee.freeHead == 0
            && span.pointee.blocksFresh == 0
        precondition(unsafe span.pointee.blocksUsed > 0, "freeing into a slab that has no block in use")
        // Unsafe: the block is ours again; its first word links the slab's free blocks.
        let first = unsafe span.pointee.firstPage &<< pageGranuleShift
        unsafe addresses.address(of: handle).storeBytes(of: span.pointee.freeHead, as: UInt32.self)
        unsafe span.pointee.freeHead = handle.rawValue &- first &+ 1
        unsafe span.pointee.blocksUsed &-= 1
        count(-BlockSize.size(ofClass: sizeClass), blocks: -1)
        if unsafe span.pointee.isLeaving {
            if unsafe span.pointee.blocksUsed > 0 { return }
            unsafe span.pointee.isLeaving = false
            return returnSlab(index, from: layout.leaving(heap))
        }
        if wasFull {
            unlink(index, from: list &+ 1)
            link(index, into: list)
        }
        // An empty slab goes back unless it is the class's last one with room: a class that hovers around empty
        // would otherwise open and close a slab with every block.
        if unsafe span.pointee.blocksUsed == 0 && !(lists[list] == index && span.pointee.next == Span.none) {
            returnSlab(index, from: list)
        }
    }

    /// The heap a block was allocated from.
    package func heap(of handle: Handle) -> Int {
        let page = handle.rawValue &>> pageGranuleShift
        precondition(page < frontier, "asking for the heap of a handle beyond the arena's frontier")
        let heap = unsafe Int(spans[Int(pageMap[Int(page)])].heap)
        return heap == sharedHeap ? self.heap(ofShared: handle) : heap
    }

    /// Lets a block beyond `BlockSize.slabMax` belong to another heap. Smaller ones share their pages with others of theirs.
    package mutating func give(_ handle: Handle, toHeap heap: Int) {
        precondition(heap < heapCount, "giving a block to a heap that does not exist")
        let page = handle.rawValue &>> pageGranuleShift
        precondition(page < frontier, "giving away a handle beyond the arena's frontier")
        let index = unsafe pageMap[Int(page)]
        let span = unsafe spans + Int(index)
        precondition(unsafe span.pointee.role == .run, "giving away a block that shares its pages")
        unlink(index, from: layout.runs(unsafe Int(span.pointee.heap)))
        unsafe span.pointee.heap = UInt16(truncatingIfNeeded: heap)
        link(index, into: layout.runs(heap))
    }

    /// Gives up every block of a heap at once, in time by the span.
    package mutating func reset(heap: Int) {
        precondition(heap < sharedHeap, "resetting a heap that does not exist")
        freeSharedBlocks(of: heap)
        let pinned = abandonPins(inHeap: heap)
        for list in listsOfSpans(heap) {
            while true {
                let index = unsafe lists[list]
                if index == Span.none { break }
                let span = unsafe spans[Int(index)]
                unlink(index, from: list)
                heldPages -= Int(span.pageCount)
                count(-span.usedBytes, blocks: -span.usedBlocks)
                returnPages(index, pinnedBlocks: pinned[index] ?? 0)
            }
        }
    }

    /// The sizes of a heap's blocks, in bytes; in time by the span.
    package func usedBytes(ofHeap heap: Int) -> Int {
        precondition(heap < heapCount, "asking for a heap that does not exist")
        var sum = sharedBytes(of: heap) - orphansInSlabs(ofHeap: heap).bytes
        for list in listsOfSpans(heap) {
            var index = unsafe lists[list]
            while index != Span.none {
                let span = unsafe spans[Int(index)]
                sum += span.usedBytes
                index = span.next
            }
        }
        return sum
    }

    /// Slabs by their class, with room and full; runs; slabs that are leaving.
    func listsOfSpans(_ heap: Int) -> some Sequence<Int> {
        let classes = unsafe lists[layout.hasHadSlabs(heap)] == 0 ? 0 : ListLayout.classCount
        return [
            layout.slabs(heap, 0)..<layout.slabs(heap, classes), layout.runs(heap)..<layout.leaving(heap) + 1,
        ].joined()
    }
}
