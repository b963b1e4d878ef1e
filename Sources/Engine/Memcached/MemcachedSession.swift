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
        case login, silentLogin
        /// The answer is known, whatever the reply.
        case failure(RequestError), version, noop, ok, binaryRefusal
    }

    var needsLogin: Bool
    /// QUIT has been emitted; further input is ignored.
    var hasEnded = false
    var isAtStart = true
    /// The start of an incomplete request.
    var pending = ByteBuffer()
    /// How much of it is known to hold no line end, and its full length once that is known.
    var searched = 0
    var needed = 0
    /// Bytes of a refused data block that are still to come.
    var skipping = 0
    /// The opcode and the opaque field of a binary request, which its refusal repeats.
    var binary: (opcode: UInt8, opaque: UInt64) = (0, 0)

    var expected: [Expectation] = []
    private var answered = 0
    /// An error has ended the current retrieval; its remaining replies are dropped.
    private var hasRetrievalFailed = false

    /// - Parameter needsLogin: the first `set` carries credentials, and becomes AUTH.
    package init(needsLogin: Bool) { self.needsLogin = needsLogin }

    /// Bytes received of an incomplete request.
    package var pendingBytes: Int { pending.count }
    /// Bytes of memory held.
    package var capacity: Int { pending.capacity + expected.capacity }

    /// Appends the Memcached text for whole RESP2 replies, which come in the order of the commands. An error that answers
    /// no command, such as the refusal of the connection, is passed on.
    package mutating func translateReplies(_ replies: RawSpan, into text: inout ByteBuffer) {
        var start = 0
        while start < replies.byteCount {
            let mark = Unicode.Scalar(replies.byte(at: start))
            var end = start + 1
            while end < replies.byteCount, replies.byte(at: end) != 0x0D { end += 1 }
            var body = (start + 1)..<end
            if mark == "$", let length = Decimal.parse(replies.extracting(body)), length >= 0,
                length <= replies.byteCount - end - 2
            {
                body = (end + 2)..<(end + 2 + Int(length))
            }
            answer(mark, replies.extracting(body), into: &text)
            start = body.upperBound + 2
        }
        if answered == expected.count {
            expected.removeAll(keepingCapacity: expected.capacity <= 4096)
            answered = 0
        } else if answered > expected.count / 2 {
            expected.removeFirst(answered)
            answered = 0
        }
    }

    private mutating func answer(_ mark: Unicode.Scalar, _ body: RawSpan, into text: inout ByteBuffer) {
        guard answered < expected.count else { return Self.relay(mark, body, into: &text) }
        let expectation = expected[answered]
        answered += 1
        switch expectation {
        case .text: Self.relay(mark, body, into: &text)
        case .value, .lastValue:
            if !hasRetrievalFailed { Self.relay(mark, body, into: &text) }
            if mark == "-" { hasRetrievalFailed = true }
            guard case .lastValue = expectation else { return }
            if !hasRetrievalFailed { text.appendLine("END") }
            hasRetrievalFailed = false
        case .silence: break
        case .silentLogin: needsLogin = mark == "-"
        case .login:
            needsLogin = mark == "-"
            text.appendLine(needsLogin ? "CLIENT_ERROR authentication failure" : "STORED")
        case .failure(let error): text.appendLine(error.text)
        case .version:
            text.append("VERSION " as StaticString)
            text.appendLine(MemcachedProtocol.version)
        case .noop: text.appendLine("MN")
        case .ok: text.appendLine("OK")
        case .binaryRefusal: refuseBinary(into: &text)
        }
    }

    private static func relay(_ mark: Unicode.Scalar, _ body: RawSpan, into text: inout ByteBuffer) {
        if mark == "$" { return text.append(body) }
        if mark == "-" {
            // Clients recognise these two by their text.
            if body.extracting(first: 7).spells("noauth ") {
                return text.appendLine("CLIENT_ERROR unauthenticated")
            }
            if body.extracting(first: 4).spells("oom ") {
                return text.appendLine("SERVER_ERROR out of memory storing object")
            }
            text.append("SERVER_ERROR " as StaticString)
        }
        text.append(body)
        text.appendLine("")
    }

    /// A binary response with the status "not supported".
    ///
    ///     | 0x81 | opcode | 0, 4 bytes | status, 2 | body length, 4 | opaque, 4 | CAS, 8 | message |
    private func refuseBinary(into text: inout ByteBuffer) {
        let message: StaticString = "The binary protocol is not supported: use the text or meta protocol"
        text.append(
            [0x81, binary.opcode, 0, 0, 0, 0, 0, 0x83, 0, 0, 0, UInt8(message.utf8CodeUnitCount)] as [UInt8])
        text.append(word: binary.opaque, length: 4)
        text.append(word: 0, length: 8)
        text.append(message)
    }
}

extension ByteBuffer {
    /// Appends the text and CR LF.
    package mutating func appendLine(_ text: StaticString) {
        append(text)
        append(word: 0x0A0D, length: 2)
    }
}
