import Wire

/// The prefixes of the clients in broadcast mode, and what has changed under each in this turn.
struct Broadcasts {
    /// So many prefixes are compared one by one.
    private static var fewMax: Int { 8 }
    /// Beyond this, the logs are given to their listeners, for whom `Invalidation.bytesMax` is the limit.
    private static var loggedBytesMax: Int { 256 << 10 }

    private var logs: [[UInt8]: PrefixLog] = [:]
    /// All of them if they are few, or else none.
    private var few: [PrefixLog] = []
    /// How many prefixes have each length.
    private var lengths: [Int: Int] = [:]
    private var logsByClient = FlatMap<ClientAddress, [PrefixLog]>()
    private var changed: [PrefixLog] = []
    private var loggedBytes = 0
    /// The last listener that was given its keys, as long as all changes since then are its own.
    private(set) var soleAuthor: ClientAddress?

    var prefixCount: Int { logs.count }
    var listenerCount: Int { logsByClient.count }
    var hasChanges: Bool { !changed.isEmpty }

    mutating func setPrefixes(_ prefixes: [[UInt8]], of client: ClientAddress, untold: inout Untold) {
        soleAuthor = nil
        for log in logsByClient[client].take() ?? [] {
            log.give(to: client, untold: &untold)
            log.removeListener(client)
            guard !log.hasListeners, logs.removeValue(forKey: log.prefix) != nil else { continue }
            let left = lengths[log.prefix.count, default: 1] - 1
            lengths[log.prefix.count] = left > 0 ? left : nil
        }
        let own = prefixes.map { prefix in
            let log = logs[prefix] ?? PrefixLog(prefix: prefix)
            if logs.updateValue(log, forKey: prefix) == nil { lengths[prefix.count, default: 0] += 1 }
            log.addListener(client)
            return log
        }
        if !own.isEmpty { logsByClient[client] = own }
        few = logs.count <= Self.fewMax ? Array(logs.values) : []
    }

    mutating func noteChange(of key: RawSpan, by author: ClientAddress?, isSpared: Bool, untold: inout Untold)
    {
        if author != soleAuthor { soleAuthor = nil }
        let spared = isSpared ? author : nil
        for log in few where log.prefix.count <= key.byteCount {
            let prefix = log.prefix
            guard key.extracting(0..<prefix.count).isEqual(to: prefix.span.raw) else { continue }
            append(key, to: log, sparing: spared, untold: &untold)
        }
        guard few.isEmpty else { return }
        for length in lengths.keys where length <= key.byteCount {
            guard let log = logs[key.extracting(0..<length).copied()] else { continue }
            append(key, to: log, sparing: spared, untold: &untold)
        }
    }

    /// The caller takes the client's keys out of `untold`.
    mutating func give(to client: ClientAddress, untold: inout Untold) {
        guard let own = logsByClient[client] else { return }
        for log in own.count < changed.count ? own : changed { log.give(to: client, untold: &untold) }
        soleAuthor = client
    }

    mutating func giveToAll(untold: inout Untold) {
        for log in changed { log.giveToAll(untold: &untold) }
        changed.removeAll(keepingCapacity: true)
        loggedBytes = 0
    }

    private mutating func append(
        _ key: RawSpan, to log: PrefixLog, sparing spared: ClientAddress?, untold: inout Untold
    ) {
        if log.isEmpty { changed.append(log) }
        loggedBytes += log.append(key, sparing: spared, untold: &untold)
        if loggedBytes > Self.loggedBytesMax { giveToAll(untold: &untold) }
    }
}
