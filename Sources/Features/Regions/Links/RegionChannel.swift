import Wire

struct RegionKey: Hashable, Sendable {
    var database: Int
    var name: [UInt8]

    init(database: Int, name: [UInt8]) {
        self.database = database
        self.name = name
    }

    var slot: Int {
        let name = name
        return Int(Slot.of(key: name.span.raw).rawValue)
    }
}

/// One connection to a node of another region. The link fills `output`; its driver opens the socket, sends the bytes, reports
/// replies and failures, and closes the socket once `isClosed` is set.
final class RegionChannel {
    /// What a reply will be the answer to.
    enum Request {
        case setup, nodeID, hello, slots, databases, scan
        /// A DEL whose outcome does not matter.
        case cleanup
        /// The last DEL of an entry of `RecentDeletions`.
        case deletion(id: Int)
        case invalidation
        case write(RegionKey, bytes: Int, since: Int64, WriteKind)
        /// MULTI, or a command behind it.
        case queued
        /// EXEC, whose reply answers the next `count` requests too.
        case commit(count: Int)
    }

    enum WriteKind {
        case plain
        /// RESTORE.PIECE; without a partial key it repeats a write.
        case piece(partialKey: [UInt8]?)
        case rename(to: RegionKey)
    }

    /// A peer that owes a reply for so long is given up. A large write gets another second per megabyte.
    static let silenceMillisMax: Int64 = 10_000

    let address: NodeAddress
    var output = ReplyWriter()
    var isClosed = false
    var heardAt: Int64
    var nextHello: Int64 = 0
    /// The node is not known to belong to another cluster than the peer's, so it may be greeted.
    var isIdentified = true
    var isWelcome = false
    private(set) var writeCount = 0
    private(set) var writeBytes = 0
    private(set) var pieceCount = 0
    /// By the old name: the unanswered renames, and how many of them were sent before a write to that key was known to have failed.
    private var renames: [RegionKey: (unanswered: Int, doubtful: Int)] = [:]
    private var database = 0
    private var requests: [Request] = []
    private var answered = 0
    /// The first error among the replies to a transaction's commands.
    var queuingFailure: String?
    /// Where `RecentDeletions` goes on; nil until it has sent any on this connection.
    var nextDeletionID: Int?

    init(to address: NodeAddress, login: [String], now: Int64) {
        self.address = address
        heardAt = now
        if !login.isEmpty { send(login, as: .setup) }
    }

    var unanswered: ArraySlice<Request> { requests[answered...] }

    func isSilent(at now: Int64) -> Bool {
        guard let request = unanswered.first else { return false }
        if case .write(_, let bytes, _, _) = request {
            return now - heardAt > Self.silenceMillisMax + Int64(bytes / 1000)
        }
        return now - heardAt > Self.silenceMillisMax
    }

    func send(_ words: [String], as request: Request) {
        output.array(words.count)
        for word in words { output.bulk(word) }
        requests.append(request)
    }

    func send(as request: Request, _ command: (inout ReplyWriter) -> Void) {
        command(&output)
        requests.append(request)
    }

    func select(_ number: Int) {
        guard number != database else { return }
        database = number
        send(["SELECT", "\(number)"], as: .setup)
    }

    /// The keys are of one database.
    func delete(_ keys: [RegionKey], as request: Request) {
        select(keys[0].database)
        output.array(1 + keys.count)
        output.bulk("DEL" as StaticString)
        for name in keys.map(\.name) { output.bulk(name.span.raw) }
        requests.append(request)
    }

    func write(
        _ key: RegionKey, since: Int64, as kind: WriteKind = .plain, _ command: (inout ReplyWriter) -> Void
    ) {
        select(key.database)
        let start = output.buffer.count
        command(&output)
        requests.append(.write(key, bytes: output.buffer.count - start, since: since, kind))
        if case .piece(.some) = kind { pieceCount += 1 }
        if case .rename = kind { renames[key, default: (0, 0)].unanswered += 1 }
        writeCount += 1
        writeBytes += output.buffer.count - start
    }

    /// Puts MULTI and EXEC around what `commands` sends.
    func transaction(_ commands: () -> Void) {
        let (start, selected) = (requests.count, database)
        send(["MULTI"], as: .queued)
        commands()
        let inner = Array(requests[(start + 1)...])
        requests.replaceSubrange((start + 1)..., with: repeatElement(.queued, count: inner.count))
        send(["EXEC"], as: .commit(count: inner.count))
        requests += inner
        // A transaction that is refused selects nothing.
        if database != selected { send(["SELECT", "\(database)"], as: .setup) }
    }

    /// A write to the key has failed, so the renames of it that are under way may move a wrong value.
    func doubtRenames(of key: RegionKey) {
        guard let count = renames[key]?.unanswered else { return }
        renames[key] = (count, count)
    }

    /// Notes the answer to the key's oldest rename. Returns whether that one is doubtful.
    func finishRename(of key: RegionKey) -> Bool {
        guard let (unanswered, doubtful) = renames[key] else { return false }
        renames[key] = unanswered > 1 ? (unanswered - 1, max(0, doubtful - 1)) : nil
        return doubtful > 0
    }

    func takeRequest() -> Request? {
        guard let request = unanswered.first else { return nil }
        answered += 1
        if 2 * answered >= requests.count {
            requests.removeFirst(answered)
            answered = 0
        }
        if case .write(_, let bytes, _, let kind) = request {
            if case .piece(.some) = kind { pieceCount -= 1 }
            (writeCount, writeBytes) = (writeCount - 1, writeBytes - bytes)
        }
        return request
    }
}
