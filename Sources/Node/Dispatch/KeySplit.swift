import Commands
import Wire

/// Which cores a command involves, and with which keys. Linear in the keys, whatever the number of cores. Each core reuses one.
struct KeySplit {
    /// After a command with more keys than this the arrays do not keep their size.
    private static let keysKept = 4096

    /// One per part, in the order of their first keys.
    private(set) var cores: [CoreID] = []
    /// For each key, in order: its part. Empty if the command is for whole shards.
    private(set) var partOfKey: [UInt16] = []
    /// The keys' positions among the arguments, part after part, and where each part's end.
    private var indices: [Int] = []
    private var ends: [Int] = []
    /// By core: its part plus one, or 0. All 0 between two commands.
    private var partOfCore: [UInt16] = []

    /// The positions of a part's keys among the arguments; nil for the whole shard.
    func keyIndices(of part: Int) -> ArraySlice<Int>? {
        partOfKey.isEmpty ? nil : indices[(part == 0 ? 0 : ends[part - 1])..<ends[part]]
    }

    /// Forgets the last command.
    mutating func begin(coreCount: Int) {
        if partOfCore.count < coreCount { partOfCore = Array(repeating: 0, count: coreCount) }
        cores.removeAll(keepingCapacity: true)
        ends.removeAll(keepingCapacity: true)
        partOfKey.removeAll(keepingCapacity: partOfKey.count <= Self.keysKept)
        indices.removeAll(keepingCapacity: indices.count <= Self.keysKept)
    }

    /// The command is for all of a core's shard.
    mutating func addShard(_ core: CoreID) { cores.append(core) }

    /// The next key belongs to this core.
    mutating func addKey(on core: CoreID) {
        if partOfCore[core.index] == 0 {
            cores.append(core)
            ends.append(0)
            partOfCore[core.index] = UInt16(cores.count)
        }
        let part = partOfCore[core.index] - 1
        partOfKey.append(part)
        ends[Int(part)] += 1
    }

    /// All keys have been added: sorts their positions by part.
    mutating func finish(_ keys: some Collection<Int>) {
        var start = 0
        for part in cores.indices {
            partOfCore[cores[part].index] = 0
            (ends[part], start) = (start, start + ends[part])
        }
        indices.append(contentsOf: repeatElement(0, count: start))
        for (part, index) in zip(partOfKey, keys) {
            indices[ends[Int(part)]] = index
            ends[Int(part)] += 1
        }
    }

    /// Frees what a command with very many keys has taken.
    mutating func trim() {
        if partOfKey.count > Self.keysKept { begin(coreCount: 0) }
    }
}

extension CoreState {
    /// Fills `ordering.split`.
    mutating func splitKeys(of call: borrowing Call, _ profile: CommandProfile) {
        ordering.split.begin(coreCount: coreCount)
        if profile.isForEveryShard || call.command.readsUndeclaredKeys(call.arguments) {
            for core in 0..<coreCount { ordering.split.addShard(CoreID(core)) }
            return
        }
        let keys = call.keyIndices
        for index in keys { ordering.split.addKey(on: owner(of: call.arguments[index])) }
        ordering.split.finish(keys)
    }

    /// The shards' shares of a command, for a multi-shard call.
    mutating func parts(of call: borrowing Call, _ profile: CommandProfile) -> [MultiPart] {
        splitKeys(of: call, profile)
        var parts: [MultiPart] = []
        parts.reserveCapacity(ordering.split.cores.count)
        for part in ordering.split.cores.indices {
            let keys = ordering.split.keyIndices(of: part).map { Array($0) }
            parts.append(MultiPart(core: ordering.split.cores[part], keyIndices: keys))
        }
        ordering.split.trim()
        return parts
    }
}
