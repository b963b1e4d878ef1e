import Access
import Commands
import Journal
import Reactor
import Wire

/// One line of CLIENT LIST on its way to the core that was asked.
private struct ClientLine: Sendable {
    let id: UInt64
    private(set) var text: [UInt8]
    /// Where the letters of its flags begin.
    let flagsAt: Int
    /// The keys that it watches.
    let watched: [Transaction.Watched]

    /// Adds Redis's letter for a client that watches a key which has changed.
    mutating func showChange() {
        var at = flagsAt
        while "Oxb".utf8.contains(text[at]) { at += 1 }
        if text[at] == UInt8(ascii: "N") { text.remove(at: at) }
        text.insert(UInt8(ascii: "d"), at: at)
    }
}

/// What a core says: the lines of its clients, or which of them are meant.
private struct ClientAnswer: Sendable {
    var lines: [ClientLine] = []
    var ids: Set<UInt64> = []
}

extension CoreState {
    /// CLIENT INFO: the line of this very connection.
    mutating func clientInfo(_ slot: Int) -> Progress {
        let line = line(of: slot)
        if !line.watched.isEmpty { return list(slot, ids: [line.id]) }
        connections[slot].reply.verbatim(line.text.span.raw)
        return .goOn
    }

    /// CLIENT LIST [TYPE kind | ID id ...], over all cores.
    mutating func clientList(_ slot: Int, _ call: borrowing Call) -> Progress {
        let arguments = call.arguments
        if arguments.count == 2 { return list(slot, ids: nil) }
        if arguments.count == 4, arguments[2].spells("type") {
            guard let kind = ClientKind(arguments[3]) else {
                connections[slot].reply.error("ERR Unknown client type '", quoting: arguments[3], "'")
                return .goOn
            }
            return list(slot, ids: nil, kind: kind)
        }
        guard arguments.count > 3, arguments[2].spells("id") else {
            connections[slot].reply.syntaxError()
            return .goOn
        }
        var ids: [UInt64] = []
        for index in 3..<arguments.count {
            guard let id = Decimal.parse(arguments[index]) else {
                connections[slot].reply.error("ERR Invalid client ID")
                return .goOn
            }
            // Nobody has a negative id, or 0.
            ids.append(UInt64(max(0, id)))
        }
        return list(slot, ids: ids)
    }

    /// Lists the clients with these ids in their order, or all by age if there are none.
    private mutating func list(_ slot: Int, ids: [UInt64]?, kind: ClientKind? = nil) -> Progress {
        let wanted = ids.map(Set.init)
        return askAllCores(slot: slot) { state in
            ClientAnswer(lines: state.lines(of: wanted, kind: kind))
        } then: { answers in
            Self.question(behind: answers)
        } finish: { answers, reply in
            let changed = answers.count == 3 ? Set(answers[2].flatMap(\.ids)) : []
            Self.write(answers[0].flatMap(\.lines), changed: changed, ids: ids, to: &reply)
        }
    }

    /// Who watches a key that has changed: first its owner is asked, then the client's core whether it watches still. An EXEC
    /// since may have changed the key itself.
    private static func question(
        behind answers: [[ClientAnswer]]
    ) -> (@Sendable (inout CoreState) -> ClientAnswer)? {
        guard answers.count < 3 else { return nil }
        var keysLeft = watchedKeysMax
        let named = Set(answers[answers.count - 1].flatMap(\.ids))
        let watching = answers[0].flatMap(\.lines).filter { client in
            let isMeant = answers.count == 1 || named.contains(client.id)
            guard isMeant, !client.watched.isEmpty, client.watched.count <= keysLeft else { return false }
            keysLeft -= client.watched.count
            return true
        }
        if watching.isEmpty { return nil }
        if answers.count == 1 { return { ClientAnswer(ids: $0.changed(watching)) } }
        return { ClientAnswer(ids: $0.watchStill(watching)) }
    }

    /// Watched keys that one command looks at: some hundred microseconds. Who watches more than are left is not looked at.
    private static var watchedKeysMax: Int { 4096 }

    private static func write(
        _ lines: [ClientLine], changed: Set<UInt64>, ids: [UInt64]?, to reply: inout ReplyWriter
    ) {
        var lines = lines.sorted { $0.id < $1.id }
        for index in lines.indices where changed.contains(lines[index].id) { lines[index].showChange() }
        var text = ByteBuffer()
        if let ids {
            let byID = Dictionary(uniqueKeysWithValues: lines.map { ($0.id, $0.text) })
            for id in ids { text.append(byID[id] ?? []) }
        } else {
            for line in lines { text.append(line.text) }
        }
        reply.verbatim(text.bytes)
    }

    /// The lines of this core's clients, or of those with these ids.
    private func lines(of ids: Set<UInt64>?, kind: ClientKind?) -> [ClientLine] {
        var lines: [ClientLine] = []
        if let ids, ids.isEmpty { return lines }
        for slot in 0..<connections.count where isShownToOthers(slot) {
            let id = connections[slot].id
            guard ids?.contains(id) ?? true else { continue }
            if let kind, kind != ClientKind(of: connections[slot].flags) { continue }
            lines.append(line(of: slot))
        }
        return lines
    }

    /// Who of them watches a key of this core that is not what it was.
    private mutating func changed(_ watching: [ClientLine]) -> Set<UInt64> {
        var changed: Set<UInt64> = []
        for client in watching {
            for key in client.watched where differs(key) { changed.insert(client.id) }
        }
        return changed
    }

    /// Who of them is a client of this core and watches the same as then: states do not come again.
    private func watchStill(_ watching: [ClientLine]) -> Set<UInt64> {
        let states = Dictionary(uniqueKeysWithValues: watching.map { ($0.id, $0.watched.map(\.state)) })
        var still: Set<UInt64> = []
        for slot in 0..<connections.count {
            let id = connections[slot].id
            if let then = states[id], watched(slot).map(\.state) == then { still.insert(id) }
        }
        return still
    }

    // MARK: One line

    /// The connection's line of CLIENT LIST, without its line feed.
    func clientDescription(_ slot: Int) -> String {
        String(decoding: line(of: slot).text.dropLast().prefix(4096), as: UTF8.self)
    }

    /// A connection in one line: the fields of redis-server 7.0 in its order, then those that 7.2 added.
    private func line(of slot: Int) -> ClientLine {
        var line = FieldLine()
        line.add("id", Int(connections[slot].id))
        line.add("addr", peerAddress(slot))
        line.add("laddr", localAddress(slot))
        line.add("fd", Int(connections[slot].descriptor))
        line.add("name", connections[slot].identity?.name ?? [])
        line.add("age", Int(connections[slot].ageSeconds(at: now)))
        line.add("idle", Int((now.rawValue - connections[slot].lastActiveAt) / 1000))
        let letters = flagLetters(slot)
        line.add("flags", letters)
        let flagsAt = line.count - letters.utf8.count
        line.add("db", connections[slot].database.number)
        line.add("sub", pubsub.subscriptions.count(.channel, of: slot))
        line.add("psub", pubsub.subscriptions.count(.pattern, of: slot))
        line.add("ssub", pubsub.subscriptions.count(.shardChannel, of: slot))
        let isInTransaction = connections[slot].flags.contains(anyOf: [.inTransaction, .executing])
        line.add("multi", isInTransaction ? connections[slot].transaction?.count ?? 0 : -1)
        addMemory(slot, to: &line)
        line.add("events", connections[slot].flags.contains(.sending) ? "rw" : "r")
        let isExecuting = connections[slot].flags.contains(.executing)
        line.add("cmd", isExecuting ? "exec" : connections[slot].lastCommand.spec?.name ?? "NULL")
        line.add("user", isPrimaryLink(slot) ? Array("(superuser)".utf8) : user(of: slot).nameBytes)
        line.add("redir", redirect(of: slot))
        line.add("resp", Int(connections[slot].reply.version.rawValue))
        line.add("lib-name", connections[slot].identity?.libraryName ?? [])
        line.add("lib-ver", connections[slot].identity?.libraryVersion ?? [])
        return ClientLine(
            id: connections[slot].id, text: line.finished().bytes.copied(), flagsAt: flagsAt,
            watched: watched(slot))
    }

    /// Redis keeps this much output in a fixed buffer, and the rest in a list of blocks of this size.
    private static var replyBlockBytes: Int { 16 << 10 }

    /// What the connection holds. Its unsent output is divided between `obl` and `omem` as Redis would store it.
    private func addMemory(_ slot: Int, to line: inout FieldLine) {
        let received = connections[slot].carry.count
        let replies = connections[slot].outputCapacity
        let socket = connections[slot].socket
        let unsent = connections[slot].outputBytes + replicaLag(on: socket)
        let listed = max(0, unsent - Self.replyBlockBytes)
        let waiting = blocking.waiters[socket]?.request.bytes.count ?? 0
        line.add("qbuf", received)
        line.add("qbuf-free", connections[slot].carry.capacity - received)
        line.add("argv-mem", connections[slot].order.requestBytes + waiting)
        line.add("multi-mem", connections[slot].transaction?.bytes ?? 0)
        line.add("rbs", replies)
        line.add("rbp", replies)
        line.add("obl", unsent - listed)
        line.add("oll", (listed + Self.replyBlockBytes - 1) / Self.replyBlockBytes)
        line.add("omem", listed)
        line.add("tot-mem", connections[slot].bytes + stateBytes(of: slot))
    }

    /// What the journal keeps for a replica.
    private func replicaLag(on socket: SocketID) -> Int {
        guard let feed = feed(on: socket) else { return 0 }
        guard let cursor = feed.cursor else { return feed.group?.lag ?? 0 }
        return node.journal.lag(of: cursor)
    }

    /// Redis's letters, but for `d`: only the cores that own what it watches know that (`changed`).
    private func flagLetters(_ slot: Int) -> String {
        let letters: [(Connection.Flags, Character)] = [
            (.monitor, "O"), (.replicaLink, "S"), (.primaryLink, "M"), (.subscribed, "P"),
            (.inTransaction, "x"),
            (.executing, "x"), (.blocked, "b"),
            (.closingAfterReply, "c"),
            (.unixSocket, "U"), (.readOnly, "r"),
            (.noEvict, "e"), (.noTouch, "T"),
        ]
        // Whoever asks all cores is blocked meanwhile, which nobody should notice.
        let shown = connections[slot].flags.subtracting(
            connections[slot].flags.contains(anyOf: [.paused, .awaitsKeys]) ? [] : .blocked)
        let text = String(letters.filter { shown.contains($0.0) }.map(\.1)) + trackingLetters(of: slot)
        return text.isEmpty ? "N" : text
    }
}

extension Connection {
    /// All memory of it, buffers included.
    var bytes: Int { MemoryLayout<Connection>.stride + bufferBytes }
}

/// `key=value` pairs, separated by spaces, ended by a line feed.
private struct FieldLine: ~Copyable {
    private var text = ByteBuffer()

    /// Bytes so far.
    var count: Int { text.count }

    mutating func add(_ field: StaticString, _ value: [UInt8]) {
        begin(field)
        text.append(value)
    }

    mutating func add(_ field: StaticString, _ value: String) {
        begin(field)
        text.append(value)
    }

    mutating func add(_ field: StaticString, _ value: Int) {
        begin(field)
        Decimal.append(Int64(value), to: &text)
    }

    private mutating func begin(_ field: StaticString) {
        if !text.isEmpty { text.append(UInt8(ascii: " ")) }
        text.append(field)
        text.append(UInt8(ascii: "="))
    }

    consuming func finished() -> ByteBuffer {
        text.append(UInt8(ascii: "\n"))
        return text
    }
}
