import Memory

/// The entries that eviction compares to choose a victim. Evictions reuse one array, because each function that read an inline array of this
/// size would copy it.
struct EntrySample {
    static var capacity: Int { 64 }
    private var handles: [Handle] = []

    var count: Int { handles.count }

    mutating func append(_ handle: Handle) { handles.append(handle) }

    mutating func removeAll() { handles.removeAll(keepingCapacity: true) }

    subscript(index: Int) -> Handle { handles[index] }

    /// Prefetches the headers of all entries, so that their cache misses overlap.
    func prefetch(_ addresses: AddressMap) {
        for handle in handles { unsafe Prefetch.line(addresses.address(of: handle)) }
    }
}
