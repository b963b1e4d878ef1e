/// The sizes blocks come in: how many bytes a request of so many bytes really takes.
///
/// ```
///      8  16  24 ... 1024 | 1040 ... 2048 | ... | ... 64 KiB   | 68 KiB ... 128 KiB | 144 KiB ...
///      steps of 8         | steps of 16   |     | steps of 512 | whole pages        | eighths
///      class 0...127      | 128...191     |     | ...511       | runs of pages, without a class
/// ```
/// 64 steps to a doubling: at most 1.6 % of a block in a slab is slack. Large blocks grow by eighths, so that appending to them
/// copies little. Every value is a pure function of the request, so a caller can tell whether two lengths share a block size
/// without asking the arena.
@usableFromInline package enum BlockSize {
    /// The largest block that shares its pages with others of its class.
    @inlinable package static var slabMax: Int { 64 << 10 }
    @usableFromInline static var classCount: Int { 512 }

    /// The size of the block that a request for `byteCount` bytes gets, before rounding to the arena's granule.
    @inlinable package static func rounding(_ byteCount: Int) -> Int {
        if byteCount <= 1024 { return byteCount <= 8 ? 8 : (byteCount &+ 7) & ~7 }
        // 2^k < byteCount <= 2^(k+1)
        let k = Int.bitWidth &- 1 &- (byteCount &- 1).leadingZeroBitCount
        let step = k < 16 ? 1 &<< (k &- 6) : k == 16 ? 4096 : 1 &<< (k &- 3)
        return (byteCount &+ step &- 1) & ~(step &- 1)
    }

    /// The next size among eight to a doubling. Each of them is also a size of `rounding`.
    @inlinable package static func roundingCoarsely(_ byteCount: Int) -> Int {
        if byteCount <= 128 { return rounding(byteCount) }
        let step = 1 &<< (Int.bitWidth &- 4 &- (byteCount &- 1).leadingZeroBitCount)
        return (byteCount &+ step &- 1) & ~(step &- 1)
    }

    /// The class of a size that `rounding` answered, up to twice `slabMax`.
    @usableFromInline @inline(__always) static func sizeClass(ofRounded size: Int) -> Int {
        if size <= 1024 { return size >> 3 &- 1 }
        let k = Int.bitWidth &- 1 &- (size &- 1).leadingZeroBitCount
        return (k &- 9) &* 64 &+ size &>> (k &- 6) &- 1
    }

    /// The size of a class: the inverse of `sizeClass(ofRounded:)`.
    @inline(__always) static func size(ofClass index: Int) -> Int {
        index < 128 ? (index &+ 1) &* 8 : (index & 63 &+ 65) &<< (index >> 6 &+ 2)
    }

    /// The fewest pages, of at least so many bytes, in which less than a 128th is a tail that no block of a class fits in.
    static func spanPages(ofClass index: Int, bytesMin: Int = 64 << 10) -> Int {
        let size = size(ofClass: index)
        var blocks = (bytesMin + size - 1) / size
        while true {
            let pages = (blocks * size + Arena.pageBytes - 1) >> Arena.pageShift
            if (pages << Arena.pageShift) % size * 128 < pages << Arena.pageShift { return pages }
            blocks += 1
        }
    }
}
