// `free` keeps the last slab with room of each heap and size, empty or not. Where values of all sizes have come and gone that is
// many megabytes, so what stays empty goes back after a while, or when pages are wanted.

extension Arena {
    /// Gives back the pages of slabs that nothing is in. Looks at the first slab with room of each heap and size. Answers how many went.
    @discardableResult
    package mutating func returnEmptySlabs() -> Int {
        var count = 0
        for heap in 0..<heapCount { count += returnEmptySlabs(of: heap) }
        return count
    }

    @discardableResult
    mutating func returnEmptySlabs(of heap: Int) -> Int {
        guard unsafe lists[layout.hasHadSlabs(heap)] != 0 else { return 0 }
        var count = 0
        for sizeClass in 0..<ListLayout.classCount {
            let index = unsafe lists[layout.slabs(heap, sizeClass)]
            guard index != Span.none, unsafe spans[Int(index)].blocksUsed == 0 else { continue }
            returnSlab(index, from: layout.slabs(heap, sizeClass))
            count += 1
        }
        return count
    }

    /// A slab that nothing is in becomes free pages.
    mutating func returnSlab(_ index: UInt32, from list: Int) {
        unlink(index, from: list)
        heldPages -= unsafe Int(spans[Int(index)].pageCount)
        returnPages(index)
    }

    /// Free pages in a row; at the last those of empty slabs.
    mutating func findPages(_ count: UInt32) -> UInt32? {
        if let index = takePages(count) { return index }
        return returnEmptySlabs() > 0 ? takePages(count) : nil
    }
}
