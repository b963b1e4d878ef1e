import CShims
import Glibc

/// A range of address space with nothing behind it until it is touched. Lives on one core.
///
/// Reserved whole at start (`MAP_NORESERVE`: the kernel promises nothing and charges nothing), so the arena over
/// it never moves and a handle is an offset.
@safe struct Region: ~Copyable {
    let base: UnsafeMutableRawPointer
    let byteCount: Int
    /// Another thread or the kernel may read it after its owner has ended, so it is never unmapped.
    var staysMapped = false

    /// Reserves at least `byteCount` bytes, or answers nil if the address space is refused. The base is aligned to
    /// `alignment`, a power of two.
    init?(
        byteCount: Int, alignment: Int = Region.hugePageBytes, numaNode: Int? = nil
    ) {
        precondition(byteCount > 0, "a region needs at least one byte")
        precondition(alignment & (alignment - 1) == 0, "a region's alignment must be a power of two")
        let byteCount = Region.roundedUpToPage(byteCount)
        let alignment = max(alignment, Region.pageBytes)
        let wanted = byteCount + alignment
        // Unsafe: the kernel's answer is a bare address; it is ours alone until deinit.
        guard let raw = unsafe coronet_reserve(wanted) else { return nil }
        let misfit = Int(bitPattern: raw) & (alignment - 1)
        let head = misfit == 0 ? 0 : alignment - misfit
        if head > 0 { unsafe munmap(raw, head) }
        if alignment - head > 0 { unsafe munmap(raw + head + byteCount, alignment - head) }
        unsafe self.base = raw + head
        self.byteCount = byteCount
        // A hole that is touched must not cost its core a huge page's zeroing; see PageFeeder.
        unsafe madvise(base, byteCount, MADV_NOHUGEPAGE)
        // Where this is refused, a page lies where it is first touched.
        if let numaNode { _ = unsafe coronet_prefer_node(base, byteCount, Int32(clamping: numaNode), 0) }
    }

    deinit {
        // Unsafe: unmaps what init mapped; the type is not copyable, so nobody else does.
        if !staysMapped { unsafe munmap(base, byteCount) }
    }

    /// Gives the whole pages within a range back to the kernel; they read as zeros when touched again.
    func giveBack(offset: Int, byteCount count: Int) {
        precondition(
            offset >= 0 && count >= 0 && offset + count <= byteCount, "giving back beyond the region")
        // The kernel would round the length up, and zero what lies behind the range.
        let start = Region.roundedUpToPage(offset)
        let end = (offset + count) & ~(Region.pageBytes - 1)
        // Unsafe: within the region, checked above.
        if start < end { unsafe madvise(base + start, end - start, MADV_DONTNEED) }
    }

    static func roundedUpToPage(_ byteCount: Int) -> Int {
        (byteCount + pageBytes - 1) & ~(pageBytes - 1)
    }

    static var hugePageBytes: Int { 2 << 20 }
    /// The kernel's page size: 4, 16 or 64 KiB. An arena's own pages are always 4 KiB.
    static let pageBytes = Int(getpagesize())
}
