import Commands
import Hooks

/// Which cores a command involves, and with which keys. Linear in the keys, whatever the number of cores. Each core reuses one.
struct KeySplit {
    /// After a command with more keys than this the arrays do not keep their size.
    private static let keysKept = 4096

    /// One per part, in the order of their first keys.
    private(set) var cores: [CoreID] = []
    /// For each key, in order: its part. Empty if the command is not divided.
    private(set) var partOfKey: [UInt16] = []
    /// The keys' positions among the arguments, part after part, and where each part's end.
    private var indices: [Int] = []
    private var ends: [Int] = []
    /// By core: its part plus one, or 0. All 0 between two commands.
    private var partOfCore: [UInt16] = []

    init() {}

    /// The positions of a part's keys among the arguments; nil for the whole shard.
    func keyIndices(of part: Int) -> ArraySlice<Int>? {
        partOfKey.isEmpty ? nil : indices[(part == 0 ? 0 : ends[part - 1])..<ends[part]]
    }

    /// The command is for all of every shard.
    mutating func assignShards(coreCount: Int) {
        reset(keyCount: 0)
        for core in 0..<coreCount { cores.append(CoreID(core)) }
    }

    /// One core gets the command as it is.
    mutating func assignWhole(to core: CoreID) {
        reset(keyCount: 0)
        cores.append(core)
    }

    /// The command has these keys.
    /// - Parameter owner: the core of the key at a position among the arguments.
    mutating func assign(_ keys: KeyIndices, coreCount: Int, owner: (Int) -> Int) {
        let count = keys.count
        reset(keyCount: count)
        if partOfCore.count < coreCount {
            partOfCore = Array(repeating: 0, count: coreCount)
            ends = Array(repeating: 0, count: coreCount)
        }
        // Spans over local arrays: each is checked for uniqueness once, not at every store.
        var (table, parts): ([UInt16], [UInt16]) = ([], [])
        var (positions, limits): ([Int], [Int]) = ([], [])
        exchange(&table, &parts, &positions, &limits)
        var partOfCore = table.mutableSpan
        var partOfKey = parts.mutableSpan
        var indices = positions.mutableSpan
        var ends = limits.mutableSpan
        for key in 0..<count {
            let core = owner(keys[key])
            if partOfCore[core] == 0 {
                ends[cores.count] = 0
                cores.append(CoreID(core))
                partOfCore[core] = UInt16(cores.count)
            }
            partOfKey[key] = partOfCore[core] - 1
            ends[Int(partOfKey[key])] += 1
        }
        // From counts to starts, which become ends as the parts fill.
        var start = 0
        for part in cores.indices {
            partOfCore[cores[part].index] = 0
            let partCount = ends[part]
            ends[part] = start
            start += partCount
        }
        for key in 0..<count {
            let part = Int(partOfKey[key])
            indices[ends[part]] = keys[key]
            ends[part] += 1
        }
        exchange(&table, &parts, &positions, &limits)
    }

    private mutating func exchange(
        _ table: inout [UInt16], _ parts: inout [UInt16], _ positions: inout [Int], _ limits: inout [Int]
    ) {
        swap(&table, &partOfCore)
        swap(&parts, &partOfKey)
        swap(&positions, &indices)
        swap(&limits, &ends)
    }

    private mutating func reset(keyCount: Int) {
        cores.removeAll(keepingCapacity: true)
        guard partOfKey.count != keyCount else { return }
        partOfKey.removeAll(keepingCapacity: partOfKey.count <= Self.keysKept)
        partOfKey += repeatElement(0, count: keyCount)
        indices.removeAll(keepingCapacity: indices.count <= Self.keysKept)
        indices += repeatElement(0, count: keyCount)
    }

    /// Frees what a command with very many keys has taken.
    mutating func trim() {
        if partOfKey.count > Self.keysKept { reset(keyCount: 0) }
    }
}
