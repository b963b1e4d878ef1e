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
        /// An HPEXPIREAT for one field.
        case fieldTTL(key: Int, isLast: Bool)
    }

    typealias FieldTTLs = [(field: [UInt8], deadline: UnixMillis)]

    /// No HPEXPIREAT is added while so many requests are unanswered.
    private static let fieldTTLWindow = 1024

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
    /// The field TTLs that are still to be sent, by key. Only Coronet reads those in a RESTORE payload.
    var fieldTTLs: [Int: FieldTTLs] = [:]
    /// Keys with field TTLs whose RESTORE has succeeded. Sent any earlier, HPEXPIREAT could change a key that the target already had.
    private var restored: [Int] = []
    /// The target's reply, if it does not have HPEXPIREAT or does not permit it.
    private(set) var fieldTTLRefusal: String?
    /// Keys that stay here because an HPEXPIREAT has failed for another reason.
    private var incomplete: Set<Int> = []
    var error: String?
    var deadline = Int64.max

    init(_ command: MigrateCommand, keys: KeySelection, for pending: PendingReply) {
        (destination, timeoutMillis) = (command.destination, command.timeoutMillis)
        (keepsKeys, self.keys, self.pending) = (command.options.keepsKeys, keys, pending)
    }

    var isAnswered: Bool {
        unanswered.isEmpty && largeKeys.isEmpty && current == nil && !isSerializing && obsolete.isEmpty
            && restored.isEmpty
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
        fieldTTLs.merge(serialized.fieldTTLs) { $1 }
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

    /// Adds HPEXPIREAT commands for the hashes that the target has restored without their field TTLs.
    func addFieldTTLs(isCluster: Bool) {
        guard let isCoronet = takesPieces, !isSerializing else { return }
        let request = keys.request
        while unanswered.count < Self.fieldTTLWindow, let key = restored.last {
            guard !isCoronet, let (field, deadline) = fieldTTLs[key]?.popLast() else {
                stored.append(restored.removeLast())
                continue
            }
            if fieldTTLRefusal != nil { fieldTTLs[key] = [] }
            let isLast = fieldTTLs[key]?.isEmpty == true
            if isLast { restored.removeLast() }
            if isCluster {
                add(.cleanup) { writer in
                    writer.array(1)
                    writer.bulk("ASKING" as StaticString)
                }
            }
            add(.fieldTTL(key: key, isLast: isLast)) { writer in
                writer.array(6)
                writer.bulk("HPEXPIREAT" as StaticString)
                writer.bulk(request.arguments[key])
                writer.bulk(integer: deadline.rawValue)
                writer.bulk("FIELDS" as StaticString)
                writer.bulk(integer: 1)
                writer.bulk(field.span.raw)
            }
        }
    }

    private func answer(_ request: Request, error failure: String?) {
        switch request {
        case .cleanup: return
        case .restore(let key):
            guard failure == nil else { break }
            if fieldTTLs[key] == nil { stored.append(key) } else { restored.append(key) }
        case .fieldTTL(let key, let isLast):
            if let failure, KeySender.isUnsupported(failure) {
                fieldTTLRefusal = failure
            } else if let failure {
                incomplete.insert(key)
                fail(failure)
            }
            if isLast, !incomplete.contains(key) { stored.append(key) }
            return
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
            // HPEXPIREAT answers with an array of one number.
            if case .element(let header) = reading, header.kind == .array, header.parts == 1,
                case .fieldTTL? = unanswered.first
            {
                position = header.end
                continue
            }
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
                case .cleanup, .fieldTTL: break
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
