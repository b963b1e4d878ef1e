/// The keys that were deleted while plain readers loaded them. Such a reader's write may bring the old row, and looks like any other
/// write. So no read begins to wait for the key until every loader has written, or the voided lease would have ended.
///
/// Bound: `countMax` keys. Beyond it, all keys are treated that way for as long.
struct StrayLoaders {
    private var keys: [LeaseName: (count: Int, until: Int64)] = [:]
    private var allUntil = Int64.min

    var isEmpty: Bool { keys.isEmpty }
    var byteCount: Int { keys.capacity * MemoryLayout<(LeaseName, Int, Int64)>.stride * 4 / 3 }

    func mayWrite(_ name: LeaseName, at now: Int64) -> Bool {
        now < max(allUntil, keys[name]?.until ?? .min)
    }

    mutating func add(_ count: Int, of name: LeaseName, until: Int64, countMax: Int) {
        guard keys.count < countMax || keys[name] != nil else { return allUntil = max(allUntil, until) }
        keys[name] = ((keys[name]?.count ?? 0) + count, until)
    }

    /// A value has been stored, by a stray loader or by one of `others`, whose lease it ends.
    mutating func noteStore(of name: LeaseName, others: Int) {
        guard let (count, until) = keys[name] else { return }
        keys[name] = count + others > 1 ? (count + others - 1, until) : nil
    }

    mutating func sweep(at now: Int64) {
        if !keys.isEmpty { keys = keys.filter { now < $0.value.until } }
    }
}
