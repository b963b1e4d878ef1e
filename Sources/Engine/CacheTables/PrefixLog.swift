import Wire

/// The keys with one prefix that have changed in this turn. A key is entered once, however many clients listen.
final class PrefixLog {
    let prefix: [UInt8]
    /// How many of the keys each listener has been given.
    private var positions = FlatMap<ClientAddress, Int>()
    /// The highest of those.
    private var givenEnd = 0
    private var keys = KeyList()
    private var index = KeyIndex()
    /// For each key, whether it appears again further on. Ends with the last that does.
    private var isRepeated: [Bool] = []

    init(prefix: [UInt8]) { self.prefix = prefix }

    var hasListeners: Bool { !positions.isEmpty }
    var isEmpty: Bool { keys.count == 0 }

    func addListener(_ client: ClientAddress) { (positions[client], givenEnd) = (keys.count, keys.count) }

    func removeListener(_ client: ClientAddress) { positions[client] = nil }

    /// All listeners but `spared` are to be told. Returns by how many bytes the log has grown.
    func append(_ key: RawSpan, sparing spared: ClientAddress?, untold: inout Untold) -> Int {
        let (hash, bytes) = (key.quickHash, keys.byteCount)
        let earlier = index.position(of: key, hash: hash, in: keys)
        if let earlier, earlier >= givenEnd { return 0 }
        if let spared { give(to: spared, untold: &untold) }
        if let earlier {
            while isRepeated.count <= earlier { isRepeated.append(false) }
            isRepeated[earlier] = true
        }
        keys.append(key, hash: hash)
        index.enter(keys.count - 1, of: keys)
        if let spared, positions.contains(spared) { addListener(spared) }
        return keys.byteCount - bytes
    }

    /// Does nothing for a client that does not listen.
    func give(to client: ClientAddress, untold: inout Untold) {
        guard let position = positions[client], position < keys.count else { return }
        untold.add(distinct: copy(from: position), for: client)
        addListener(client)
    }

    /// Empties the log. The listeners of one core share a copy, and cores share no reference count.
    func giveToAll(untold: inout Untold) {
        var copies = FlatMap<Int, KeyList>()
        for client in positions.keys {
            if givenEnd > 0, positions[client] != 0 {
                give(to: client, untold: &untold)
                positions[client] = 0
            } else if let whole = copies[client.core] {
                untold.add(distinct: whole, for: client)
            } else {
                let whole = copy(from: 0)
                copies[client.core] = whole
                untold.add(distinct: whole, for: client)
            }
        }
        (keys, index, isRepeated, givenEnd) = (KeyList(), KeyIndex(), [], 0)
    }

    private func copy(from first: Int) -> KeyList {
        var (copy, start) = (KeyList(), first)
        for position in first..<max(first, isRepeated.count) where isRepeated[position] {
            if start < position { copy.append(start..<position, of: keys) }
            start = position + 1
        }
        copy.append(start..<keys.count, of: keys)
        return copy
    }
}
