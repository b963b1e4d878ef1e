import CShims
import Glibc
import Synchronization

/// Has the C library return free heap memory to the kernel. Lives on the main thread.
///
/// Buffers, journal segments and the tables beside the data come from `malloc`, which by itself returns only the end of a heap. One
/// live block behind them would keep all of them resident.
package struct HeapTrimmer {
    /// The least of each since the last trim. A peak between two looks shows only in resident memory.
    private var freeBytesMin = 0
    private var residentBytesMin = Int.max
    private var wasWanted = false
    private var nextLookNanos: UInt64 = 0

    /// The time between two looks, at least.
    package static var intervalNanos: UInt64 { 1_000_000_000 }
    /// Less than this is not worth the page faults of its next use.
    private static var bytesMin: Int { 8 << 20 }

    package init() {}

    /// - Parameter clock: monotonic nanoseconds.
    package mutating func trimIfDue(clock: () -> UInt64) {
        let began = clock()
        guard began >= nextLookNanos else { return }
        let free = Int(mallinfo2().fordblks)
        // A look locks each heap while it walks the free blocks, so it gets a thousandth of the time at most.
        nextLookNanos = began + min(max(Self.intervalNanos, (clock() - began) * 1000), 5 * Self.intervalNanos)
        if isDue(freeBytes: free, residentBytes: ProcessReport.residentBytes) {
            _ = malloc_trim(0)
            Self.trims.add(1, ordering: .relaxed)
        }
    }

    /// How often the heaps have been trimmed. Each core then calls `trimEndOfOwnHeap`.
    package static let trims = Atomic<Int>(0)
    /// So much may be free at the end of a heap before the C library returns it.
    package static var freeEndBytesMax: Int32 { 8 << 20 }

    /// Returns the free end of this thread's heap, which `malloc_trim` leaves alone. The library does that when a large block is freed.
    package static func trimEndOfOwnHeap() {
        _ = mallopt(M_TRIM_THRESHOLD, 0)
        // Unsafe: the block is only freed. Asking for its size keeps the compiler from leaving both calls out.
        let block = unsafe malloc(128 << 10)
        _ = unsafe malloc_usable_size(block)
        unsafe free(block)
        _ = mallopt(M_TRIM_THRESHOLD, freeEndBytesMax)
    }

    /// Whether to trim now: memory has become free, and was so at the last look too.
    mutating func isDue(freeBytes: Int, residentBytes: Int) -> Bool {
        (freeBytesMin, residentBytesMin) = (
            min(freeBytesMin, freeBytes), min(residentBytesMin, residentBytes)
        )
        let growth = max(freeBytes - freeBytesMin, residentBytes - residentBytesMin)
        let isWanted = min(freeBytes, growth) >= Self.bytesMin
        guard exchange(&wasWanted, with: isWanted), isWanted else { return false }
        (freeBytesMin, residentBytesMin, wasWanted) = (freeBytes, .max, false)
        return true
    }
}
