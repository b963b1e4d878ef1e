import Commands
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

    let socket: SocketID
    let ticket: UInt32
    let destination: Destination
    let timeoutMillis: Int64
    let keepsKeys: Bool
    /// Holds the keys' locks.
    let call: MultiCall
    /// Nil until the keys have been serialized.
    var link: Link?
    /// Replies to AUTH and SELECT that are outstanding. No key is sent before they have succeeded.
    var setupReplies = 0
    /// RESTORE commands, and the argument index of each one's key.
    var commands: [UInt8] = []
    var keys: [Int] = []
    var sentBytes = 0
    var replyCount = 0
    /// Those of `keys` that the target has stored.
    var stored: [Int] = []
    var error: String?
    var deadline = Int64.max

    init(
        socket: SocketID, ticket: UInt32, to destination: Destination, timeoutMillis: Int64, keepsKeys: Bool,
        call: MultiCall
    ) {
        (self.socket, self.ticket, self.destination) = (socket, ticket, destination)
        (self.timeoutMillis, self.keepsKeys, self.call) = (timeoutMillis, keepsKeys, call)
    }

    var isAnswered: Bool { replyCount == keys.count }

    /// Consumes the complete replies. Returns false if the link cannot be used further.
    func takeReplies(_ input: inout ByteBuffer, now: Int64) -> Bool {
        var position = 0
        while !isAnswered, position < input.count {
            let reading = ReplyElement.read(input.bytes, at: position)
            if reading == .incomplete, input.count - position < 64 << 10 { break }
            guard case .element(let reply) = reading, reply.kind == .status || reply.kind == .error else {
                return false
            }
            (position, deadline) = (reply.end, now + timeoutMillis)
            if reply.kind == .error, error == nil {
                // redis-cli looks for the target's error code in this text.
                error =
                    "ERR Target instance replied with error: " + input.bytes.extracting(reply.payload).text
            }
            if setupReplies > 0 {
                guard reply.kind == .status else { return false }
                setupReplies -= 1
            } else {
                if reply.kind == .status { stored.append(keys[replyCount]) }
                replyCount += 1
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

    var isInUse: Bool { !active.isEmpty || !idleLinks.isEmpty }
}
