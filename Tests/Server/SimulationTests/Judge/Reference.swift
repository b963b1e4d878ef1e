import Commands
import Keyspace
import Reactor
import Wire

/// What a key holds, without the hash fields that have deadlines: those go at different times in each copy.
struct KeyState: Equatable, CustomStringConvertible {
    var contents: [Reply] = []
    var deadline: Int64 = -1

    static let absent = KeyState()

    var description: String {
        contents.isEmpty ? "nothing" : "\(Reply.array(contents).summary) until \(deadline)"
    }
}

/// A key of one database.
struct Place: Hashable {
    let key: Int
    let database: Int
}

extension Shard {
    /// Runs a command without a node.
    @discardableResult
    mutating func run(
        _ words: [[UInt8]], in database: Int, at now: UnixMillis = UnixMillis(rawValue: 1),
        lateMillis: Int32 = 0,
        flags: CallFlags = [], version: RESPVersion = .v2
    ) -> Reply {
        var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
        for word in words {
            ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.count)))
            bytes += word
        }
        let arguments = Arguments(bytes: bytes.span.raw, ranges: ranges.span)
        guard let command = TagRequest.isRecord(arguments) ? .tagApply : CommandTable.find(arguments[0])
        else {
            return .error(Array("ERR unknown command".utf8))
        }
        let first = Int(CommandTable.profile(of: command).keys.first)
        let call = Call(
            command, arguments, hash: hash(arguments[first < words.count ? first : 0]),
            database: DatabaseIndex(number: database),
            now: now, lateMillis: lateMillis, flags: flags, stringLengthMax: 512 << 20, databaseCount: 16,
            maxMemory: 0)
        var reply = ReplyWriter(version: version)
        Executor.execute(call, on: &self, reply: &reply)
        return (try? Reply(reply.buffer.bytes)) ?? .error(Array("ERR the command has written no reply".utf8))
    }

    /// Reads at a time at which nothing has expired.
    mutating func state(of key: KeySpace.Key, in database: Int) -> KeyState {
        func ask(_ name: String, _ rest: [[UInt8]] = []) -> Reply {
            run([Array(name.utf8), key.name] + rest, in: database)
        }
        func ask(_ name: String, with rest: String...) -> Reply { ask(name, rest.map { Array($0.utf8) }) }
        let type = ask("TYPE")
        var contents = [type]
        switch type.text {
        case "none": return .absent
        case "string": contents.append(ask(key.family == .hyperLogLog ? "PFCOUNT" : "GET"))
        case "list": contents.append(ask("LRANGE", with: "0", "-1"))
        case "set": contents.append(ask("SMEMBERS").unordered)
        case "zset": contents.append(ask("ZRANGE", with: "0", "-1", "WITHSCORES"))
        case "stream": contents.append(ask("XRANGE", with: "-", "+"))
        default:
            for case .bulk(let field) in ask("HKEYS").unordered.elements ?? []
            where ask("HPEXPIRETIME", [Array("FIELDS".utf8), [49], field]) == .array([.integer(-1)]) {
                contents += [.bulk(field), ask("HGET", [field])]
            }
            if contents.count == 1 { return .absent }
        }
        guard case .integer(let deadline) = ask("PEXPIRETIME") else {
            preconditionFailure("a deadline is a number")
        }
        return KeyState(contents: contents, deadline: deadline)
    }
}

extension Reply {
    var unordered: Reply {
        elements.map { .array($0.map { ($0.summary, $0) }.sorted { $0.0 < $1.0 }.map(\.1)) } ?? self
    }
}

/// Replays a serial history on one shard without any feature, and compares the replies. It keeps each state that a key has had.
final class Reference {
    struct Version {
        let state: KeyState
        var request: Request?
        /// The request has only found the key expired. That is none of its writes, neither for a copy nor for WATCH.
        var isExpiry = false
    }

    let space: KeySpace
    let places: [Place]
    private(set) var versions: [Place: [Version]] = [:]
    /// By request: the write before it in its connection, if no copy may have the one without the other.
    private(set) var earlierWrites: [ObjectIdentifier: Request] = [:]
    var evictsOnlyVolatileKeys = false
    private var shard = Machine.makeShard()
    /// When the latest-sent request that has changed a key was sent.
    private var changedBySentAt: [Place: Int] = [:]
    /// The removals that have found their key in their own place in the history.
    private var doneRemovals: Set<ObjectIdentifier> = []
    /// The reads of tracking clients that no change has followed yet.
    private var trackedReads: [Place: [Request]] = [:]
    /// By client: its tracked reads that a change has followed.
    private var staleReads: [Int: [(read: Request, write: Request, key: Int)]] = [:]
    /// `pipeline-order strict`.
    var isStrict = false

    /// Call it when all requests are replayed.
    func chainWrites(of client: Client) {
        let writes = client.requests.filter { request in
            request.versions.contains { versions[$0.place]?[$0.version].isExpiry == false }
        }
        for (earlier, later) in zip(writes, writes.dropFirst()) {
            earlierWrites[ObjectIdentifier(later)] = earlier
        }
    }

    static let dumpOfString: [UInt8] = {
        var shard = Machine.makeShard()
        shard.run(["SET", "key", "restored"].map { Array($0.utf8) }, in: 0)
        guard case .bulk(let payload) = shard.run(["DUMP", "key"].map { Array($0.utf8) }, in: 0) else {
            preconditionFailure("a string can be dumped")
        }
        return payload
    }()

    init(_ space: KeySpace, databaseCount: Int) {
        self.space = space
        places = (0..<databaseCount).flatMap { database in
            space.keys.indices.map { Place(key: $0, database: database) }
        }
        for place in places { versions[place] = [Version(state: .absent)] }
    }

    func replay(_ request: Request) throws(Finding) {
        if evictsOnlyVolatileKeys, case .removal(let key, let database, nil) = request.form,
            shard.run([Array("PEXPIRETIME".utf8), space.keys[key].name], in: database) == .integer(-1)
        {
            throw Finding(.victim, "\(request) has taken a key without a TTL")
        }
        if let place = remove(by: request) {
            doneRemovals.insert(ObjectIdentifier(request))
            return try noteChanges(by: request, among: [place])
        }
        guard let client = request.client else { return }
        if client.version == .v3 { try requireInvalidations(before: request, client) }
        if let (watch, key) = request.watch,
            changedBySentAt[Place(key: key, database: client.database)] ?? 0 > watch.answeredAt,
            watch.replies.last?.errorCode == nil
        {
            throw Finding(.reply, "\(request) has run although its watched key has changed")
        }
        if let (watch, key) = request.earlyWatch, watch.replies.last?.errorCode == nil {
            // The transaction has no place in that key's history, so only the writes count that were answered before it was sent.
            for version in versions[Place(key: key, database: client.database)] ?? [] where !version.isExpiry
            {
                guard let write = version.request, write.sentAt > watch.answeredAt,
                    write.answeredAt < request.sentAt
                else { continue }
                throw Finding(.reply, "\(request) has run although \(write) has changed the key of \(watch)")
            }
        }
        // A key that the request itself has stored goes while one of its commands runs: before that command writes, or after.
        var expiries = request.expiries.filter { !doneRemovals.contains(ObjectIdentifier($0)) }
        var storedAndGone: Set<Place> = []
        for (operation, reply) in zip(request.operations, try request.repliesByOperation()) {
            func isDue(_ expiry: Request) -> Bool {
                guard case .removal(let key, _, _) = expiry.form else { return false }
                return request.operations.last {
                    ($0.keys.contains(key) || $0.writes(key)) && $0.ranAt < expiry.ranAt
                }
                    === operation
            }
            expiries.removeAll { expiry in
                guard isDue(expiry), let place = remove(by: expiry) else { return false }
                storedAndGone.insert(place)
                return true
            }
            try replay(operation, of: request, client, reply: reply)
            for expiry in expiries where isDue(expiry) {
                if let place = remove(by: expiry) { storedAndGone.insert(place) }
            }
        }
        if case .command = request.form, request.operations[0].template.command == .get, client.version == .v3
        {
            trackedReads[Place(key: request.operations[0].keys[0], database: client.database), default: []]
                .append(request)
        }
        let written = request.operations.filter(\.template.writes)
        let isForAll = written.contains { $0.template.isForWholeShards }
        try noteChanges(
            by: request,
            among: places.filter { place in isForAll || written.contains { $0.keys.contains(place.key) } },
            certainly: storedAndGone)
    }

    /// Nil if the request is no removal, or the key has another deadline.
    @discardableResult
    private func remove(by request: Request) -> Place? {
        guard case .removal(let key, let database, let deadline) = request.form else { return nil }
        let name = space.keys[key].name
        if let deadline,
            shard.run([Array("PEXPIRETIME".utf8), name], in: database) != .integer(deadline.rawValue)
        {
            return nil
        }
        shard.run([Array("DEL".utf8), name], in: database)
        return Place(key: key, database: database)
    }

    /// - Parameter reply: nil if the client has left.
    private func replay(_ operation: Operation, of request: Request, _ client: Client, reply: Reply?)
        throws(Finding)
    {
        if reply?.errorCode.map(Request.refusals.contains) == true { return }
        guard let time = operation.time else {
            guard operation.template.isChecked, let reply else { return }
            throw Finding(
                .reply, "\(request): no shard has run the command that has answered \(reply.summary)")
        }
        var (words, expected) = (operation.words, reply)
        if request.mayBlock, reply == .null { return }
        if request.mayBlock, case .bulk(let served)? = reply?.elements?.first {
            try requireNothing(before: served, for: operation, of: request, client, at: time.now)
            for place in operation.keyPlaces { words[place] = served }
        }
        if operation.template.command == .spop, case .bulk(let member)? = reply {
            (words, expected) = ([Array("SREM".utf8), words[1], member], .integer(1))
        }
        // Reads commute, so none may remove what an earlier one has found.
        shard.keepsExpired = !operation.template.writes
        let found = shard.run(
            words, in: client.database, at: time.now, lateMillis: time.lateMillis, version: client.version)
        shard.keepsExpired = false
        guard let expected, operation.template.isChecked else { return }
        if let code = found.errorCode, code == expected.errorCode { return }
        guard operation.template.isUnordered ? found.unordered == expected.unordered : found == expected
        else {
            throw Finding(
                .reply, "\(request): \(operation.template.words[0]) should have answered \(found.summary)")
        }
    }

    /// A pop takes the first key that has something, however long it has waited. It does not mind a key of another type then.
    private func requireNothing(
        before served: [UInt8], for operation: Operation, of request: Request, _ client: Client,
        at time: UnixMillis
    ) throws(Finding) {
        shard.keepsExpired = true
        defer { shard.keepsExpired = false }
        func type(_ name: [UInt8]) -> Reply {
            shard.run([Array("TYPE".utf8), name], in: client.database, at: time)
        }
        for name in operation.keys.map({ space.keys[$0].name }).prefix(while: { $0 != served })
        where type(name) == type(served) {
            throw Finding(.reply, "\(request) has passed over \(name.summary)")
        }
    }

    /// A tracking client learns of a write only after the invalidations of that write, and of those before it in a strict pipeline. Only
    /// its unanswered requests may hold one back: a script, a transaction, or a command on the changed key.
    private func requireInvalidations(before read: Request, _ client: Client) throws(Finding) {
        guard case .command = read.form, !read.writes, read.answeredAt < .max,
            read.operations[0].template.isChecked
        else { return }
        for key in read.operations[0].keys {
            guard let version = versions[Place(key: key, database: client.database)]?.last, !version.isExpiry,
                let shown = version.request, let writer = shown.client
            else { continue }
            for stale in staleReads[client.number] ?? []
            where stale.write === shown
                || isStrict && stale.write.client === writer && stale.write.sentAt < shown.sentAt
            {
                let isHeld = client.requests.contains { request in
                    guard request.sentAt < read.answeredAt, request.answeredAt > stale.write.ranAt else {
                        return false
                    }
                    guard case .command = request.form else { return true }
                    return request.operations.contains {
                        $0.keys.contains(stale.key) || $0.template.isForWholeShards
                    }
                }
                let isTold = client.invalidations(of: space.keys[stale.key].name).contains {
                    $0 > stale.read.sentAt && $0 < read.answeredAt
                }
                guard isTold || isHeld || stale.read.answeredAt > read.answeredAt else {
                    throw Finding(
                        .message,
                        "\(read) shows \(shown) while \(stale.read) is cached, which \(stale.write) has changed"
                    )
                }
            }
        }
    }

    /// - Parameter certainly: places that get a version even if they end as they began.
    private func noteChanges(by request: Request, among candidates: [Place], certainly: Set<Place> = [])
        throws(Finding)
    {
        var changed: [(place: Place, version: Int)] = []
        let now = request.operations.lazy.compactMap(\.time).first?.now.rawValue ?? 0
        for place in candidates {
            let state = shard.state(of: space.keys[place.key], in: place.database)
            guard state != versions[place]?.last?.state || certainly.contains(place) else { continue }
            changed.append((place, versions[place]?.count ?? 0))
            let old = versions[place]?.last?.state ?? .absent
            // As in Redis, SWAPDB changes nothing by putting an expired key in the place of a missing one.
            let swapsInExpired =
                request.operations.contains { $0.template.command == .swapdb }
                && [old, state].allSatisfy { $0 == .absent || (0..<now).contains($0.deadline) }
            let isExpiry = swapsInExpired || state == .absent && (0..<now).contains(old.deadline)
            noteSituation("an expired key is swapped in", if: swapsInExpired)
            noteSituation("a write finds one of its keys expired", if: isExpiry)
            versions[place]?.append(Version(state: state, request: request, isExpiry: isExpiry))
            if !isExpiry { changedBySentAt[place] = max(changedBySentAt[place] ?? 0, request.sentAt) }
            for read in trackedReads.removeValue(forKey: place) ?? []
            where !request.operations.contains(where: { $0.template.isForWholeShards }) {
                let told = read.client?.invalidations(of: space.keys[place.key].name).max() ?? 0
                if !isExpiry, let reader = read.client {
                    staleReads[reader.number, default: []].append((read, request, place.key))
                }
                guard told > read.sentAt else {
                    throw Finding(.message, "\(read) was tracked, and \(request) has changed the key")
                }
            }
        }
        request.versions = changed
    }
}

extension Request {
    /// Nil for each if the client has left.
    fileprivate func repliesByOperation() throws(Finding) -> [Reply?] {
        guard replies.count == wire.count, let last = replies.last else { return operations.map { _ in nil } }
        if case .command = form { return [last] }
        guard let all = last.elements, all.count == operations.count else {
            throw Finding(.reply, "\(self) has run, and has no reply for each command")
        }
        return all
    }
}
