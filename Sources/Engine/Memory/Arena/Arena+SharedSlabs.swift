// A heap with few blocks of a size has them in slabs that all such heaps share. With slabs of their own, a thousand small databases
// would each hold a nearly empty page of every size. Heap 0 never shares.
//
//     shared slab   | block 0 | block 1 | ...... | block n-1 | .. | link n-1 | ... | link 1 | link 0 |
//     link          | heap | previous | next |      12 bytes
//
// The links chain the shared blocks of each heap, so that a heap can still be given up without a walk through its keys.

extension Arena {
    static var linkBytes: Int { 12 }
    /// A heap gets slabs of its own for a size once its shared blocks would fill so many.
    private static var sharedSlabsMax: Int { 4 }

    /// Whether a heap may put so many more blocks of a class into shared slabs.
    func mayShare(_ blocks: Int, of sizeClass: Int, heap: Int) -> Bool {
        guard heap != 0, heap != sharedHeap, sharedHeap < heapCount else { return false }
        // Unsafe: both words belong to the heap's part of `lists`.
        return unsafe lists[listIndex(heap, sizeClass) + BlockSize.classCount] == Span.none
            && Int(lists[sharedCount(heap, sizeClass)]) + blocks
                <= Arena.sharedSlabsMax * slabCapacity(sizeClass, heap: heap)
    }

    mutating func allocateShared(_ size: Int, _ sizeClass: Int, heap: Int) -> Handle? {
        guard let block = allocate(size, heap: sharedHeap) else { return nil }
        let next = unsafe lists[firstShared(heap)]
        unsafe link(of: block).pointee = Link(heap: UInt32(heap), previous: 0, next: next)
        if next != 0 { unsafe link(of: Handle(rawValue: next)).pointee.previous = block.rawValue }
        unsafe lists[firstShared(heap)] = block.rawValue
        unsafe lists[sharedCount(heap, sizeClass)] += 1
        return block
    }

    /// Takes a shared block that is being freed out of its heap's chain.
    @inline(never) mutating func unlinkShared(_ block: Handle, _ sizeClass: Int) {
        let own = unsafe link(of: block).pointee
        if own.next != 0 { unsafe link(of: Handle(rawValue: own.next)).pointee.previous = own.previous }
        if own.previous != 0 {
            unsafe link(of: Handle(rawValue: own.previous)).pointee.next = own.next
        } else {
            unsafe lists[firstShared(Int(own.heap))] = own.next
        }
        unsafe lists[sharedCount(Int(own.heap), sizeClass)] -= 1
    }

    @inline(never) func heap(ofShared block: Handle) -> Int { unsafe Int(link(of: block).pointee.heap) }

    /// Bound: `sharedSlabsMax` slabs of each class, a few milliseconds.
    mutating func freeSharedBlocks(of heap: Int) {
        while case let block = unsafe lists[firstShared(heap)], block != 0 { free(Handle(rawValue: block)) }
        if sharedHeap < heapCount { returnEmptySlabs(of: sharedHeap) }
    }

    func sharedBytes(of heap: Int) -> Int {
        (0..<BlockSize.classCount).reduce(0) {
            unsafe $0 + Int(lists[sharedCount(heap, $1)]) * BlockSize.size(ofClass: $1)
        }
    }

    /// Every shared block is in the chain of its heap, and counted there.
    func checkSharedBlocks(into faults: inout [String]) {
        guard sharedHeap < heapCount else { return }
        var all = 0
        for heap in 0..<sharedHeap where unsafe lists[firstShared(heap)] != 0 {
            var (previous, block, bytes) = unsafe (UInt32(0), lists[firstShared(heap)], 0)
            while block != 0 {
                let own = unsafe link(of: Handle(rawValue: block)).pointee
                guard own.previous == previous, own.heap == heap else {
                    return faults.append("a shared block of heap \(heap) is not linked back to it")
                }
                bytes += BlockSize.size(ofClass: Int(slab(of: Handle(rawValue: block)).sizeClass))
                (previous, block) = (block, own.next)
            }
            if bytes != sharedBytes(of: heap) { faults.append("heap \(heap) miscounts its shared blocks") }
            all += bytes
        }
        if all != usedBytes(ofHeap: sharedHeap) { faults.append("some shared blocks belong to no heap") }
    }

    /// `previous` and `next` are handles; 0 is none.
    private struct Link {
        var heap: UInt32
        var previous: UInt32
        var next: UInt32
    }

    private func slab(of block: Handle) -> Span {
        unsafe spans[Int(pageMap[Int(block.rawValue >> pageGranuleShift)])]
    }

    private func link(of block: Handle) -> UnsafeMutablePointer<Link> {
        let slab = slab(of: block)
        let first = slab.firstPage << pageGranuleShift
        let number =
            Int(block.rawValue - first) << granuleShift / BlockSize.size(ofClass: Int(slab.sizeClass))
        let offset = Int(slab.pageCount) << Arena.pageShift - (number + 1) * Arena.linkBytes
        // Unsafe: `slabCapacity` leaves room for a link of each block at the end of a shared slab.
        return unsafe (addresses.address(of: Handle(rawValue: first)) + offset)
            .assumingMemoryBound(to: Link.self)
    }

    private func firstShared(_ heap: Int) -> Int { listIndex(heap, Arena.listCount) }
    private func sharedCount(_ heap: Int, _ sizeClass: Int) -> Int { firstShared(heap) + 2 + sizeClass }
    /// A word that is 0 until the heap opens a slab.
    func hasHadSlabs(_ heap: Int) -> Int { firstShared(heap) + 1 }
}
