import Commands
import Hooks
import Keyspace
import Links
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

    let pending: PendingReply
    let destination: Destination
    let timeoutMillis: Int64
    let keepsKeys: Bool
    let keys: KeySelection
    /// Node's handle of the keys' locks.
    var locks: (any Sendable)?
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
    /// Hashes with field TTLs that have been sent in Redis's encoding, and those of them that get a second try in Valkey's.
    private var keysWithFieldTTLs: Set<Int> = []
    private(set) var keysForValkey: Set<Int> = []
    var error: String?
    var deadline = Int64.max

    init(_ command: MigrateCommand, keys: KeySelection, for pending: PendingReply) {
        (destination, timeoutMillis) = (command.destination, command.timeoutMillis)
        (keepsKeys, self.keys, self.pending) = (command.options.keepsKeys, keys, pending)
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

    func add(_ serialized: SerializedKeys) {
        if commands.isEmpty { commands = serialized.commands } else { commands += serialized.commands }
        unanswered += serialized.found.map { .restore($0) }
        largeKeys += serialized.large
        keysWithFieldTTLs.formUnion(serialized.withFieldTTLs)
    }

    /// Takes the large key that was being serialized whole.
    func addLarge(_ serialized: SerializedKeys, now: Int64) {
        add(serialized)
        (isSerializing, deadline) = (false, now + timeoutMillis)
    }

    /// Sends a part of `commands`, because the timeout bounds each wait for progress and not the whole transfer.
    func sendSome(on link: Link, now: Int64, _ links: inout Links) {
        let (all, partBytes) = (commands, 512 << 10)
        guard sentBytes < all.count, link.unsentBytes <= partBytes else { return }
        let end = min(all.count, sentBytes + partBytes)
        links.send(all.span.raw.extracting(sentBytes..<end), on: link)
        (sentBytes, deadline) = (end, now + timeoutMillis)
        // What has been sent is dropped once it is the larger part.
        guard end == all.count || current != nil && 2 * end > all.count else { return }
        (commands, sentBytes) = (Array(all[end...]), 0)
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
        case .restore(let key):
            guard let failure else { return stored.append(key) }
            let isUnreadable =
                failure.hasPrefix("ERR DUMP payload") || failure.hasPrefix("ERR Bad data format")
            guard isUnreadable, keysWithFieldTTLs.contains(key), keysForValkey.insert(key).inserted else {
                break
            }
            // Coronet reads either encoding, so this target takes no pieces.
            takesPieces = false
            return largeKeys.append(key)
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
                switch request {
                case .cleanup: break
                case .restore, .probe, .piece: if reply.kind == .integer { return false }
                }
                unanswered.removeFirst()
                answer(request, error: failure)
            }
        }
        if position > 0 { input.removePrefix(position) }
        return true
    }
}
