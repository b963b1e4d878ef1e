import Commands
import Keyspace
import Reactor
import Wire

/// One command of a request.
final class Operation {
    let template: Template
    /// The letter case of the name tells the shards' witnesses whose command this is: see `History`.
    var words: [[UInt8]]
    /// Numbers in `KeySpace`, and their places among the words.
    let keys: [Int]
    let keyPlaces: [Int]
    /// The time at which it ran last; nil if it has not.
    var time: (now: UnixMillis, lateMillis: Int32)?

    /// The event at which a shard first ran it.
    var ranAt = Int.max

    func writes(_ key: Int) -> Bool {
        template.writes
            && (template.isForWholeShards
                || zip(keys, keyPlaces).contains { $0 == key && template.words[$1].last?.isLowercase == true })
    }

    init(_ template: Template, words: [[UInt8]], keys: [Int], keyPlaces: [Int]) {
        (self.template, self.words, self.keys, self.keyPlaces) = (template, words, keys, keyPlaces)
    }
}

/// What takes one place in the serial history: a command, a transaction or a script, or the removal of a key by the node.
final class Request: CustomStringConvertible {
    enum Form {
        case command, transaction, script, message
        /// It concerns no key that is judged.
        case other
        /// - Parameter deadline: nil for an eviction.
        case removal(key: Int, database: Int, deadline: UnixMillis?)
    }

    let form: Form
    let operations: [Operation]
    /// The commands that are sent for it.
    let wire: [[[UInt8]]]
    var replies: [Reply] = []
    unowned var client: Client?
    /// The WATCH before a transaction.
    var watch: (request: Request, key: Int)?
    /// A WATCH in an earlier pipeline, of a key that the transaction need not use.
    var earlyWatch: (request: Request, key: Int)?
    /// Set if its command stands behind CLIENT REPLY OFF or SKIP: the one reply that it gets.
    var onlyReply: Reply?
    /// It belongs to a `Burst` whose commands store far more than they send.
    var isGrowingBurst = false
    /// What each of its commands costs.
    var costNanos: UInt64 = 0

    /// Events are counted: when it was sent, began to run, and was answered.
    var (sentAt, ranAt, answeredAt) = (0, Int.max, Int.max)
    /// When a shard has last run it, if it may block.
    var lastTriedAt = 0
    /// From this event on a client knows that it has run.
    var knownAt = Int.max
    /// It comes before all requests that are sent after this event.
    var dueAt = Int.max
    var sent = (instant: Instant.past, wallMillis: Int64(0))
    /// By how many bytes it has made the shards grow.
    var growth = 0
    /// The expiries, while it ran, of keys that it has written. It may have given them their deadlines itself.
    var expiries: [Request] = []
    /// What it has changed in the serial history.
    var versions: [(place: Place, version: Int)] = []

    init(_ form: Form, _ operations: [Operation] = [], wire: [[[UInt8]]] = []) {
        (self.form, self.operations, self.wire) = (form, operations, wire)
    }

    convenience init(_ words: String...) { self.init(words) }
    convenience init(_ words: [String]) { self.init(.other, wire: [words.map { Array($0.utf8) }]) }

    var writes: Bool { operations.contains { $0.template.writes } }

    var byteCount: Int { wire.joined().reduce(0) { $0 + $1.count } }

    var database: Int? {
        if case .removal(_, let database, _) = form { database } else { client?.database }
    }

    /// It may wait for data, and then runs more than once.
    var mayBlock: Bool { if case .command = form { operations[0].template.blocks } else { false } }

    /// The error that it has got in place of running.
    var refusal: String? {
        replies.last?.errorCode.flatMap { Self.refusals.contains($0) ? $0 : nil }
    }

    static let refusals: Set = ["BUSY", "OOM", "EXECABORT"]

    var description: String {
        if case .removal(let key, let database, let deadline) = form {
            let cause = deadline.map { "expiry at \($0.rawValue)" } ?? "eviction"
            return "the \(cause) of key number \(key) in database \(database) (ran #\(ranAt))"
        }
        let all = operations.isEmpty ? wire : operations.map(\.words)
        let commands = all.map { $0.map(\.summary).joined(separator: " ") }.joined(separator: "; ")
        let time =
            operations.lazy.compactMap(\.time).first.map { " at \($0.now.rawValue)+\($0.lateMillis)" } ?? ""
        let answer = replies.last.map { "answered #\(answeredAt): \($0.summary)" } ?? "not answered"
        return
            "client \(client?.number ?? -1)'s \(form) `\(commands)` (sent #\(sentAt), ran #\(ranAt == .max ? 0 : ranAt)\(time), \(answer))"
    }
}
