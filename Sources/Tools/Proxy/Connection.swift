import Reactor
import Wire

/// The buffers and socket state that clients and backends have in common. After changing them, call `Router.schedule`.
class Connection {
    enum SendingSide { case open, endsWhenSent, ended }

    final var socket: SocketID?
    final var input = ByteBuffer()
    final var output = ByteBuffer()
    /// Lent to the ring.
    final var sending = ByteBuffer()
    /// How often `output` has been handed to the ring.
    final var sendCount = 0
    final var isConnected = false
    final var isScheduled = false
    final var wantsInput = true
    final var isReceiving = false
    final var closesWhenSent = false
    final var sendingSide = SendingSide.open
    /// `sendEnded` is to be called.
    final var awaitsSend = false
    /// The peer reads no more, so `output` is dropped.
    final var discardsOutput = false
    final var isClosed = false
    /// Nil while it is among the `AwakeConnections`. A new one joins them with its first event.
    final var restingBytes: (kept: Int, spare: Int)? = (0, 0)
    final var hasAlarm = false

    final var actsWhenSent: Bool { closesWhenSent || sendingSide == .endsWhenSent }

    /// Its socket is gone. Unanswered requests may keep the object for long.
    func freeBuffers() {
        input.clear(keeping: 0)
        output.clear(keeping: 0)
        sending.clear(keeping: 0)
    }

    func received(_ bytes: RawSpan, _ router: Router) { input.append(bytes) }

    /// Its rest has ended.
    func wake(in router: Router) {}

    /// A send has succeeded or failed while `awaitsSend` was set.
    func sendEnded(_ router: Router) {}

    func peerClosed(_ router: Router) { failed("connection closed", router) }

    /// A send or a receive has failed.
    /// - Parameter mayReceiveMore: The kernel still delivers what it had received, and then reports the end.
    func broke(_ reason: String, mayReceiveMore: Bool, _ router: Router) { failed(reason, router) }

    func failed(_ reason: String, _ router: Router) { isClosed = true }
}

/// Requests in order of arrival.
struct RequestQueue {
    private var items: [Request?] = []
    private var head = 0

    var count: Int { items.count - head }
    var isEmpty: Bool { count == 0 }
    var first: Request? { isEmpty ? nil : items[head] }
    var last: Request? { isEmpty ? nil : items[items.count - 1] }
    var all: [Request] { items[head...].compactMap { $0 } }

    func first(where isWanted: (Request) -> Bool) -> Request? {
        for case let request? in items[head...] where isWanted(request) { return request }
        return nil
    }

    mutating func append(_ request: Request) { items.append(request) }

    mutating func replaceEach(_ replacement: (Request) -> Request) {
        for index in head..<items.count { items[index] = items[index].map(replacement) }
    }

    mutating func removeFirst() {
        items[head] = nil
        head += 1
        guard head >= 32, head >= count else { return }
        items.removeFirst(head)
        head = 0
    }
}

extension ByteBuffer {
    /// Empties the buffer, and frees it if it is large.
    mutating func clear(keeping bytes: Int = 128 << 10) { removeAll(keepingCapacity: capacity <= bytes) }

    mutating func append(contentsOf other: borrowing ByteBuffer) { append(other.bytes) }

    var array: [UInt8] { bytes.copied() }

    @inline(__always)
    mutating func write(_ version: RESPVersion = .v2, _ body: (inout ReplyWriter) -> Void) {
        var writer = ReplyWriter(version: version)
        swap(&writer.buffer, &self)
        body(&writer)
        swap(&writer.buffer, &self)
    }

    /// Encodes a command anew, so that a client's malformed framing never reaches a shared connection.
    mutating func append(command arguments: Arguments) {
        write { writer in
            writer.array(arguments.count)
            for index in 0..<arguments.count { writer.bulk(arguments[index]) }
        }
    }

    mutating func append(words: [[UInt8]]) {
        write { writer in
            writer.array(words.count)
            for word in words { writer.bulk(bytes: word) }
        }
    }

    mutating func append(texts: [String]) { append(words: texts.map { Array($0.utf8) }) }
}

extension ReplyWriter {
    mutating func bulk(bytes: [UInt8]) { bulk(bytes.span.raw) }
}

extension Arguments {
    var words: [[UInt8]] {
        var words: [[UInt8]] = []
        for index in 0..<count { words.append(self[index].copied()) }
        return words
    }
}
