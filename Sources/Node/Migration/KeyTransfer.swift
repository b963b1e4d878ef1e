import Commands
import Journal
import Keyspace
import Reactor
import Wire

/// One MIGRATE in progress. Lives on the core of its connection, which has one at most.
final class KeyTransfer {
    /// A link is reused only for the same login and database.
    struct Destination: Equatable {
        let host: String
        let port: UInt16
        let database: Int64
        let login: [[UInt8]]
    }

    /// What a reply will be the answer to. Keys are given by their argument index.
    enum Request {
        case restore(Int)
        case probe
        /// The last piece names its key.
        case piece(KeySender, stores: Int?)
        case cleanup
    }

    /// Unacknowledged pieces. The target applies all that have arrived in one turn.
    static let window = 4

    let socket: SocketID
    let ticket: UInt32
    let destination: Destination
    let timeoutMillis: Int64
    let options: MigrateRequest
    /// Holds the keys' locks.
    let call: MultiCall
    /// Nil until the keys have been serialized.
    var link: Link?
    /// Replies to AUTH and SELECT that are outstanding. No key is sent before they have succeeded.
    var setupReplies = 0
    var commands: [UInt8] = []
    var sentBytes = 0
    var unanswered: ArraySlice<Request> = []
    var hasKeys = false
    /// Keys that follow the others one at a time: in pieces, or whole if the target is not Coronet.
    var largeKeys: [Int] = []
    /// Nil until the target has answered the probe.
    var takesPieces: Bool?
    var current: (key: Int, sender: KeySender)?
    /// A large key is being serialized whole on its core.
    var isSerializing = false
    /// Partial keys that a failure has left on the target.
    var obsolete: Set<[UInt8]> = []
    /// The keys that the target has stored.
    var stored: [Int] = []
    var error: String?
    var deadline = Int64.max

    init(
        socket: SocketID, ticket: UInt32, to destination: Destination, timeoutMillis: Int64,
        options: MigrateRequest,
        call: MultiCall
    ) {
        (self.socket, self.ticket, self.destination) = (socket, ticket, destination)
        (self.timeoutMillis, self.options, self.call) = (timeoutMillis, options, call)
    }

    var isAnswered: Bool {
        unanswered.isEmpty && largeKeys.isEmpty && current == nil && !isSerializing && obsolete.isEmpty
    }

    func add(_ request: Request, _ write: (inout ReplyWriter) -> Void) {
        var writer = ReplyWriter()
        write(&writer)
        commands += writer.buffer.bytes.copied()
        unanswered.append(request)
    }

    /// Adds the pieces of the current large key that are ready, and the deletion of failed ones.
    func addPieces(at now: UnixMillis, isCluster: Bool) {
        if let (key, sender) = current {
            while sender.hasCommand(journalPosition: .max) {
                var writer = ReplyWriter()
                sender.writeNext(to: &writer, at: now)
                commands += writer.buffer.bytes.copied()
                unanswered.append(.piece(sender, stores: sender.state == .committed ? key : nil))
            }
            if sender.state == .overrun { error = error ?? "ERR not enough memory to send a large key" }
            if sender.state != .active { current = nil }
            if sender.state != .active, sender.state != .committed, sender.hasBegun {
                obsolete.insert(sender.partialKey)
            }
        }
        for name in obsolete {
            for command in (isCluster ? [[Array("ASKING".utf8)]] : []) + [[Array("DEL".utf8), name]] {
                add(.cleanup) { writer in
                    writer.array(command.count)
                    for word in command { writer.bulk(word.span.raw) }
                }
            }
        }
        obsolete = []
    }

    private func answer(_ request: Request, error failure: String?) {
        switch request {
        case .cleanup: return
        case .restore(let key): if failure == nil { stored.append(key) }
        case .probe:
            // Other servers have their own words for an unknown command.
            takesPieces = failure == nil
            guard let failure, !failure.hasPrefix("ERR "), !failure.hasPrefix("NOPERM ") else { return }
            largeKeys = []
        case .piece(let sender, let key):
            sender.acknowledge()
            if failure == nil, let key { stored.append(key) }
            if failure != nil {
                sender.cancel()
                obsolete.insert(sender.partialKey)
            }
        }
        if let failure { fail(failure) }
    }

    /// redis-cli looks for the target's error code in this text.
    private func fail(_ reply: String) { error = error ?? "ERR Target instance replied with error: " + reply }

    /// Consumes the complete replies. Returns false if the link cannot be used further.
    func takeReplies(_ input: inout ByteBuffer, now: Int64) -> Bool {
        var position = 0
        while setupReplies > 0 || !unanswered.isEmpty, position < input.count {
            let reading = ReplyElement.read(input.bytes, at: position)
            if reading == .incomplete, input.count - position < 64 << 10 { break }
            guard case .element(let reply) = reading, [.status, .error, .integer].contains(reply.kind) else {
                return false
            }
            (position, deadline) = (reply.end, isSerializing ? .max : now + timeoutMillis)
            let failure = reply.kind == .error ? input.bytes.extracting(reply.payload).text : nil
            if setupReplies > 0 {
                if let failure { fail(failure) }
                guard reply.kind == .status else { return false }
                setupReplies -= 1
            } else if let request = unanswered.first {
                // Only a DEL is answered with a number.
                if case .cleanup = request {} else if reply.kind == .integer { return false }
                unanswered.removeFirst()
                answer(request, error: failure)
            }
        }
        if position > 0 { input.removePrefix(position) }
        return true
    }
}

/// One core's MIGRATE commands, and the links kept for the next ones.
struct KeyTransfers {
    static let idleLinksMax = 64
    static let idleMillis: Int64 = 10_000

    var active: [UInt64: KeyTransfer] = [:]
    var begun: UInt64 = 0
    var idleLinks: [(destination: KeyTransfer.Destination, link: Link, end: Int64)] = []
    /// The large keys that this core is sending, for MIGRATE, a slot migration or region links.
    var senders: [(sender: KeySender, audience: Journal.Audience)] = []

    var isInUse: Bool { !active.isEmpty || !idleLinks.isEmpty || !senders.isEmpty }
}
