import Hooks
import Links
import Wire

/// What CLIENT KILL and CLIENT LIST select a connection by. Valid on the connection's core, in the turn in which it was made.
package struct ClientTraits: Sendable {
    package let id: UInt64
    let kind: ClientKind
    /// Nil for the link to the primary.
    let userID: UInt64?
    let ageSeconds: Int64
    let socket: ClientSocket

    package init(id: UInt64, kind: ClientKind, userID: UInt64?, ageSeconds: Int64, socket: ClientSocket) {
        (self.id, self.kind, self.userID, self.ageSeconds, self.socket) = (
            id, kind, userID, ageSeconds, socket
        )
    }
}

/// A connection's socket, whose addresses are asked of the kernel only when they are needed.
package struct ClientSocket: Sendable {
    let descriptor: Int32
    let isUnix: Bool
    private var known: (peer: String, local: String)?

    package init(descriptor: Int32, isUnix: Bool) { (self.descriptor, self.isUnix) = (descriptor, isUnix) }

    /// A socket of another thread.
    package init(addresses: (peer: String, local: String)) {
        (descriptor, isUnix, known) = (-1, false, addresses)
    }

    /// The client's end of a Unix socket has no name, so the server's stands for it.
    package var peerAddress: String {
        isUnix ? localAddress : Self.named(known?.peer ?? SocketAddress.peer(of: descriptor))
    }

    var localAddress: String {
        Self.named(known?.local ?? SocketAddress.local(of: descriptor)) + (isUnix ? ":0" : "")
    }

    private static func named(_ address: String) -> String { address.isEmpty ? "?:0" : address }
}

/// All that CLIENT LIST shows of a connection.
package struct ClientInfo: Sendable {
    /// The raw value is Redis's letter.
    package enum State: Character, CaseIterable, Sendable {
        case monitor = "O"
        case replica = "S"
        case primary = "M"
        case subscribed = "P"
        case inTransaction = "x"
        case blocked = "b"
        case closingAfterReply = "c"
        case unixSocket = "U"
        case readOnly = "r"
        case noEvict = "e"
        case noTouch = "T"
        case importSource = "I"
    }

    package let traits: ClientTraits
    package var states: [State] = []
    package var trackingLetters = ""
    package var name: [UInt8] = []
    package var library: (name: [UInt8], version: [UInt8]) = ([], [])
    /// Nil for the link to the primary.
    package var user: [UInt8]?
    package var idleMillis: Int64 = 0
    package var database = 0
    package var subscriptions = (channels: 0, patterns: 0, shardChannels: 0)
    /// Nil outside MULTI.
    package var queuedCommands: Int?
    package var watchedKeys = 0
    /// CLIENT CAPA redirect
    package var followsRedirects = false
    package var lastCommand: String?
    package var isSending = false
    package var redirect = -1
    package var version = RESPVersion.v2
    package var queryBuffer = (bytes: 0, capacity: 0)
    package var argumentBytes = 0
    package var transactionBytes = 0
    package var output = (unsentBytes: 0, capacity: 0)
    package var totalBytes = 0

    package init(_ traits: ClientTraits) { self.traits = traits }

    /// Redis keeps this much output in a fixed buffer, and the rest in a list of blocks of this size.
    private static let replyBlockBytes = 16 << 10

    /// The line without its line feed, for logs.
    package var description: String { String(decoding: line().text.dropLast().prefix(4096), as: UTF8.self) }

    /// The fields of Redis 7.4 in its order, then Valkey's `capa`; and where the letters of `flags` begin.
    func line() -> (text: [UInt8], flagsAt: Int) {
        var line = FieldLine()
        line.add("id", Int(traits.id))
        line.add("addr", traits.socket.peerAddress)
        line.add("laddr", traits.socket.localAddress)
        line.add("fd", Int(traits.socket.descriptor))
        line.add("name", name)
        line.add("age", Int(traits.ageSeconds))
        line.add("idle", Int(idleMillis / 1000))
        let letters = flagLetters
        line.add("flags", letters)
        let flagsAt = line.count - letters.utf8.count
        line.add("db", database)
        line.add("sub", subscriptions.channels)
        line.add("psub", subscriptions.patterns)
        line.add("ssub", subscriptions.shardChannels)
        line.add("multi", queuedCommands ?? -1)
        line.add("watch", watchedKeys)
        addMemory(to: &line)
        line.add("events", isSending ? "rw" : "r")
        line.add("cmd", lastCommand ?? "NULL")
        line.add("user", user ?? Array("(superuser)".utf8))
        line.add("redir", redirect)
        line.add("resp", Int(version.rawValue))
        line.add("lib-name", library.name)
        line.add("lib-ver", library.version)
        line.add("capa", capabilityLetters)
        return (line.finished().bytes.copied(), flagsAt)
    }

    /// Unsent output is divided between `obl` and `omem` as Redis would store it.
    private func addMemory(to line: inout FieldLine) {
        let listed = max(0, output.unsentBytes - Self.replyBlockBytes)
        line.add("qbuf", queryBuffer.bytes)
        line.add("qbuf-free", queryBuffer.capacity - queryBuffer.bytes)
        line.add("argv-mem", argumentBytes)
        line.add("multi-mem", transactionBytes)
        line.add("rbs", output.capacity)
        line.add("rbp", output.capacity)
        line.add("obl", output.unsentBytes - listed)
        line.add("oll", (listed + Self.replyBlockBytes - 1) / Self.replyBlockBytes)
        line.add("omem", listed)
        line.add("tot-mem", totalBytes)
    }

    var capabilityLetters: String { followsRedirects ? "r" : "" }

    /// All letters but `d`, which needs the owners of the watched keys (`ClientListing`).
    var flagLetters: String {
        let text = String(State.allCases.filter(states.contains).map(\.rawValue)) + trackingLetters
        return text.isEmpty ? "N" : text
    }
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
