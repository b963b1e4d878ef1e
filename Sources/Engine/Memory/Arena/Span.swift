/// One run of pages and what it is used for. 32 bytes, kept apart from the pages so that free pages stay untouched.
///
/// ```
///  0         4         8         12        16        20        24    26    28   29   30   31   32
///  | first   | pages   | next    | previous| freeHead| dirty   | used|fresh|role|    |heap,leav|
/// ```
/// `next` and `previous` thread a span into one list: of free runs of its length, or of its heap and class, or of the
/// slabs of its heap that are leaving.
struct Span {
    enum Role: UInt8 {
        case unused, free, slab, run, aside
        /// A run or a slab that was given up while blocks of it were pinned. In no list.
        case orphan
    }

    var firstPage: UInt32 = 0
    var pageCount: UInt32 = 0
    var next: UInt32 = 0
    var previous: UInt32 = 0
    /// The first free block as granules from the span's start, plus one; the block's first word links on. 0: none.
    var freeHead: UInt32 = 0
    /// Of a free run: its first so many pages may have been touched since they were last given back.
    var dirtyPages: UInt32 = 0
    var blocksUsed: UInt16 = 0
    /// Blocks never handed out yet: the first so many of the slab, untouched, taken from the highest down.
    var blocksFresh: UInt16 = 0
    var role: Role = .unused
    /// `heap` in the upper 15 bits, `isLeaving` in the lowest.
    var heapAndLeaving: UInt16 = 0

    var heap: UInt16 {
        get { heapAndLeaving >> 1 }
        set { heapAndLeaving = newValue << 1 | heapAndLeaving & 1 }
    }

    /// Of a slab, which has no dirty pages to count.
    var sizeClass: Int {
        get { Int(dirtyPages) }
        set { dirtyPages = UInt32(truncatingIfNeeded: newValue) }
    }

    /// Of a slab: how many blocks it has.
    var capacity: Int { Int(pageCount) << Arena.pageShift / BlockSize.size(ofClass: sizeClass) }

    /// Of an orphan, which has no free blocks.
    var pinnedBlocks: UInt32 {
        get { freeHead }
        set { freeHead = newValue }
    }

    /// To be emptied: in the list of those, whatever its class.
    var isLeaving: Bool {
        get { heapAndLeaving & 1 != 0 }
        set { heapAndLeaving = heapAndLeaving & ~1 | (newValue ? 1 : 0) }
    }

    /// Of a slab or a run: its blocks in use, and their bytes.
    var usedBlocks: Int { role == .run ? 1 : Int(blocksUsed) }
    var usedBytes: Int {
        role == .run
            ? Int(pageCount) << Arena.pageShift : Int(blocksUsed) * BlockSize.size(ofClass: sizeClass)
    }

    /// No span: numbers begin at 1.
    static var none: UInt32 { 0 }
}
