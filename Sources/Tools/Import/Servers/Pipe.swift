import ClusterAdmin
import TLS
import Wire

/// One side of an import: an address, and how to log in to the servers behind it.
package struct Endpoint: Sendable {
    package let address: NodeAddress
    let user: String?
    let password: String?
    let tls: TLSSource?

    /// What an error advises if the server wants a password; nil for the usual options.
    package var passwordAdvice: String?

    package init(_ address: NodeAddress, user: String?, password: String?, tls: TLSSource?) {
        (self.address, self.user, self.password, self.tls) = (address, user, password, tls)
    }

    func makeClient(timeoutSeconds: Int = 5) -> AdminClient {
        let client = AdminClient(user: user, password: password, tls: tls, timeoutSeconds: timeoutSeconds)
        if let passwordAdvice { client.passwordAdvice = passwordAdvice }
        return client
    }
}

/// A pipelined connection of one thread. Its errors are `LinkError`s that name the server, and it is not used after one.
final class Pipe {
    /// Runs each second while the server is silent, and throws to stop waiting.
    typealias Idle = () throws -> Void

    private static let pollsPerSecond = 20
    private static let bytesInFlightMax = 256 << 10

    private static var replyLimits: ReplyParser.Limits {
        var limits = ReplyParser.Limits.default
        limits.maxBulkLength = 4 << 30
        return limits
    }

    let address: NodeAddress
    var output = ReplyWriter()
    private let connection: NodeConnection
    private let timeoutSeconds: Int
    private var receivedBytes = 0
    private var refusesMemoryUsage = false
    /// On such a server, the size that is assumed for a collection. It stays high enough that a group seldom has several large ones.
    private var guessedValueBytes = bytesInFlightMax / 8

    /// - Parameter speaksRESP: false for memcached, which has no AUTH.
    init(to address: NodeAddress, of side: Endpoint, speaksRESP: Bool = true, timeoutSeconds: Int) throws {
        (self.address, self.timeoutSeconds) = (address, timeoutSeconds)
        let client = speaksRESP ? side.makeClient() : AdminClient(password: nil, tls: side.tls)
        do { connection = try client.connect(to: address) } catch { throw LinkError("\(address): \(error)") }
        connection.allowSilence(seconds: timeoutSeconds, pollsPerSecond: Self.pollsPerSecond)
        // Taking a line moves all that has come behind it, and memcached answers in lines.
        connection.setReceiveSize(bytes: speaksRESP ? 256 << 10 : 8 << 10)
    }

    var input: ByteBuffer {
        _read { yield connection.input }
        _modify { yield &connection.input }
    }

    /// A connection to a server of the target, in the database that is filled.
    convenience init(
        toTarget address: NodeAddress, _ options: ImportOptions, timeoutSeconds: Int? = nil, _ idle: Idle = {}
    ) throws {
        try self.init(
            to: address, of: options.target, timeoutSeconds: timeoutSeconds ?? options.timeoutSeconds)
        if options.filledDatabase != 0 { try run(["SELECT", "\(options.filledDatabase)"], nil, idle) }
    }

    func add(binary words: [[UInt8]]) {
        output.array(words.count)
        for word in words { output.bulk(word.span.raw) }
    }

    func add(_ words: [String], _ key: [UInt8]? = nil) {
        output.array(words.count + (key == nil ? 0 : 1))
        for word in words { output.bulk(word) }
        if let key { output.bulk(key.span.raw) }
    }

    func flush() throws {
        guard !output.buffer.isEmpty else { return }
        let bytes = output.buffer.bytes.copied()
        output.buffer.removeAll(keepingCapacity: bytes.count <= 4 << 20)
        try send(bytes)
    }

    func send(_ bytes: [UInt8]) throws {
        do { try connection.send(bytes) } catch { throw LinkError("\(address): \(error)") }
    }

    /// Appends to `input` what comes within a second, and returns how much that is.
    /// - Parameter meanwhile: runs several times in that second.
    func poll(_ meanwhile: Idle = {}) throws -> Int {
        var count = 0
        for _ in 0..<Self.pollsPerSecond where count == 0 {
            do { count = try connection.poll() } catch { throw LinkError("\(address): \(error)") }
            if count == 0 { try meanwhile() }
        }
        receivedBytes += count
        return count
    }

    /// Waits until more has come, and returns how much.
    @discardableResult
    func fill(_ idle: Idle) throws -> Int {
        for _ in 0..<timeoutSeconds {
            if case let count = try poll(), count > 0 { return count }
            try idle()
        }
        throw LinkError("\(address): no answer within \(timeoutSeconds) s")
    }

    /// The next line that is not empty, without its end.
    func line(_ idle: Idle) throws -> String {
        while true {
            var end = 0
            while end < input.count, input.bytes.byte(at: end) != 10 { end += 1 }
            guard end < input.count else {
                guard end < 1 << 16 else { throw LinkError("\(address): a line is longer than 64 KiB") }
                try fill(idle)
                continue
            }
            let bytes = input.copy(0..<end)
            let text = String(decoding: bytes.last == 13 ? bytes.dropLast() : bytes[...], as: UTF8.self)
            input.removePrefix(end + 1)
            if !text.isEmpty { return text }
            try idle()
        }
    }

    /// Shows so many replies to `body`, which must not use this pipe.
    func read(_ count: Int, _ idle: Idle, _ body: (RawSpan) throws -> Void) throws {
        do {
            try connection.read(count, limits: Self.replyLimits, waitForMore: { try fill(idle) }, body: body)
        } catch let error as NodeConnection.NotRESP {
            throw LinkError("\(address): \(error)")
        }
    }

    /// Sends what has been added, and shows so many replies to `body`.
    func exchange(_ count: Int, _ idle: Idle, _ body: (Reply) throws -> Void) throws {
        try flush()
        let address = address
        try read(count, idle) { bytes in
            guard let reply = try? Reply(bytes, limits: Self.replyLimits) else {
                throw LinkError("\(address): the reply is malformed")
            }
            try body(reply)
        }
    }

    /// Runs one command. An error reply is thrown.
    @discardableResult
    func run(_ words: [String], _ last: [UInt8]? = nil, _ idle: Idle) throws -> Reply {
        var answer = Reply.null
        add(words, last)
        try exchange(1, idle) { answer = $0 }
        if case .error = answer { throw Self.failure(answer.text, of: words[0], on: address) }
        return answer
    }

    /// One step of a SCAN; the next cursor is nil at its end.
    func scan(from cursor: String, _ idle: Idle) throws -> (keys: [[UInt8]], next: String?) {
        add(["SCAN", cursor, "COUNT", "500"])
        return try readScan(idle)
    }

    /// The reply to a SCAN that has been added.
    func readScan(_ idle: Idle) throws -> (keys: [[UInt8]], next: String?) {
        var answer = Reply.null
        try exchange(1, idle) { answer = $0 }
        if case .error = answer { throw Self.failure(answer.text, of: "SCAN", on: address) }
        guard case .array(let items) = answer, items.count == 2, case .array(let keys) = items[1]
        else { throw ImportError("\(address): unexpected reply to SCAN") }
        return (keys.compactMap(\.bytes), items[0].text == "0" ? nil : items[0].text)
    }

    static let sentinelQuery = ["PUBSUB", "NUMSUB", "__sentinel__:hello"]

    /// Whether a Sentinel subscribes to this primary. A user who may not ask gets true if anybody subscribes.
    func isWatchedBySentinel(_ shard: Layout.Shard, _ idle: Idle) throws -> Bool {
        guard shard.info["cluster_enabled"] != "1", shard.number("pubsub_channels") > 0 else { return false }
        var isWatched = true
        add(Self.sentinelQuery)
        try exchange(1, idle) { if case .array(let items) = $0 { isWatched = items.last != .integer(0) } }
        return isWatched
    }

    /// Lets `read` fetch the keys in groups whose values take about `bytesInFlightMax` or are one key. The replies that a server has not
    /// sent yet count toward its `maxmemory`, so it would evict for a long pipeline of DUMPs.
    func inGroups(_ keys: [[UInt8]], _ idle: Idle, _ read: (ArraySlice<[UInt8]>) throws -> Void) throws {
        guard keys.count > 1 else { return try read(keys[...]) }
        for key in keys { add(refusesMemoryUsage ? ["STRLEN"] : ["MEMORY", "USAGE"], key) }
        var (sizes, start, bytes) = ([Int?](), 0, 0)
        try exchange(keys.count, idle) {
            sizes.append($0 == .null ? 0 : Int($0.text).map { min($0, 1 << 40) })
        }
        if sizes.allSatisfy({ $0 == nil }), !Swift.exchange(&refusesMemoryUsage, with: true) {
            return try inGroups(keys, idle, read)
        }
        for end in 1...keys.count {
            bytes += sizes[end - 1] ?? guessedValueBytes
            guard end == keys.count || bytes + (sizes[end] ?? guessedValueBytes) > Self.bytesInFlightMax
            else { continue }
            let before = receivedBytes
            try read(keys[start..<end])
            guessedValueBytes = max(
                Self.bytesInFlightMax / 64, guessedValueBytes / 2, (receivedBytes - before) / (end - start))
            (start, bytes) = (end, 0)
        }
    }

    /// Whether an error reply says that the command has not run, and may succeed later or elsewhere.
    static func isPassing(_ error: String) -> Bool {
        [
            "MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN", "LOADING", "READONLY", "MASTERDOWN", "NOMASTERLINK",
            "BUSY", "NOREPLICAS",
        ]
        .contains(error.prefix { $0 != " " })
    }

    static func failure(_ error: String, of command: String, on address: NodeAddress) -> any Error {
        let text = "\(address) refused \(command): \(error)"
        return isPassing(error) ? LinkError(text) : ImportError(text)
    }
}

extension ByteBuffer {
    func copy(_ range: Range<Int>) -> [UInt8] { bytes.extracting(range).copied() }
}

extension Reply {
    var bytes: [UInt8]? { if case .bulk(let bytes) = self { bytes } else { nil } }
}

extension [UInt8] {
    var slot: Int {
        let bytes = self
        return Int(Slot.of(key: bytes.span.raw).rawValue)
    }

    /// For messages.
    var shown: String { String(decoding: prefix(100), as: UTF8.self).debugDescription }
}
