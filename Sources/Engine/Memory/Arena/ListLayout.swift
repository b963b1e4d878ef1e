/// Where each word of `Arena.lists` is. A heap that has only shared blocks leaves its page of slab lists untouched.
struct ListLayout {
    /// Shared slabs have one class beyond the others.
    static var classCount: Int { BlockSize.classCount + 8 }

    private let firstCounts: Int
    private let firstSlabs: Int
    let wordCount: Int

    init(heapCount: Int) {
        firstCounts = Arena.binCount + 4 * heapCount
        firstSlabs = firstCounts + BlockSize.classCount / 2 * heapCount
        wordCount = firstSlabs + 2 * Self.classCount * heapCount
    }

    func runs(_ heap: Int) -> Int { Arena.binCount &+ 4 &* heap }
    /// The slabs that are to be emptied.
    func leaving(_ heap: Int) -> Int { runs(heap) &+ 1 }
    /// The handle that begins the chain of the heap's shared blocks.
    func firstShared(_ heap: Int) -> Int { runs(heap) &+ 2 }
    /// A word that is 0 until the heap opens a slab.
    func hasHadSlabs(_ heap: Int) -> Int { runs(heap) &+ 3 }

    /// The word, and the first of its 16 bits, that count a heap's shared blocks of a class.
    func sharedCount(_ heap: Int, _ sizeClass: Int) -> (word: Int, shift: UInt32) {
        (firstCounts &+ BlockSize.classCount / 2 &* heap &+ sizeClass >> 1, sizeClass & 1 == 0 ? 0 : 16)
    }

    /// The slabs with room. The full ones are in the next word.
    @inline(__always) func slabs(_ heap: Int, _ sizeClass: Int) -> Int {
        firstSlabs &+ 2 &* (Self.classCount &* heap &+ sizeClass)
    }
}
