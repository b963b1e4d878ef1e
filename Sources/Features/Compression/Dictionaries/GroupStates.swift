import Keyspace

/// What one core knows of each key group's dictionary. Lives on that core.
struct GroupStates {
    struct Group {
        let name: String
        var watch: DriftWatch
        /// Held during a sweep only, so that a dictionary goes with its last value.
        fileprivate(set) var dictionary: ValueDictionary?
        fileprivate var decoder: FrameDecoder?
        /// One that this core has had trained, until it has a value.
        fileprivate var unused: ValueDictionary?
        /// The sweep under way tries the dictionary on values that it could do better for.
        fileprivate(set) var isRetried = false
        /// The number of the dictionary, of the one that was used last, and of the newest that values have been retried with.
        fileprivate var number = 0
        fileprivate var usedNumber = 0
        fileprivate var retriedNumber = 0
    }

    private var groups: [Group] = []
    /// Of the shard's key groups and of the node's dictionaries, at the last look.
    private var generations: (groups: Int, dictionaries: Int)?

    subscript(index: Int) -> Group {
        _read { yield groups[index] }
        _modify { yield &groups[index] }
    }

    func index(of id: EntryID, in shard: borrowing Shard) -> Int { shard.keyGroup(of: shard.key(of: id)) }

    func index(named name: String) -> Int? { groups.firstIndex { $0.name == name } }

    func isCurrent(for shard: borrowing Shard, _ node: NodeDictionaries) -> Bool {
        generations?.groups == shard.keyGroupGeneration && generations?.dictionaries == node.generation
    }

    /// Takes each group's newest dictionary. Returns whether some have not been tried on the values that are there.
    mutating func lookUp(for shard: borrowing Shard, _ node: NodeDictionaries, coreCount: Int) -> Bool {
        if generations?.groups != shard.keyGroupGeneration {
            let old = Dictionary(groups.map { ($0.name, $0) }) { first, _ in first }
            let names = shard.keyGroupRules.map(\.name)
            groups = (names.isEmpty ? ["other"] : names).map {
                old[$0] ?? Group(name: $0, watch: DriftWatch(coreCount: coreCount))
            }
        }
        generations = (shard.keyGroupGeneration, node.generation)
        for (index, dictionary) in node.current(of: groups.map(\.name)).enumerated() {
            groups[index].dictionary = dictionary
            guard groups[index].number != dictionary?.number ?? 0 else { continue }
            (groups[index].number, groups[index].decoder) = (dictionary?.number ?? 0, nil)
            groups[index].watch.adopt(dictionary.map { ($0.ratio, $0.isProvisional) })
        }
        return groups.contains { $0.number > $0.retriedNumber }
    }

    mutating func beginRetry() {
        for index in groups.indices {
            groups[index].isRetried = groups[index].number > groups[index].retriedNumber
            groups[index].retriedNumber = max(groups[index].number, groups[index].retriedNumber)
        }
    }

    /// For a value that is about to be stored with the group's dictionary.
    mutating func decoder(of index: Int, _ decoding: Decoding) -> FrameDecoder {
        if let decoder = groups[index].decoder { return decoder }
        let decoder = FrameDecoder(groups[index].dictionary, decoding)
        (groups[index].decoder, groups[index].usedNumber) = (decoder, decoder.number)
        if groups[index].unused?.number ?? 0 <= decoder.number { groups[index].unused = nil }
        return decoder
    }

    /// Keeps a new dictionary alive until it has been used.
    mutating func keep(_ dictionary: ValueDictionary, for index: Int) {
        if groups[index].usedNumber < dictionary.number { groups[index].unused = dictionary }
    }

    /// Between sweeps.
    mutating func letGo() {
        for index in groups.indices {
            (groups[index].dictionary, groups[index].decoder, groups[index].isRetried) = (nil, nil, false)
        }
    }

    mutating func letGoOfUnused() { for index in groups.indices { groups[index].unused = nil } }
}
