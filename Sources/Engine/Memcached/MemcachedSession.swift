import Wire

/// Translates one client's Memcached requests to RESP, and the RESP replies back.
///
/// Every request becomes at least one command, PING if the session knows the answer itself. So the limits that the
/// caller puts on a RESP pipeline also bound the queue of expected replies.
package struct MemcachedSession: ~Copyable {
    /// What becomes of a RESP reply.
    enum Expectation {
        /// Its text is the answer.
        case text
        /// One key of a retrieval; END follows the last.
        case value, lastValue
        case silence
        /// The next command's reply is the answer, unless this one fails.
        case errorForNext
        case login
        /// The replies to a `KeyListing`.
        case pages
        /// The answer is known, whatever the reply.
        case failure(RequestError), version, noop, ok, end
        case binary(BinaryResponse)
        case discovery(asValue: Bool), binaryDiscovery(BinaryResponse)
    }

    /// Whether the client has logged in. Only the caller can know, since it runs the commands.
    package enum Login {
        /// It has, or it need not.
        case done
        /// It has not. One request is translated: `set` as AUTH, and whatever needs a login as a refusal.
        case missing
        /// It has not, but an earlier command has yet to run. Nothing is translated.
        case undecided

        package init(isDone: Bool, hasCommandsLeft: Bool) {
            self = isDone ? .done : hasCommandsLeft ? .undecided : .missing
        }
    }

    /// For `stampede-prefix`: the first command of a `get` of several keys names the others; see `laterKeys`.
    package var namesLaterKeys = false
    /// Set on the proxy.
    package var discovery: ClusterDiscovery?
    /// As of the current call of `translateRequests`.
    var needsLogin = false
    /// Input is left that may hold whole requests. The caller translates again once the commands so far have run.
    package internal(set) var holdsRequests = false
    /// QUIT has been emitted; further input is ignored.
    var hasEnded = false
    /// The first byte of a connection decides; nil before it.
    var isBinary: Bool?
    /// From `pendingStart` on: the start of an incomplete request, or the requests that it holds.
    var pending = ByteBuffer()
    var pendingStart = 0
    /// What `pending` was until its last request became complete.
    var spent = ByteBuffer()
    /// How much of it is known to hold no line end, and its full length once that is known.
    var searched = 0
    var needed = 0
    /// Bytes of a refused data block that are still to come.
    var skipping = 0
    /// Values that were refused for their size since `takeTooLargeCount`.
    var tooLargeCount: UInt64 = 0

    /// The bytes at the start of the client's output that are in its own protocol already.
    var finalBytes = 0
    var expected: [Expectation] = []
    private var answered = 0
    /// The keys that binary responses have to repeat, end to end, and how many of their bytes are answered.
    var keptKeys = ByteBuffer()
    private var answeredKeyBytes = 0
    /// An error has ended the current retrieval; its remaining replies are dropped.
    private var hasRetrievalFailed = false

    package init() {}

    /// Bytes received that are not translated yet.
    package var pendingBytes: Int { pending.count - pendingStart }
    /// The full length of an incomplete request; 0 until it is known.
    package var arrivingLength: Int { needed }
    /// Bytes of memory held.
    package var capacity: Int {
        pending.capacity + expected.capacity * MemoryLayout<Expectation>.stride + keptKeys.capacity
    }

    /// Lends the memory of an incomplete request, with the bytes that it holds once that is complete.
    package mutating func preparePending(_ body: (inout ByteBuffer, _ total: Int) -> Void) {
        body(&pending, pendingStart + needed)
    }

    package mutating func takeSpentBuffer() -> ByteBuffer { exchange(&spent, with: ByteBuffer()) }

    package mutating func takeTooLargeCount() -> UInt64 { exchange(&tooLargeCount, with: 0) }

    /// Appends the Memcached responses for whole RESP2 replies, which come in the order of the commands. An error that answers
    /// no command, such as the refusal of the connection, is passed on.
    package mutating func translateReplies(_ replies: RawSpan, into text: inout ByteBuffer) {
        var none: [OmittedValue] = []
        translateReplies(replies, omitting: &none, into: &text)
    }

    /// The same for replies that lack some values. Those are in order, and get their places in `text`.
    package mutating func translateReplies(
        _ replies: RawSpan, omitting values: inout [OmittedValue], into text: inout ByteBuffer
    ) {
        var (start, value) = (0, 0)
        var nextOffset = values.first?.offset ?? .max
        while start < replies.byteCount {
            let mark = Unicode.Scalar(replies.byte(at: start))
            var (end, length) = (start &+ 1, 0)
            while end < replies.byteCount, case let byte = replies.byte(at: end), byte != 0x0D {
                length =
                    byte &- 0x30 <= 9 && length >= 0 && length < 1 << 40
                    ? length &* 10 &+ Int(byte &- 0x30) : -1
                end &+= 1
            }
            if mark == "$", nextOffset <= end &+ 2 &+ length {
                let bodyEnd = end + 2 + length - values[value].byteCount
                let count = text.count
                answer(
                    mark, replies.extracting(end + 2..<bodyEnd), omitting: values[value].byteCount,
                    into: &text)
                let offset = speaksBinary ? text.count : count + nextOffset - (end + 2)
                values[value].offset = text.count > count ? offset : nil
                (start, value) = (bodyEnd + 2, value + 1)
                nextOffset = values.dropFirst(value).first?.offset ?? .max
                continue
            }
            var body = (start &+ 1)..<end
            if mark == "$", length >= 0, length <= replies.byteCount &- end &- 2 {
                body = (end &+ 2)..<(end &+ 2 &+ length)
            }
            answer(mark, replies.extracting(body), into: &text)
            start = body.upperBound + 2
        }
        if answeredKeyBytes > keptKeys.count / 2 {
            keptKeys.removePrefix(exchange(&answeredKeyBytes, with: 0))
            if keptKeys.isEmpty { keptKeys.removeAll(keepingCapacity: keptKeys.capacity <= 4096) }
        }
        if answered == expected.count {
            expected.removeAll(keepingCapacity: expected.capacity <= 1024)
            answered = 0
        } else if answered > expected.count / 2 {
            expected.removeFirst(answered)
            answered = 0
        }
    }

    @inline(__always)
    private mutating func answer(
        _ mark: Unicode.Scalar, _ body: RawSpan, omitting omitted: Int = 0, into text: inout ByteBuffer
    ) {
        guard answered < expected.count else {
            if isBinary == true { return BinaryResponse().write(error: body, into: &text) }
            return Self.relay(mark, body, into: &text)
        }
        let expectation = expected[answered]
        answered += 1
        switch expectation {
        case .text: Self.relay(mark, body, into: &text)
        case .pages:
            Self.relay(mark, body, into: &text)
            if mark != "-", KeyListing.isPage(body) { answered -= 1 }
        case .value, .lastValue:
            if !hasRetrievalFailed { Self.relay(mark, body, into: &text) }
            if mark == "-" { hasRetrievalFailed = true }
            guard case .lastValue = expectation else { return }
            if !hasRetrievalFailed { text.appendLine("END") }
            hasRetrievalFailed = false
        case .silence: break
        case .errorForNext: if mark == "-" { answerInPlaceOfNext(error: body, into: &text) }
        case .login: text.appendLine(mark == "-" ? "CLIENT_ERROR authentication failure" : "STORED")
        case .failure(let error): text.appendLine(error.text)
        case .version:
            text.append("VERSION " as StaticString)
            text.appendLine(MemcachedProtocol.version)
        case .noop: text.appendLine("MN")
        case .ok: text.appendLine("OK")
        case .end: text.appendLine("END")
        case .discovery(let asValue): discovery?.write(asValue: asValue, into: &text)
        case .binaryDiscovery(let response): if let discovery { response.write(discovery, into: &text) }
        case .binary(let response):
            let key = answeredKeyBytes..<(answeredKeyBytes + response.keptKeyLength)
            answeredKeyBytes = key.upperBound
            response.write(
                mark, body, omitting: omitted, keptKey: keptKeys.bytes.extracting(key), into: &text)
        }
    }

    @inline(never)
    private mutating func answerInPlaceOfNext(error: RawSpan, into text: inout ByteBuffer) {
        answered -= 1
        expected[answered] = exchange(&expected[answered + 1], with: .silence)
        answer("-", error, into: &text)
    }

    @inline(__always)
    private static func relay(_ mark: Unicode.Scalar, _ body: RawSpan, into text: inout ByteBuffer) {
        if mark == "$" { text.append(body) } else { relayLine(mark, body, into: &text) }
    }

    @inline(never)
    private static func relayLine(_ mark: Unicode.Scalar, _ body: RawSpan, into text: inout ByteBuffer) {
        if mark == "-" {
            // Clients recognise these by their text.
            if body.extracting(first: 7).spells("noauth ") {
                return text.appendLine(RequestError.unauthenticated.text)
            }
            if body.extracting(first: 4).spells("oom ") {
                return text.appendLine("SERVER_ERROR out of memory storing object")
            }
            if body.extracting(first: 29).spells("err unknown command 'flushdb'")
                || body.spells("err flushdb is disabled or renamed")
            {
                return text.appendLine("CLIENT_ERROR flush_all not allowed")
            }
            text.append("SERVER_ERROR " as StaticString)
        }
        text.append(body)
        text.appendLine("")
    }
}

extension ByteBuffer {
    /// Appends the text and CR LF.
    @inlinable @inline(__always)
    package mutating func appendLine(_ text: StaticString) {
        append(text)
        append(word: 0x0A0D, length: 2)
    }
}
