// Compaction: slabs that few blocks are left in are marked as leaving, whoever knows the blocks moves them elsewhere, and
// the emptied slabs go back as pages. A leaving slab is in a list of its own, so that no new block goes into it.

extension Arena {
    /// Bytes of slabs and runs, whole. What is more than `usedBytes` is waste between blocks, which moving could win back.
    package var heldBytes: Int { heldPages << Arena.pageShift }

    /// Whether the block lies in a slab that is to be emptied.
    @inline(__always) package func isLeaving(_ handle: Handle) -> Bool {
        let page = handle.rawValue &>> pageGranuleShift
        precondition(page < frontier, "asking about a handle beyond the arena's frontier")
        return unsafe spans[Int(pageMap[Int(page)])].isLeaving
    }

    /// Marks as leaving those slabs of a heap whose blocks fit into the others of their class. Answers how many blocks
    /// have to move. Looks at 4096 slabs of each class at most: the next plan begins behind them.
    package mutating func markLeaving(heap: Int) -> Int {
        precondition(heap < heapCount, "compacting a heap that does not exist")
        guard unsafe lists[layout.hasHadSlabs(heap)] != 0 else { return 0 }
        var blocks = 0
        for sizeClass in 0..<ListLayout.classCount
        where unsafe lists[layout.slabs(heap, sizeClass)] != Span.none {
            blocks += markLeaving(sizeClass, heap: heap)
        }
        return blocks
    }

    /// `markLeaving` for the slabs that heaps share.
    package mutating func markSharedLeaving() -> Int {
        sharedHeap < heapCount ? markLeaving(heap: sharedHeap) : 0
    }

    package mutating func unmarkSharedLeaving() {
        if sharedHeap < heapCount { unmarkLeaving(heap: sharedHeap) }
    }

    /// Takes the marks off the slabs that are not empty yet.
    package mutating func unmarkLeaving(heap: Int) {
        let leaving = layout.leaving(heap)
        while true {
            let index = unsafe lists[leaving]
            if index == Span.none { return }
            unlink(index, from: leaving)
            let span = unsafe spans + Int(index)
            unsafe span.pointee.isLeaving = false
            // A slab was not full when it was marked, and nothing has come into it since.
            link(index, into: layout.slabs(heap, unsafe span.pointee.sizeClass))
        }
    }

    private static var slabsPerPlan: Int { 4096 }
    /// A slab that is fuller than seven eighths is not worth emptying.
    private static var gradeMax: Int { 28 }

    private mutating func markLeaving(_ sizeClass: Int, heap: Int) -> Int {
        let list = layout.slabs(heap, sizeClass)
        let capacity =
            slabPages(sizeClass, heap: heap) << Arena.pageShift / BlockSize.size(ofClass: sizeClass)
        let first = whereToBegin(list, sizeClass, heap: heap)
        let survey = survey(from: first)
        surveyed[list] = survey.end == Span.none ? nil : survey.end
        // What is left of a heap's blocks of this size goes back into shared slabs.
        if case let left = survey.used, left <= capacity, survey.end == Span.none,
            unsafe first == lists[list] && lists[list + 1] == Span.none,
            mayShare(left, of: sizeClass, heap: heap)
        {
            while case let index = unsafe lists[list], index != Span.none {
                leave(index, from: list, heap: heap)
            }
            return left
        }
        guard survey.slabs > 1, survey.free >= 2 * capacity else { return 0 }
        // All slabs of the lower grades leave, and of the grade where room runs out as many as there is room for.
        var (moving, room, grade) = (0, survey.free, 0)
        while grade < Arena.gradeMax {
            let (free, used) = survey.grades[grade]
            if moving + used > room - free { break }
            moving += used
            room -= free
            grade += 1
        }
        var index = first
        for _ in 0..<survey.slabs where index != Span.none {
            let next = unsafe spans[Int(index)].next
            let (used, free, own) = filling(of: index)
            var leaves = own < grade
            if own == grade, grade < Arena.gradeMax, moving + used <= room - free {
                moving += used
                room -= free
                leaves = true
            }
            if leaves { leave(index, from: list, heap: heap) }
            index = next
        }
        return moving
    }

    private mutating func leave(_ index: UInt32, from list: Int, heap: Int) {
        // Nobody would ever free its last block.
        if unsafe spans[Int(index)].blocksUsed == 0 { return returnSlab(index, from: list) }
        unlink(index, from: list)
        unsafe spans[Int(index)].isLeaving = true
        link(index, into: layout.leaving(heap))
    }

    /// A slab's used and free blocks, and how full it is in 32nds.
    private func filling(of index: UInt32) -> (used: Int, free: Int, grade: Int) {
        let (used, capacity) = unsafe (Int(spans[Int(index)].blocksUsed), spans[Int(index)].capacity)
        return (used, capacity - used, min(31, used * 32 / capacity))
    }

    /// The slab at which the last plan stopped, if it is still in the list; otherwise the first one.
    private func whereToBegin(_ list: Int, _ sizeClass: Int, heap: Int) -> UInt32 {
        guard let index = surveyed[list], index < spanCount else { return unsafe lists[list] }
        let span = unsafe spans[Int(index)]
        // Every slab with room that does not leave is in the list of its heap and class.
        let isThere =
            span.role == .slab && Int(span.heap) == heap && span.sizeClass == sizeClass
            && !span.isLeaving && (span.freeHead != 0 || span.blocksFresh != 0)
        return unsafe isThere ? index : lists[list]
    }

    /// The slabs with room of a class, from one on: how many, their free and used blocks in all and for each grade, and the slab
    /// behind them.
    private func survey(from first: UInt32)
        -> (slabs: Int, free: Int, used: Int, grades: InlineArray<32, (free: Int, used: Int)>, end: UInt32)
    {
        var grades = InlineArray<32, (free: Int, used: Int)>(repeating: (0, 0))
        var (slabs, free, used) = (0, 0, 0)
        var index = first
        while index != Span.none && slabs < Arena.slabsPerPlan {
            let slab = filling(of: index)
            grades[slab.grade].free += slab.free
            grades[slab.grade].used += slab.used
            (slabs, free, used) = (slabs + 1, free + slab.free, used + slab.used)
            index = unsafe spans[Int(index)].next
        }
        return (slabs, free, used, grades, index)
    }
}
