import Backup
import Reactor
import Synchronization
import Wire

/// The keys that several servers of a pool hold. After the pool has changed, all but one of those values are leftovers that no client
/// reaches, and only the clients' hash function says which. Shared by the copiers; it takes about 16 bytes for each key.
final class MemcachedListings: Sendable {
    private struct State {
        var (seen, repeated, conflicting) = (Set<Int>(), Set<Int>(), Set<Int>())
        var serverCount = 0
    }

    private let state = Mutex(State())

    /// How many servers have been listed.
    var serverCount: Int { state.withLock(\.serverCount) }
    var conflictCount: Int { state.withLock(\.conflicting.count) }

    func add(_ listing: Spool) throws {
        var own = Set<Int>()
        try MemcachedLink.readKeys(of: listing) { keys in
            own.formUnion(keys.lazy.map(\.hashValue))
            return true
        }
        state.withLock { [own] state in
            for hash in own where !state.seen.insert(hash).inserted { state.repeated.insert(hash) }
            state.serverCount += 1
        }
    }

    func repeated(among keys: [[UInt8]]) -> [[UInt8]] {
        state.withLock { state in
            state.repeated.isEmpty ? [] : keys.filter { state.repeated.contains($0.hashValue) }
        }
    }

    func noteConflict(of key: [UInt8]) { state.withLock { _ = $0.conflicting.insert(key.hashValue) } }

    /// The items of keys on some servers.
    static func items(of keys: [[UInt8]], on links: [MemcachedLink]) throws -> [[UInt8]: [MemcachedLink.Item]]
    {
        var items: [[UInt8]: [MemcachedLink.Item]] = [:]
        for link in links where !keys.isEmpty {
            try link.fetch(keys) { key, item in if let item { items[key, default: []].append(item) } }
        }
        return items
    }
}

extension MemcachedLink.Item {
    func agrees(with other: Self) -> Bool { value == other.value && flags == other.flags }
}

/// Copies one memcached server. It stores by `add`, so it overwrites nothing and can repeat whatever it likes.
final class MemcachedCopier: Copier {
    /// memcached takes a longer time for a Unix time.
    private static let relativeSecondsMax = 30 * 86400

    private let server: Endpoint
    private var values: MemcachedLink?
    /// To the other servers of the pool.
    private var others: [MemcachedLink]?
    private var isListed = false
    private var goneCount = 0
    private var defaultTTLCount = 0
    /// The server's process ID, and the Unix time at which it started.
    private var process: (id: Int, start: Int)?

    init(server: Endpoint, _ context: ImportContext, _ panel: CopierPanel) {
        self.server = server
        super.init(context, panel)
    }

    private func connect() throws -> MemcachedLink {
        let link = try MemcachedLink(to: server, timeoutSeconds: options.timeoutSeconds) { [unowned self] in
            try idle()
        }
        let fields = try link.statistics()
        let found = (
            id: fields["pid", default: 0], start: fields["time", default: 0] - fields["uptime", default: 0]
        )
        if let process, process.id != found.id || abs(process.start - found.start) > 5 {
            throw ImportError(
                "\(server.address) has restarted, and has lost the keys that were not copied yet")
        }
        process = found
        return link
    }

    override func copy() throws {
        let (storedBefore, keptBefore) = (writer.storedCount, writer.keptCount)
        let listing = try connect().spoolListing()
        if options.source.count > 1 {
            if !isListed { try context.listings.add(listing) }
            isListed = true
            while context.listings.serverCount < options.source.count {
                try pause(until: SystemClock.monotonic.advanced(byMillis: 20))
            }
        }
        update { $0.unreadableCount = 0 }
        try MemcachedLink.readKeys(of: listing) { keys in
            noteContact()
            writer.doubts.formUnion(keys.filter(MemcachedLink.canName))
            update { $0.unreadableCount += keys.count { !MemcachedLink.canName($0) } }
            try settle(wholly: true)
            // After a break, the listing begins again and finds what this copier has stored.
            let kept = max(0, writer.keptCount - keptBefore - storedBefore)
            update { ($0.keyCount, $0.keptCount, $0.expiredCount) = (writer.storedCount, kept, goneCount) }
            return true
        }
        update { ($0.hasCopy, $0.defaultTTLCount) = (true, min(defaultTTLCount, $0.keyCount + $0.keptCount)) }
    }

    private func itemsElsewhere(of keys: [[UInt8]]) throws -> [[UInt8]: [MemcachedLink.Item]] {
        guard !keys.isEmpty else { return [:] }
        let links =
            try others.take()
            ?? options.source.filter { $0.address != server.address }.map {
                try MemcachedLink(to: $0, timeoutSeconds: options.timeoutSeconds) { [unowned self] in
                    try idle()
                }
            }
        let items = try MemcachedListings.items(of: keys, on: links)
        others = links
        return items
    }

    override func reread(_ keys: [[UInt8]]) throws {
        let link = try values.take() ?? connect()
        let repeated = context.listings.repeated(among: keys)
        let (isRepeated, elsewhere) = (Set(repeated), try itemsElsewhere(of: repeated))
        var byteCount = 0
        try link.fetch(keys) { key, item in
            guard let item else { return goneCount += 1 }
            // If the other value is gone by now, a client may have deleted the one that it reaches.
            guard !isRepeated.contains(key) || elsewhere[key]?.allSatisfy(item.agrees) == true else {
                return context.listings.noteConflict(of: key)
            }
            let ttl =
                item.ttlSeconds < 0
                ? options.ttlSecondsMax ?? .random(in: ImportOptions.defaultTTLSeconds)
                : min(max(1, item.ttlSeconds), options.ttlSecondsMax ?? .max)
            if item.ttlSeconds < 0, options.ttlSecondsMax == nil { defaultTTLCount += 1 }
            let time = ttl > Self.relativeSecondsMax ? Int(KeyExport.nowMillis / 1000) + ttl : ttl
            byteCount += key.count + item.value.count
            let value = item.value
            try writer.add(key: key, expecting: .storedOrKept) {
                $0.array(5)
                $0.bulk("MCSTORE")
                $0.bulk(key.span.raw)
                $0.bulk("add")
                $0.bulk("\(item.flags) \(time) \(value.count)")
                $0.bulk(value.span.raw)
            }
        }
        values = link
        try pace(byteCount: byteCount)
    }
}
