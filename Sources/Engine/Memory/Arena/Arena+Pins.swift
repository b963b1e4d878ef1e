// A pinned block keeps its bytes, whatever happens to its heap. Freeing it takes it out of all counts at once, but its place is
// reused only after the last `unpin`. Until then it stays in its slab, or its span is an orphan.

extension Arena {
    struct Pin {
        var count = 0
        let blockBytes: Int
        var isFreed = false
    }

    /// Each call needs one `unpin`.
    package mutating func pin(_ handle: Handle) {
        let span = unsafe spans[Int(spanIndex(of: handle))]
        precondition(span.role == .run || span.role == .slab, "pinning a block that is free")
        let bytes = span.role == .run ? span.usedBytes : BlockSize.size(ofClass: span.sizeClass)
        var pin = pins[handle.rawValue] ?? Pin(blockBytes: bytes)
        if pin.count == 0 { pinnedBytes += bytes }
        pin.count += 1
        pins[handle.rawValue] = pin
        region.staysMapped = true
    }

    package mutating func unpin(_ handle: Handle) {
        guard let place = pins.index(forKey: handle.rawValue) else {
            preconditionFailure("unpinning a block that is not pinned")
        }
        pins.values[place].count -= 1
        guard pins.values[place].count == 0 else { return }
        let pin = pins.remove(at: place).value
        pinnedBytes -= pin.blockBytes
        region.staysMapped = pinnedBytes > 0
        if pins.isEmpty, pins.capacity > 1024 { pins = [:] }
        guard pin.isFreed else { return }
        orphanBytes -= pin.blockBytes
        let index = spanIndex(of: handle)
        let span = unsafe spans + Int(index)
        guard unsafe span.pointee.role == .orphan else {
            count(pin.blockBytes, blocks: 1)
            return returnToSlab(handle, index)
        }
        unsafe span.pointee.pinnedBlocks -= 1
        if unsafe span.pointee.pinnedBlocks == 0 { returnPages(index) }
    }

    /// Whether an allocated block is pinned.
    package func isPinned(_ handle: Handle) -> Bool { pinnedBytes > 0 && pins[handle.rawValue] != nil }

    /// Notes that a block is being freed. Returns its size if it is pinned.
    @inline(never)
    mutating func abandonIfPinned(_ handle: Handle) -> Int? {
        guard let place = pins.index(forKey: handle.rawValue) else { return nil }
        precondition(!pins.values[place].isFreed, "freeing a pinned block twice")
        pins.values[place].isFreed = true
        orphanBytes += pins.values[place].blockBytes
        return pins.values[place].blockBytes
    }

    /// Before all spans of a heap are given up whole: notes that its pinned blocks are freed. Returns how many each span has.
    mutating func abandonPins(inHeap heap: Int) -> [UInt32: UInt32] {
        var counts: [UInt32: UInt32] = [:]
        for (block, pin) in pins {
            let index = spanIndex(of: Handle(rawValue: block))
            guard unsafe spans[Int(index)].role != .orphan, unsafe spans[Int(index)].heap == heap else {
                continue
            }
            counts[index, default: 0] += 1
            if pin.isFreed {
                // Its slab is about to leave the counts with it.
                count(pin.blockBytes, blocks: 1)
            } else {
                _ = abandonIfPinned(Handle(rawValue: block))
            }
        }
        return counts
    }

    /// `returnPages`, but those of a span with pinned blocks are left for `unpin`.
    mutating func returnPages(_ index: UInt32, pinnedBlocks: UInt32) {
        guard pinnedBlocks > 0 else { return returnPages(index) }
        unsafe spans[Int(index)].role = .orphan
        unsafe spans[Int(index)].isLeaving = false
        unsafe spans[Int(index)].pinnedBlocks = pinnedBlocks
    }

    /// The freed blocks that their slabs still count as used: in one heap, or in all.
    func orphansInSlabs(ofHeap heap: Int? = nil) -> (bytes: Int, blocks: Int) {
        pins.reduce(into: (bytes: 0, blocks: 0)) { sum, entry in
            let span = unsafe spans[Int(spanIndex(of: Handle(rawValue: entry.key)))]
            guard entry.value.isFreed, span.role == .slab, heap == nil || heap == Int(span.heap) else {
                return
            }
            sum = (sum.bytes + entry.value.blockBytes, sum.blocks + 1)
        }
    }

    private func spanIndex(of handle: Handle) -> UInt32 {
        let page = handle.rawValue &>> pageGranuleShift
        precondition(page < frontier, "asking about a handle beyond the arena's frontier")
        return unsafe pageMap[Int(page)]
    }
}
