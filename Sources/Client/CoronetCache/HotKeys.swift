import CoronetClient
import Logging
import Synchronization

/// Which keys of a cache are split in this process, and the names of their copies.
final class HotKeys: Sendable {
    private struct Split {
        let slot: UInt16
        let copies: [String]
        var end: ContinuousClock.Instant
    }

    private static let channel = "__coronet__:hotkeys"
    /// A split key cools down, so the server stops announcing it. Announcements of its copies extend this time.
    private static let splitDuration = Duration.seconds(30)
    /// Announcements are ignored while this many keys are split.
    private static let announcedMax = 1024

    private let client: CacheClient
    private let prefix: String
    private let count: Int
    private let splits = Mutex<[ExactKey: Split]>([:])
    private let listener = Mutex<Task<Void, Never>?>(nil)

    init(_ client: CacheClient, prefix: String, _ policy: HotKeyPolicy) {
        self.client = client
        self.prefix = prefix
        count = policy.copies
        guard policy.isAutomatic else { return }
        let task = Task.detached { [weak self] in
            await Self.listen(client) { [weak self] announcement in self?.hear(announcement) }
        }
        listener.withLock { $0 = task }
    }

    deinit { listener.withLock { $0?.cancel() } }

    func copies(of key: String) -> [String] {
        let slot = HashSlot.of(key)
        return (0..<count).map { companion(of: key, "#\($0)", slot: self.slot(ofCopy: $0, from: slot)) }
    }

    func mark(_ key: String, for duration: Duration) {
        let split = Split(slot: HashSlot.of(key), copies: copies(of: key), end: .now + duration)
        splits.withLock { splits in
            splits = splits.filter { $0.value.end > .now }
            if splits[ExactKey(key)].map({ $0.end < split.end }) ?? true { splits[ExactKey(key)] = split }
        }
    }

    /// A random copy if the key is split, and one that the key's owner does not hold if there is any.
    func copyToRead(of key: String) -> String? {
        guard let split = splits.withLock({ $0[ExactKey(key)] }), .now < split.end else { return nil }
        let owner = client.owner(ofSlot: split.slot)
        var copy = 0
        for _ in 0..<8 {
            copy = .random(in: 0..<count)
            if client.owner(ofSlot: slot(ofCopy: copy, from: split.slot)) != owner { break }
        }
        return split.copies[copy]
    }

    /// Evenly around the slots, to reach every node; and one stripe further each, to reach every core.
    private func slot(ofCopy copy: Int, from slot: UInt16) -> UInt16 {
        let step = HashSlot.count / (count + 1) / 256 * 256 + 16
        return UInt16((Int(slot) + (copy + 1) * step) % HashSlot.count)
    }

    /// Takes `database requests/s writes/s key`.
    private func hear(_ announcement: String) {
        let fields = announcement.utf8.split(separator: 32, maxSplits: 3).map {
            String(decoding: $0, as: UTF8.self)
        }
        guard fields.count == 4, Int(fields[0]) == client.configuration.database,
            let requests = Int(fields[1]), let writes = Int(fields[2])
        else { return }
        let live = splits.withLock { $0 }.filter { $0.value.end > .now }
        if let original = live.first(where: { $0.value.copies.contains(fields[3]) }) {
            return mark(original.key.text, for: Self.splitDuration)
        }
        // Copies of a key that is often written would mostly miss.
        guard fields[3].utf8.starts(with: prefix.utf8), writes <= requests / 10,
            live.count < Self.announcedMax
        else { return }
        mark(fields[3], for: Self.splitDuration)
    }

    /// Keeps one subscription to each primary, since a node announces only its own keys.
    private static func listen(_ client: CacheClient, hear: @escaping @Sendable (String) -> Void) async {
        var listeners: [Endpoint: Task<Void, Never>] = [:]
        while !Task.isCancelled {
            let primaries = client.primaries
            for endpoint in listeners.keys where !primaries.contains(endpoint) {
                listeners.removeValue(forKey: endpoint)?.cancel()
            }
            for endpoint in primaries where listeners[endpoint] == nil {
                listeners[endpoint] = Task { await listen(client, to: endpoint, hear: hear) }
            }
            await pause(primaries.isEmpty ? .milliseconds(200) : .seconds(1))
        }
        for listener in listeners.values { listener.cancel() }
    }

    private static func listen(_ client: CacheClient, to endpoint: Endpoint, hear: (String) -> Void) async {
        var failures = 0
        while !Task.isCancelled {
            do {
                for try await message in try await client.subscribe(to: channel, at: endpoint) {
                    hear(message.text)
                }
            } catch {
                client.logger.log(
                    level: failures == 0 ? .info : .debug, "Cannot subscribe to hot keys",
                    metadata: ["server": "\(endpoint)", "error": "\(error)"])
            }
            failures += 1
            await pause(backoff(afterFailures: failures, from: .milliseconds(200), limit: .seconds(5)))
        }
    }
}
