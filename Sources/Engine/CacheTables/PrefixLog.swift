import Wire

/// The keys with one prefix that have changed in this turn. A key is entered once, however many clients listen.
struct PrefixLog: ~Copyable {
    private var listeners = FlatMap<ClientAddress, Bool>()
    /// The same, by core.
    private var groups: [[ClientAddress]] = []
    /// The sum of their hashes: equal for logs with the same listeners.
    private var signature = 0
    /// How many of the keys a listener has been given, if any.
    private var positions = FlatMap<ClientAddress, Int>()
    /// The highest of those.
    private var givenEnd = 0
    private var keys = BulkKeys()
    private var index = KeyIndex()
    /// For each key, whether it appears again further on. Ends with the last that does.
    private var isRepeated: [Bool] = []

    var hasListeners: Bool { !listeners.isEmpty }
    var isEmpty: Bool { keys.count == 0 }

    mutating func addListener(_ client: ClientAddress) {
        guard exchange(&listeners[client], with: true) == nil else { return }
        if let group = groups.firstIndex(where: { $0[0].core == client.core }) {
            groups[group].append(client)
        } else {
            groups.append([client])
        }
        signature &+= client.hashValue
        if !isEmpty { advance(client) }
    }

    mutating func removeListener(_ client: ClientAddress) {
        guard listeners[client].take() != nil,
            let group = groups.firstIndex(where: { $0[0].core == client.core })
        else { return }
        groups[group].removeAll { $0 == client }
        if groups[group].isEmpty { groups.remove(at: group) }
        signature &-= client.hashValue
        positions[client] = nil
    }

    /// All listeners but `spared` are to be told. Returns by how many bytes the log has grown.
    mutating func append(_ key: RawSpan, sparing spared: ClientAddress?, untold: inout Untold) -> Int {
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
        if let spared, listeners.contains(spared) { advance(spared) }
        return keys.byteCount - bytes
    }

    /// Does nothing for a client that does not listen.
    mutating func give(to client: ClientAddress, untold: inout Untold) {
        let position = positions[client] ?? 0
        guard position < keys.count, listeners.contains(client) else { return }
        untold.add(distinct: copy(from: position), for: client)
        advance(client)
    }

    /// Empties the log.
    mutating func giveToEach(untold: inout Untold) {
        for client in groups.joined() { give(to: client, untold: &untold) }
        removeAll()
    }

    /// Empties the log. The listeners of one core that have been given nothing share one notice. Cores share no keys.
    mutating func take(into notices: inout [Notice], untold: inout Untold) {
        let advanced = positions
        advanced.forEachKey {
            if advanced[$0] != keys.count { untold.add(distinct: copy(from: advanced[$0] ?? 0), for: $0) }
        }
        for group in groups {
            let clients = advanced.isEmpty ? group : group.filter { !advanced.contains($0) }
            if !clients.isEmpty { notices.append(Notice(Invalidation(batch: copy(from: 0)), for: clients)) }
        }
        removeAll()
    }

    /// Whether `drain` can describe this log to the other.
    func canDrain(into other: borrowing PrefixLog) -> Bool {
        signature == other.signature && positions.count <= 1
    }

    /// Empties the log. Hands on each key, with the listener that is not to be told of it.
    mutating func drain(_ body: (RawSpan, ClientAddress?) -> Void) {
        let client = positions.isEmpty ? nil : positions.keys.first
        let given = client.flatMap { positions[$0] } ?? 0
        for position in 0..<keys.count {
            keys.withKey(at: position) { body($0, position < given ? client : nil) }
        }
        removeAll()
    }

    private mutating func advance(_ client: ClientAddress) {
        (positions[client], givenEnd) = (keys.count, keys.count)
    }

    private mutating func removeAll() {
        keys.removeAll()
        index.removeAll()
        if givenEnd > 0 { (positions, isRepeated, givenEnd) = (FlatMap(), [], 0) }
    }

    private func copy(from first: Int) -> BulkKeys {
        var (copy, start) = (BulkKeys(), first)
        for position in first..<max(first, isRepeated.count) where isRepeated[position] {
            if start < position { copy.append(start..<position, of: keys) }
            start = position + 1
        }
        copy.append(start..<keys.count, of: keys)
        return copy
    }
}
