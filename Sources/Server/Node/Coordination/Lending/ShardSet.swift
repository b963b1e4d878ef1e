import Hooks

/// The shards that scripts need, or that are locked for them. It allocates only for cores beyond the first 64.
struct ShardSet: Sendable {
    private(set) var isAll = false
    /// A bit for each of the first cores, and a list of the others.
    private var first: UInt64 = 0
    private var others: [CoreID] = []

    static var all: ShardSet { ShardSet(isAll: true) }

    private init(isAll: Bool) { self.isAll = isAll }

    init(_ core: CoreID) { add(core) }

    func contains(_ core: CoreID) -> Bool {
        isAll || (core.index < UInt64.bitWidth ? first & 1 << UInt64(core.index) != 0 : others.contains(core))
    }

    func count(coreCount: Int) -> Int { isAll ? coreCount : first.nonzeroBitCount + others.count }

    func isSuperset(of other: ShardSet) -> Bool {
        isAll || !other.isAll && other.first & ~first == 0 && other.others.allSatisfy(contains)
    }

    private mutating func add(_ core: CoreID) {
        if core.index < UInt64.bitWidth { first |= 1 << UInt64(core.index) } else { others.append(core) }
    }

    mutating func insert(_ core: CoreID, coreCount: Int) {
        guard !contains(core) else { return }
        add(core)
        isAll = count(coreCount: coreCount) == coreCount
    }

    func union(_ other: ShardSet, coreCount: Int) -> ShardSet {
        if isSuperset(of: other) { return self }
        if other.isAll { return other }
        var both = self
        for core in other.members(coreCount: coreCount) { both.insert(core, coreCount: coreCount) }
        return both
    }

    func members(coreCount: Int) -> [CoreID] {
        var cores: [CoreID] = []
        cores.reserveCapacity(count(coreCount: coreCount))
        for index in 0..<coreCount where contains(CoreID(index)) { cores.append(CoreID(index)) }
        return cores
    }
}
