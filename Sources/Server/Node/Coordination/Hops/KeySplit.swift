import BasicContainers
import Bounds
import Commands
import Hooks
import Wire

/// Which cores a command involves, and with which keys. Linear in the keys, whatever the number of cores. Each core reuses one.
struct KeySplit: ~Copyable {
    /// After a command with more keys than this the arrays do not keep their size.
    private static var keysKept: Int { Bound.varied(4096, atLeast: 1) }

    /// One per part, in the order of their first keys.
    private(set) var cores = ReusedList<CoreID>()
    /// How many keys the command has; 0 if it is not divided.
    private(set) var keyCount = 0
    /// For each key, in order: its part, and its position among the arguments.
    private var keys = UniqueArray<(part: Int, index: Int)>()
    /// Those positions, part after part, and where each part's end.
    private var indices = UniqueArray<Int>()
    private var ends = UniqueArray<Int>()
    /// By core: its part plus one, or 0. All 0 between two commands.
    private var partOfCore = UniqueArray<Int>()

    init() {}

    /// False if each part gets the whole command.
    @inline(__always) var isDivided: Bool { keyCount > 0 }

    @inline(__always) func part(ofKey key: Int) -> Int { keys[key].part }

    @inline(__always)
    private func places(of part: Int) -> Range<Int> { (part == 0 ? 0 : ends[part &- 1])..<ends[part] }

    @inline(__always) func firstKeyIndex(of part: Int) -> Int { indices[places(of: part).lowerBound] }

    /// The positions of a part's keys among the arguments; nil for the whole shard.
    func keyIndices(of part: Int) -> [Int]? { isDivided ? places(of: part).map { indices[$0] } : nil }

    /// Copies one part of a divided command into a block.
    /// - Parameter step: arguments from one key to the next.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    func copy(
        part: Int, of arguments: Arguments, step: Int, as request: HopRequest, to block: inout RequestBlock
    ) {
        block.append(request, arguments, keys: indices.span.extracting(places(of: part)), step: step)
    }

    func part(of core: CoreID) -> Int? { cores.indices.first { cores[$0] == core } }

    /// The command is for all of every shard.
    mutating func assignShards(coreCount: Int) {
        keyCount = 0
        cores.removeAll()
        for core in 0..<coreCount { cores.append(CoreID(core)) }
    }

    /// The command has these keys.
    /// - Parameter owner: the core of the key at a position among the arguments.
    @inline(__always)
    mutating func assign(_ all: KeyIndices, coreCount: Int, owner: (Int) -> Int) {
        keyCount = all.count
        cores.removeAll()
        if keys.count < keyCount || ends.count < coreCount { grow(coreCount: coreCount) }
        for key in 0..<keyCount {
            let index = all[key]
            let core = owner(index)
            if partOfCore[core] == 0 {
                ends[cores.count] = 0
                cores.append(CoreID(core))
                partOfCore[core] = cores.count
            }
            let part = partOfCore[core] &- 1
            keys[key] = (part, index)
            ends[part] &+= 1
        }
        // From counts to starts, which become ends as the parts fill.
        var start = 0
        for part in cores.indices {
            partOfCore[cores[part].index] = 0
            (ends[part], start) = (start, start &+ ends[part])
        }
        for key in 0..<keyCount {
            let (part, index) = keys[key]
            indices[ends[part]] = index
            ends[part] &+= 1
        }
    }

    @inline(never)
    private mutating func grow(coreCount: Int) {
        while ends.count < coreCount {
            partOfCore.append(0)
            ends.append(0)
        }
        while keys.count < keyCount {
            keys.append((0, 0))
            indices.append(0)
        }
    }

    /// Frees what a command with very many keys has taken.
    @inline(__always)
    mutating func trim() {
        guard keyCount > Self.keysKept else { return }
        keyCount = 0
        keys = UniqueArray()
        indices = UniqueArray()
    }
}
