import Wire

/// The prefixes of the clients in broadcast mode, and what has changed under each in this turn.
struct Broadcasts {
    private final class Prefix {
        let bytes: [UInt8]
        var log = PrefixLog()

        init(_ bytes: [UInt8]) { self.bytes = bytes }
    }

    /// So many prefixes are compared one by one.
    private static var fewMax: Int { 8 }
    /// Beyond this, the logs are given to their listeners, for whom `Invalidation.bytesMax` is the limit.
    private static var loggedBytesMax: Int { 256 << 10 }

    private var entries: [[UInt8]: Prefix] = [:]
    /// All of them if they are few, or else none.
    private var few: [Prefix] = []
    /// How many prefixes have each length.
    private var lengths: [Int: Int] = [:]
    private var entriesByClient = FlatMap<ClientAddress, [Prefix]>()
    private var changed: [Prefix] = []
    private var loggedBytes = 0
    /// The last listener that was given its keys, as long as all changes since then are its own.
    private var soleAuthor: ClientAddress?
    private var hasAuthorWritten = false

    var prefixCount: Int { entries.count }
    var listenerCount: Int { entriesByClient.count }
    var hasChanges: Bool { !changed.isEmpty }

    mutating func setPrefixes(_ prefixes: [[UInt8]], of client: ClientAddress, untold: inout Untold) {
        soleAuthor = nil
        for entry in entriesByClient[client].take() ?? [] {
            entry.log.give(to: client, untold: &untold)
            entry.log.removeListener(client)
            guard !entry.log.hasListeners, entries.removeValue(forKey: entry.bytes) != nil else { continue }
            let left = lengths[entry.bytes.count, default: 1] - 1
            lengths[entry.bytes.count] = left > 0 ? left : nil
        }
        let own = prefixes.map { prefix in
            let entry = entries[prefix] ?? Prefix(prefix)
            if entries.updateValue(entry, forKey: prefix) == nil { lengths[prefix.count, default: 0] += 1 }
            entry.log.addListener(client)
            return entry
        }
        if !own.isEmpty { entriesByClient[client] = own }
        few = entries.count <= Self.fewMax ? Array(entries.values) : []
    }

    mutating func noteChange(of key: RawSpan, by author: ClientAddress?, isSpared: Bool, untold: inout Untold)
    {
        if author != soleAuthor { soleAuthor = nil }
        hasAuthorWritten = true
        let spared = isSpared ? author : nil
        for entry in few where entry.bytes.count <= key.byteCount {
            let prefix = entry.bytes
            guard key.extracting(0..<prefix.count).isEqual(to: prefix.span.raw) else { continue }
            append(key, to: entry, sparing: spared, untold: &untold)
        }
        guard few.isEmpty else { return }
        for length in lengths.keys where length <= key.byteCount {
            guard let entry = entries[key.extracting(0..<length).copied()] else { continue }
            append(key, to: entry, sparing: spared, untold: &untold)
        }
    }

    /// True if a listener is known to have been given everything, or everything but its own writes.
    func isUpToDate(_ client: ClientAddress, exceptOwn: Bool) -> Bool {
        soleAuthor == client && (exceptOwn || !hasAuthorWritten)
    }

    /// The caller takes the client's keys out of `untold`.
    mutating func give(to client: ClientAddress, untold: inout Untold) {
        guard let own = entriesByClient[client] else { return }
        for entry in own.count < changed.count ? own : changed { entry.log.give(to: client, untold: &untold) }
        (soleAuthor, hasAuthorWritten) = (client, false)
    }

    mutating func take(into notices: inout [Notice], untold: inout Untold) {
        emptyLogs { $0.log.take(into: &notices, untold: &untold) }
    }

    /// Takes over the changes of another shard, except under a prefix whose listeners differ there.
    mutating func adopt(from other: inout Broadcasts, untold: inout Untold) {
        soleAuthor = nil
        other.changed.removeAll { theirs in
            guard let entry = few.first(where: { $0.bytes == theirs.bytes }) ?? entries[theirs.bytes],
                theirs.log.canDrain(into: entry.log)
            else { return false }
            theirs.log.drain { append($0, to: entry, sparing: $1, untold: &untold) }
            return true
        }
        if other.changed.isEmpty { other.loggedBytes = 0 }
    }

    private mutating func emptyLogs(_ empty: (Prefix) -> Void) {
        for entry in changed { empty(entry) }
        changed.removeAll(keepingCapacity: true)
        loggedBytes = 0
    }

    private mutating func append(
        _ key: RawSpan, to entry: Prefix, sparing spared: ClientAddress?, untold: inout Untold
    ) {
        if entry.log.isEmpty { changed.append(entry) }
        loggedBytes += entry.log.append(key, sparing: spared, untold: &untold)
        if loggedBytes > Self.loggedBytesMax { emptyLogs { $0.log.giveToEach(untold: &untold) } }
    }
}
