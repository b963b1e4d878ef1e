import CShims

/// Hints to the cache.
@usableFromInline package enum Prefetch {
    /// Asks for the line that holds `address`, which is wanted next; answers at once.
    @inlinable @inline(__always) @unsafe package static func line(_ address: UnsafeRawPointer) {
        unsafe coronet_prefetch(address)
    }

    /// Asks for a line of many that are wanted a while later: into the second level of the cache. The first one has few
    /// places for lines under way, and a processor that has filled them waits; there it would also push out what is in use.
    /// Some processors ignore it: for what must be there, ask for a few lines at a time with `line`.
    @inlinable @inline(__always) @unsafe package static func lineForLater(_ address: UnsafeRawPointer) {
        unsafe coronet_prefetch_to_second_level(address)
    }
}

/// Comparisons the processor does many bytes at a time.
@usableFromInline package enum Bytes {
    /// One bit for each of the 16 bytes at `address` that equals `wanted`; the first byte is bit 0.
    @inlinable @inline(__always) @unsafe
    package static func match16(_ address: UnsafeRawPointer, _ wanted: UInt8) -> UInt32 {
        unsafe coronet_match16(address, wanted)
    }

    /// Whether two runs of `count` bytes are the same.
    @inlinable @inline(__always) @unsafe
    package static func equal(_ a: UnsafeRawPointer, _ b: UnsafeRawPointer, _ count: Int) -> Bool {
        unsafe coronet_equal(a, b, count) != 0
    }

    /// Whether two runs of up to a few hundred bytes are equal. It calls nothing.
    @inlinable @inline(__always) @unsafe
    package static func equalShort(_ a: UnsafeRawPointer, _ b: UnsafeRawPointer, _ count: Int) -> Bool {
        unsafe coronet_equal_without_call(a, b, count) != 0
    }
}
