import BasicContainers
import Commands
import Hooks

/// Which cores a command involves, and with which keys. Linear in the keys, whatever the number of cores. Each core reuses one.
struct KeySplit: ~Copyable {
    /// After a command with more keys than this the arrays do not keep their size.
    private static var keysKept: Int { 4096 }

    /// One per part, in the order of their first keys.
    private(set) var cores = UniqueArray<CoreID>()
    /// For each key, in order: its part. Empty if the command is not divided.
    private(set) var partOfKey: [UInt16] = []
    /// The keys' positions among the arguments, part after part, and where each part's end.
    private var indices = UniqueArray<Int>()
    private var ends = UniqueArray<Int>()
    /// By core: its part plus one, or 0. All 0 between two commands.
    private var partOfCore = UniqueArray<UInt16>()

    init() {}

    /// False if each part gets the whole command.
    var isDivided: Bool { !partOfKey.isEmpty }

    /// Where the keys of a part of a divided command are listed, for `keyIndex(at:)`.
    @inline(__always)
    func places(of part: Int) -> Range<Int> { (part == 0 ? 0 : ends[part - 1])..<ends[part] }

    /// A key's position among the arguments.
    @inline(__always)
    func keyIndex(at place: Int) -> Int { indices[place] }

    @inline(__always)
    func firstKeyIndex(of part: Int) -> Int { indices[places(of: part).lowerBound] }

    /// The positions of a part's keys among the arguments; nil for the whole shard.
    func keyIndices(of part: Int) -> [Int]? { isDivided ? places(of: part).map { indices[$0] } : nil }

    func part(of core: CoreID) -> Int? { cores.indices.first { cores[$0] == core } }

    /// The command is for all of every shard.
    mutating func assignShards(coreCount: Int) {
        reset(keyCount: 0)
        for core in 0..<coreCount { cores.append(CoreID(core)) }
    }

    /// The command has these keys.
    /// - Parameter owner: the core of the key at a position among the arguments.
    @inline(__always)
    mutating func assign(_ keys: KeyIndices, coreCount: Int, owner: (Int) -> Int) {
        let count = keys.count
        reset(keyCount: count)
        while partOfCore.count < coreCount {
            partOfCore.append(0)
            ends.append(0)
        }
        for key in 0..<count {
            let core = owner(keys[key])
            if partOfCore[core] == 0 {
                ends[cores.count] = 0
                cores.append(CoreID(core))
                partOfCore[core] = UInt16(cores.count)
            }
            let part = partOfCore[core] - 1
            partOfKey[key] = part
            ends[Int(part)] += 1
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
    }

    private mutating func reset(keyCount: Int) {
        cores.removeAll(keepingCapacity: true)
        guard partOfKey.count != keyCount else { return }
        partOfKey.removeAll(keepingCapacity: partOfKey.count <= Self.keysKept)
        partOfKey += repeatElement(0, count: keyCount)
        if indices.count > Self.keysKept { indices = UniqueArray() }
        while indices.count < keyCount { indices.append(0) }
    }

    /// Frees what a command with very many keys has taken.
    mutating func trim() {
        if partOfKey.count > Self.keysKept { reset(keyCount: 0) }
    }
}
