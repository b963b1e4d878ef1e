import Memory

/// The entries that eviction compares to choose a victim. Evictions reuse one array, because each function that read an inline array of this
/// size would copy it.
struct EntrySample {
    static var capacity: Int { 64 }
    /// Empty until the first entry comes, and then as long as `capacity` and one bucket.
    private var handles: [Handle] = []
    private(set) var count = 0

    mutating func append(_ handle: Handle) {
        if handles.isEmpty { allocate() }
        handles[count] = handle
        count += 1
    }

    /// Appends a bucket's entries in so many slots from `first` on, around its end, until the sample has `full` entries.
    @inline(__always) mutating func append(_ bucket: Bucket, from first: Int, slots: Int, until full: Int) {
        if handles.isEmpty { allocate() }
        var (end, slot) = (count, first)
        let busy = bucket.busy
        var all = handles.mutableSpan
        for _ in 0..<slots {
            // The next slot overwrites an empty one, which saves a branch that cannot be predicted.
            all[end] = bucket.handle(slot)
            end &+= Int(busy &>> UInt32(truncatingIfNeeded: slot) & 1)
            slot = slot == Bucket.slotCount &- 1 ? 0 : slot &+ 1
        }
        count = min(end, full)
    }

    @inline(never) private mutating func allocate() {
        handles = Array(repeating: .none, count: Self.capacity + Bucket.slotCount)
    }

    mutating func removeAll() { count = 0 }

    subscript(index: Int) -> Handle {
        precondition(index < count, "an index beyond the sample")
        return handles[index]
    }

    /// Prefetches the headers of all entries, so that their cache misses overlap.
    func prefetch(_ addresses: AddressMap) {
        for index in 0..<count { unsafe Prefetch.line(addresses.address(of: handles[index])) }
    }
}
