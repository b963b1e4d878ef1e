import CacheTables
import Hooks
import Wire

/// The three namespaces of subscriptions.
package enum SubscriptionKind: Int, CaseIterable, Sendable {
    case channel
    case pattern
    case shardChannel

    /// The first word of a confirmation.
    package func word(subscribing: Bool) -> String {
        switch self {
        case .channel: subscribing ? "subscribe" : "unsubscribe"
        case .pattern: subscribing ? "psubscribe" : "punsubscribe"
        case .shardChannel: subscribing ? "ssubscribe" : "sunsubscribe"
        }
    }
}

/// The subscriptions of one core's clients. Adding and removing one takes constant time.
package struct Subscriptions {
    /// The index of a connection on its core.
    package typealias Client = ConnectionIndex

    private struct Subscriber {
        /// Its names, each with its place in that name's list of clients.
        var places = ByKind(FlatMap<SubscriptionName, Int>())
        var bytes = 0
    }

    private var lists = ByKind(FlatMap<SubscriptionName, [Client]>())
    /// By client, as far as the last that has had a subscription.
    private var subscribers: [Subscriber] = []
    /// How many of them have one.
    private var subscriberCount = 0
    /// The patterns by their literal prefix: a message is matched only against those that its channel begins with.
    private var patternsByPrefix: [NameHash: FlatMap<SubscriptionName, Void>] = [:]
    private var prefixLengths = PrefixLengths()

    /// What a subscription takes besides its name, about.
    private static var overheadBytes: Int { 128 }

    package init() {}

    package var isEmpty: Bool { subscriberCount == 0 }
    package var allClients: [Client] {
        subscribers.indices.filter { subscribers[$0].bytes > 0 }.map(Client.init)
    }

    /// Returns whether the client is the name's first.
    @discardableResult
    package mutating func add(_ client: Client, to bytes: [UInt8], _ kind: SubscriptionKind) -> Bool {
        let name = SubscriptionName(bytes)
        while subscribers.count <= client.offset { subscribers.append(Subscriber()) }
        guard subscribers[client.offset].places[kind][name] == nil else { return false }
        let place = Self.append(client, to: &lists[kind][name])
        if subscribers[client.offset].bytes == 0 { subscriberCount += 1 }
        subscribers[client.offset].places[kind][name] = place
        subscribers[client.offset].bytes += bytes.count + Self.overheadBytes
        if kind == .pattern, place == 0 {
            let prefix = NameHash.prefix(of: bytes)
            patternsByPrefix[NameHash(prefix), default: FlatMap()][name] = ()
            prefixLengths.count(1, length: prefix.count)
        }
        return place == 0
    }

    /// Returns whether the client was the name's last.
    @discardableResult
    package mutating func remove(_ client: Client, from bytes: [UInt8], _ kind: SubscriptionKind) -> Bool {
        let name = SubscriptionName(bytes)
        guard client.offset < subscribers.count,
            let place = subscribers[client.offset].places[kind][name].take(),
            let last = lists[kind][name]?.popLast()
        else { return false }
        if last != client {
            lists[kind][name]?[place] = last
            subscribers[last.offset].places[kind][name] = place
        }
        subscribers[client.offset].bytes -= bytes.count + Self.overheadBytes
        if subscribers[client.offset].bytes == 0 { forget(client) }
        guard last == client, place == 0 else { return false }
        lists[kind][name] = nil
        if kind == .pattern { removeFromIndex(name) }
        return true
    }

    /// Returns the client's place in the list.
    private static func append(_ client: Client, to list: inout [Client]?) -> Int {
        if list?.append(client) == nil { list = [client] }
        return (list?.count ?? 1) - 1
    }

    /// Frees the tables of a client that has no subscription left.
    private mutating func forget(_ client: Client) {
        subscribers[client.offset] = Subscriber()
        subscriberCount -= 1
        if subscriberCount == 0, subscribers.count > 1024 { subscribers = [] }
    }

    private mutating func removeFromIndex(_ pattern: SubscriptionName) {
        let prefix = NameHash.prefix(of: pattern.bytes)
        let hash = NameHash(prefix)
        prefixLengths.count(-1, length: prefix.count)
        guard var patterns = patternsByPrefix.removeValue(forKey: hash) else { return }
        patterns[pattern] = nil
        if patterns.capacity > 64, patterns.count < patterns.capacity / 8 { patterns.shrink() }
        if patterns.isEmpty { patternsByPrefix.shrinkIfSparse() } else { patternsByPrefix[hash] = patterns }
    }

    package func clients(of name: [UInt8], _ kind: SubscriptionKind) -> [Client] {
        lists[kind].isEmpty ? [] : lists[kind][SubscriptionName(name)] ?? []
    }

    /// The clients that receive a message: those of its channel, and those of each pattern that matches.
    package func audience(of message: Publication)
        -> (direct: [Client], byPattern: [(pattern: [UInt8], clients: [Client])])
    {
        if message.isSharded { return (clients(of: message.channel, .shardChannel), []) }
        return (clients(of: message.channel, .channel), patterns(matching: message.channel))
    }

    package func receiverCount(of message: Publication) -> Int {
        guard !isEmpty else { return 0 }
        let (direct, byPattern) = audience(of: message)
        return byPattern.reduce(direct.count) { $0 + $1.clients.count }
    }

    /// The patterns that match a channel, with their clients.
    package func patterns(matching channel: [UInt8]) -> [(pattern: [UInt8], clients: [Client])] {
        var found: [(pattern: [UInt8], clients: [Client])] = []
        // A set is visited once, even if two prefixes of the channel have one hash.
        var visited: [NameHash] = []
        NameHash.forEachPrefix(of: channel, lengths: prefixLengths.bits) { hash in
            guard let patterns = patternsByPrefix[hash], !visited.contains(hash) else { return }
            visited.append(hash)
            patterns.forEachKey { pattern in
                guard Self.matches(pattern.bytes, channel) else { return }
                found.append((pattern.bytes, lists[.pattern][pattern] ?? []))
            }
        }
        return found
    }

    /// The names that have a subscriber.
    package func names(_ kind: SubscriptionKind, matching pattern: [UInt8]? = nil) -> [[UInt8]] {
        lists[kind].keys.map(\.bytes).filter { name in pattern.map { Self.matches($0, name) } ?? true }
    }

    /// Whether a name has a subscriber here.
    package func has(_ name: [UInt8], _ kind: SubscriptionKind) -> Bool { !clients(of: name, kind).isEmpty }

    package func names(_ kind: SubscriptionKind, of client: Client) -> [[UInt8]] {
        client.offset < subscribers.count ? subscribers[client.offset].places[kind].keys.map(\.bytes) : []
    }

    package func count(_ kind: SubscriptionKind, of client: Client) -> Int {
        client.offset < subscribers.count ? subscribers[client.offset].places[kind].count : 0
    }

    /// The number in a confirmation: channels and patterns count together, shard channels apart.
    package func confirmedCount(_ kind: SubscriptionKind, of client: Client) -> Int {
        kind == .shardChannel
            ? count(kind, of: client) : count(.channel, of: client) + count(.pattern, of: client)
    }

    /// Memory of a client's subscriptions; 0 if it has none.
    package func bytes(of client: Client) -> Int {
        client.offset < subscribers.count ? subscribers[client.offset].bytes : 0
    }

    /// `bytes(of:)` with the hash tables that hold them.
    package func memoryBytes(of client: Client) -> Int {
        guard client.offset < subscribers.count else { return 0 }
        let subscriber = subscribers[client.offset]
        let indexBytes = subscriber.places[.pattern].count * Self.overheadBytes
        return SubscriptionKind.allCases.reduce(subscriber.bytes + indexBytes) {
            $0 + subscriber.places[$1].capacity * 96
        }
    }

    private static func matches(_ pattern: [UInt8], _ name: [UInt8]) -> Bool {
        Glob.matches(pattern: pattern.span.raw, text: name.span.raw)
    }
}
