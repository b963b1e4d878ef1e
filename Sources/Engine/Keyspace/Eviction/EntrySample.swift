import Memory

/// Some entries of a database, looked at to choose a victim. An array, which is lent from one eviction to the next: a value of
/// this size in its place would be copied by each function that reads it.
struct EntrySample {
    static var capacity: Int { 64 }
    private var handles: [Handle] = []

    var count: Int { handles.count }

    mutating func append(_ handle: Handle) { handles.append(handle) }

    mutating func removeAll() { handles.removeAll(keepingCapacity: true) }

    subscript(index: Int) -> Handle { handles[index] }

    /// Asks for the headers of all, so that their cache misses overlap.
    func prefetch(_ addresses: AddressMap) {
        for handle in handles { unsafe Prefetch.line(addresses.address(of: handle)) }
    }
}
