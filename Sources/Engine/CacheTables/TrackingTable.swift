import Wire

/// Which clients must hear of changes to the keys of one shard. As in Redis, a key name stands for that key in every database.
package struct TrackingTable {
    /// An object, so that the empty slots of a part are small. A table is moved with its shard, and never copied.
    private final class Entry {
        let key: [UInt8]
        var readers = ClientSet()
        /// The hashes of the key's tags.
        var tags: [UInt64] = []

        init(key: RawSpan) { self.key = key.copied() }

        func names(_ other: RawSpan) -> Bool {
            let key = key
            return key.span.raw.isEqual(to: other)
        }

        var byteCount: Int { key.count + 160 + readers.count * 32 + tags.count * 96 }
    }

    /// Entries are spread over many dictionaries, so that growing or freeing one is a short pause.
    private static var partCount: Int { 256 }

    private var untold = Untold()
    private var broadcasts = Broadcasts()
    /// Clients that have yet to be told to drop everything.
    private var resets: Set<ClientAddress> = []
    /// The tracked keys of each tag, by hash; in parts like the entries.
    private var keysByTag: [[UInt64: Set<UInt64>]] = []
    private var tagsToFree: [[UInt64: Set<UInt64>]] = []
    private var clients = FlatMap<ClientAddress, TrackingOptions>()
    private var parts: [FlatMap<UInt64, Entry>] = []
    private var partsToFree: [FlatMap<UInt64, Entry>] = []
    private var evictionRound: UInt64 = 0

    package private(set) var keyCount = 0
    /// Pairs of key and client.
    package private(set) var itemCount = 0
    package private(set) var byteCount = 0

    package init() {}

    package var hasClients: Bool { !clients.isEmpty }
    /// Clients in broadcast mode.
    package var listenerCount: Int { broadcasts.listenerCount }
    package var prefixCount: Int { broadcasts.prefixCount }

    /// Turns tracking on for a client, changes its options, or with nil turns it off.
    package mutating func setOptions(_ options: TrackingOptions?, of client: ClientAddress) {
        broadcasts.setPrefixes(options?.prefixes ?? [], of: client, untold: &untold)
        clients[client] = options
        if clients.isEmpty { forgetKeys() }
    }

    /// The client is told of the next change to the key.
    package mutating func remember(_ key: RawSpan, hash: UInt64, for client: ClientAddress) {
        if keyCount > 0, let entry = parts[Self.part(of: hash)][hash], entry.readers.contains(client),
            entry.names(key)
        {
            return
        }
        guard clients.contains(client) else { return }
        if parts.isEmpty { parts = Array(repeating: FlatMap(), count: Self.partCount) }
        var entry = take(hash) ?? Entry(key: key)
        if !entry.names(key) {
            invalidate(entry)
            entry = Entry(key: key)
        }
        // Clients that have left stay in an entry, which must not grow with them for ever.
        if entry.readers.count >= 2 * clients.count {
            entry.readers = entry.readers.filter { clients.contains($0) }
        }
        entry.readers.insert(client)
        put(entry, hash)
    }

    /// A key has changed. An author with NOLOOP is not told, and stays a reader of the key.
    package mutating func noteChange(of key: RawSpan, hash: UInt64, by author: ClientAddress?) {
        guard tracks(hash) || prefixCount > 0 else { return }
        let spared = author.flatMap { clients[$0]?.skipsOwnWrites == true ? $0 : nil }
        if let entry = take(hash) {
            if let spared, entry.names(key), entry.readers.contains(spared) {
                entry.readers = entry.readers.filter { $0 != spared }
                remember(key, hash: hash, for: spared)
            }
            invalidate(entry)
        }
        if prefixCount > 0 {
            broadcasts.noteChange(of: key, by: author, isSpared: spared != nil, untold: &untold)
        }
    }

    // MARK: Tags

    /// The invalidation of a tag with more tracked keys makes the clients drop everything, so that its time has a bound.
    package static var keysPerTagMax: Int { 1024 }

    package func tracks(_ hash: UInt64) -> Bool { keyCount > 0 && parts[Self.part(of: hash)].contains(hash) }

    /// The readers of a tracked key are told when one of these tags is invalidated.
    package mutating func setTags(_ tags: [UInt64], ofKey hash: UInt64) {
        guard let entry = take(hash) else { return }
        entry.tags = tags
        put(entry, hash)
    }

    package mutating func noteInvalidation(ofTag tag: UInt64) {
        guard !keysByTag.isEmpty, let keys = keysByTag[Self.part(of: tag)][tag] else { return }
        guard keys.count <= Self.keysPerTagMax else { return resets.formUnion(clients.keys) }
        for hash in keys {
            if let entry = take(hash) { invalidate(entry) }
        }
    }

    /// After a tag with keys has been invalidated: nobody knows which of them a broadcast client holds.
    package mutating func resetBroadcastClients() {
        for client in clients.keys where clients[client]?.mode == .broadcast { resets.insert(client) }
    }

    package mutating func takeResets() -> Set<ClientAddress> { exchange(&resets, with: []) }

    // MARK: Upkeep

    /// Forgets all keys without invalidating them: the caller tells every client to drop its whole cache.
    package mutating func forgetKeys() {
        partsToFree += parts.filter { !$0.isEmpty }
        tagsToFree += keysByTag.filter { !$0.isEmpty }
        (parts, keysByTag, keyCount, itemCount, byteCount) = ([], [], 0, 0, 0)
    }

    /// A slice of upkeep: frees forgotten keys, and invalidates keys beyond either limit. Returns whether more is left.
    package mutating func trim(keysMax: Int, bytesMax: Int) -> Bool {
        _ = (partsToFree.popLast(), tagsToFree.popLast())
        var budget = 1024
        while keyCount > keysMax || byteCount > bytesMax {
            guard budget > 0 else { return true }
            evictionRound &+= 1
            guard let hash = parts[Self.part(of: evictionRound)].anyKey(seed: evictionRound),
                let entry = take(hash)
            else { continue }
            invalidate(entry)
            budget -= 1
        }
        return !partsToFree.isEmpty || !tagsToFree.isEmpty
    }

    /// Whether `takeInvalidations` or `takeResets` has something.
    package var hasNews: Bool { !untold.isEmpty || broadcasts.hasChanges || !resets.isEmpty }
    package var hasResets: Bool { !resets.isEmpty }

    /// A client may be in several.
    package mutating func takeInvalidations() -> [Notice] {
        var notices: [Notice] = []
        broadcasts.take(into: &notices, untold: &untold)
        untold.take(into: &notices)
        return notices
    }

    /// For a borrowed shard, whose broadcasts then gather with this one's. Some may stay behind.
    package mutating func adoptBroadcasts(of other: inout TrackingTable) {
        if other.broadcasts.hasChanges { broadcasts.adopt(from: &other.broadcasts, untold: &untold) }
    }

    /// Those of one client; nil if it has none.
    /// - Parameter gathersOwn: a client in broadcast mode gets nothing yet if all are for its own writes.
    package mutating func takeInvalidations(of client: ClientAddress, gathersOwn: Bool) -> Invalidation? {
        if broadcasts.isUpToDate(client, exceptOwn: gathersOwn) { return nil }
        if prefixCount > 0 { broadcasts.give(to: client, untold: &untold) }
        return untold.isEmpty ? nil : untold.take(of: client)
    }

    private mutating func invalidate(_ entry: Entry) {
        let key = entry.key
        entry.readers.forEachClient { client in
            if let mode = clients[client]?.mode, mode != .broadcast { untold.add(key.span.raw, for: client) }
        }
    }

    private mutating func take(_ hash: UInt64) -> Entry? {
        guard keyCount > 0, let entry = parts[Self.part(of: hash)][hash].take() else {
            return nil
        }
        count(entry, -1)
        for tag in entry.tags {
            let part = Self.part(of: tag)
            keysByTag[part][tag]?.remove(hash)
            if keysByTag[part][tag]?.isEmpty == true { keysByTag[part][tag] = nil }
        }
        return entry
    }

    private mutating func put(_ entry: Entry, _ hash: UInt64) {
        count(entry, 1)
        for tag in entry.tags {
            if keysByTag.isEmpty { keysByTag = Array(repeating: [:], count: Self.partCount) }
            keysByTag[Self.part(of: tag)][tag, default: []].insert(hash)
        }
        parts[Self.part(of: hash)][hash] = entry
    }

    private mutating func count(_ entry: Entry, _ sign: Int) {
        keyCount += sign
        itemCount += sign * entry.readers.count
        byteCount += sign * entry.byteCount
    }

    private static func part(of hash: UInt64) -> Int { Int(hash % UInt64(partCount)) }
}
