import Wire

/// What is kept of a binary request until its reply comes, and how that reply becomes the response.
package struct BinaryResponse {
    private var opaque: UInt32 = 0
    private var opcode: UInt8 = 0
    private var keyLength: UInt8 = 0
    /// The request was not executed, and the reply means nothing.
    private var refusal: BinaryStatus?

    /// For an error that answers no request.
    init() {}

    init(_ header: BinaryHeader, refusal: BinaryStatus? = nil) {
        (opaque, opcode, keyLength) = (header.opaque, header.opcode, UInt8(clamping: header.keyLength))
        self.refusal = refusal
    }

    /// How many bytes of the session's kept keys are this request's.
    var keptKeyLength: Int {
        refusal == nil && BinaryCommand(opcode: opcode)?.needsKeyKept == true ? Int(keyLength) : 0
    }

    /// - Parameters:
    ///   - mark: the type byte of the RESP reply whose content is `body`.
    ///   - omitted: the length of a value that `body` lacks. The response then lacks it too, at its end.
    func write(
        _ mark: Unicode.Scalar, _ body: RawSpan, omitting omitted: Int, keptKey: RawSpan,
        into out: inout ByteBuffer
    ) {
        guard refusal == nil, let command = BinaryCommand(opcode: opcode) else {
            return write(refusal ?? .unknownCommand, into: &out)
        }
        switch command.operation {
        case .noop, .quit: if !command.isQuiet { write(.success, into: &out) }
        case .version: write(.success, MemcachedProtocol.version, into: &out)
        case .listMechanisms: write(.success, "PLAIN", into: &out)
        case .authenticate where mark == "+": write(.success, "Authenticated", into: &out)
        // Clients take an error among the responses to a multi-get for its end, and would give the values after it to
        // later requests. A miss is safe.
        case _ where mark == "-":
            if !(command.isRetrieval && command.isQuiet) { write(error: body, into: &out) }
        case .flush: if !command.isQuiet { write(.success, into: &out) }
        case .stat: writeStatistics(body, into: &out)
        case .get, .getAndTouch:
            if mark == "$", writeValue(command, body, omitting: omitted, into: &out) { return }
            writeMiss(command, key: keptKey, into: &out)
        default: writeOutcome(command, body, into: &out)
        }
    }

    private func writeMiss(_ command: BinaryCommand, key: RawSpan, into out: inout ByteBuffer) {
        guard !command.isQuiet else { return }
        guard command.returnsKey else { return write(.notFound, into: &out) }
        writeHeader(.notFound, key: key.byteCount, into: &out)
        out.append(key)
    }

    func write(_ discovery: ClusterDiscovery, into out: inout ByteBuffer) {
        let key =
            BinaryCommand(opcode: opcode)?.returnsKey == true ? Array("\(ClusterDiscovery.key)".utf8) : []
        let value = discovery.configuration
        writeHit(key: key.span.raw, flags: 0, value: value.span.raw, cas: 0, into: &out)
    }

    /// A command writes a hit without knowing its request, and `finish` completes it.
    /// - Parameter key: empty unless the request asks for it.
    package static func writeHit(
        key: RawSpan, flags: UInt32, value: RawSpan, cas: UInt64, into out: inout ByteBuffer
    ) {
        BinaryResponse().writeHit(key: key, flags: flags, value: value, cas: cas, into: &out)
    }

    /// The same for a value that has been stored.
    package static func writeStored(cas: UInt64, into out: inout ByteBuffer) {
        BinaryResponse().writeHeader(.success, cas: cas, into: &out)
    }

    /// Makes this request's response of what its command has written from `start` on. That is nothing for a miss.
    func finish(from start: Int, key: RawSpan, in out: inout ByteBuffer) {
        guard let command = BinaryCommand(opcode: opcode) else {
            preconditionFailure("a plain request has a command")
        }
        guard out.count > start else { return writeMiss(command, key: key, into: &out) }
        guard command.isRetrieval || !command.isQuiet else { return out.truncate(to: start) }
        var bytes = out.mutableBytes
        bytes.storeBytes(of: opcode, toByteOffset: start + 1, as: UInt8.self)
        bytes.storeBytes(of: opaque.bigEndian, toByteOffset: start + 12, as: UInt32.self)
    }

    private func writeHit(
        key: RawSpan, flags: UInt32, value: RawSpan, omitting omitted: Int = 0, cas: UInt64,
        into out: inout ByteBuffer
    ) {
        writeHeader(
            .success, extras: 4, key: key.byteCount, value: value.byteCount &+ omitted, cas: cas, into: &out)
        out.append(bigEndian: UInt64(flags), length: 4)
        if !key.isEmpty { out.append(key) }
        out.append(value)
    }

    /// A RESP error keeps its text, unless memcached has words for it.
    func write(error: RawSpan, into out: inout ByteBuffer) {
        let status = BinaryStatus(error: error)
        if status == .outOfMemory || error.extracting(first: 7).spells("noauth ")
            || error.extracting(first: 10).spells("wrongpass ")
        {
            return write(status, into: &out)
        }
        writeHeader(status, value: error.byteCount, into: &out)
        out.append(error)
    }

    /// From `VALUE key flags length cas CR LF data CR LF`. The key may hold any byte. False for a miss.
    private func writeValue(
        _ command: BinaryCommand, _ reply: RawSpan, omitting omitted: Int, into out: inout ByteBuffer
    ) -> Bool {
        let key = 6..<(6 + Int(keyLength))
        guard reply.byteCount > key.upperBound else { return false }
        let rest = reply.from(key.upperBound)
        let line = rest.extracting(first: Self.lineLength(rest))
        var tokens = Tokens()
        guard let flags: UInt32 = tokens.number(in: line), let length: UInt32 = tokens.number(in: line),
            let cas: UInt64 = tokens.number(in: line),
            rest.byteCount + omitted == line.byteCount + Int(length) + 4
        else { return false }
        writeHit(
            key: reply.extracting(command.returnsKey ? key : 0..<0), flags: flags,
            value: rest.from(line.byteCount + 2).extracting(first: Int(length) - omitted), omitting: omitted,
            cas: cas, into: &out)
        return true
    }

    /// From the response to a meta command.
    private func writeOutcome(_ command: BinaryCommand, _ reply: RawSpan, into out: inout ByteBuffer) {
        let line = reply.extracting(first: Self.lineLength(reply))
        var tokens = Tokens()
        let code = line.extracting(tokens.next(in: line) ?? 0..<0)
        guard code.spells("hd") || code.spells("va") else {
            return write(Self.failure(code, of: command.operation), into: &out)
        }
        if command.isQuiet { return }
        var (cas, flags): (UInt64, UInt64) = (0, 0)
        while let token = tokens.next(in: line) {
            let number = Tokens.counter(line.extracting(token).from(1)) ?? 0
            if line.byte(at: token.lowerBound) == UInt8(ascii: "c") { cas = number }
            if line.byte(at: token.lowerBound) == UInt8(ascii: "f") { flags = number }
        }
        switch command.operation {
        case .touch:
            writeHeader(.success, extras: 4, cas: cas, into: &out)
            out.append(bigEndian: flags, length: 4)
        case .increment, .decrement:
            guard let number = Tokens.counter(reply.from(line.byteCount)) else {
                return write(.internalError, into: &out)
            }
            writeHeader(.success, value: 8, cas: cas, into: &out)
            out.append(bigEndian: number, length: 8)
        default: writeHeader(.success, cas: cas, into: &out)
        }
    }

    private static func failure(_ code: RawSpan, of operation: BinaryCommand.Operation) -> BinaryStatus {
        if code.spells("ns") {
            return operation == .add ? .exists : operation == .replace ? .notFound : .notStored
        }
        if code.spells("ex") { return .exists }
        if code.spells("nf") || code.spells("en") { return .notFound }
        return code.spells("client_error") ? .notNumeric : .internalError
    }

    /// One response for each `STAT name value`, and an empty one at the end.
    private func writeStatistics(_ reply: RawSpan, into out: inout ByteBuffer) {
        if reply.spells("error\r\n") { return write(.notFound, into: &out) }
        for (name, value) in StatLines(reply.text).fields {
            writeHeader(.success, key: name.utf8.count, value: value.utf8.count, into: &out)
            out.append(name)
            out.append(value)
        }
        write(.success, into: &out)
    }

    private func write(_ status: BinaryStatus, _ text: StaticString? = nil, into out: inout ByteBuffer) {
        let text = text ?? status.message
        writeHeader(status, value: text.utf8CodeUnitCount, into: &out)
        out.append(text)
    }

    private func writeHeader(
        _ status: BinaryStatus, extras: Int = 0, key: Int = 0, value: Int = 0, cas: UInt64 = 0,
        into out: inout ByteBuffer
    ) {
        let kind = UInt64(BinaryHeader.responseMagic) << 56 | UInt64(opcode) << 48
        out.append(
            bigEndian: kind | UInt64(key) << 32 | UInt64(extras) << 24 | UInt64(status.rawValue), length: 8)
        out.append(bigEndian: UInt64(extras + key + value) << 32 | UInt64(opaque), length: 8)
        out.append(bigEndian: cas, length: 8)
    }

    private static func lineLength(_ text: RawSpan) -> Int {
        var end = 0
        while end < text.byteCount, text.byte(at: end) != 0x0D { end += 1 }
        return end
    }
}
