import Wire

// Retrievals become the commands of the text protocol's `gets` and `gats`. The other commands on keys become meta commands,
// which can compare and return a CAS token.
extension MemcachedSession {
    /// Returns how many bytes it has used of the first request; nil if that is incomplete.
    mutating func translateBinary(_ bytes: RawSpan, _ valueBytesMax: Int, _ out: inout ReplyWriter) -> Int? {
        guard bytes.byte(at: 0) == BinaryHeader.requestMagic else {
            quit(.silence, &out)
            return 0
        }
        guard bytes.byteCount >= BinaryHeader.byteCount else { return nil }
        let header = BinaryHeader(bytes)
        let command = BinaryCommand(opcode: header.opcode)
        // After a malformed request, nobody knows where the next one starts.
        guard header.valueLength >= 0, header.keyLength <= MemcachedProtocol.keyBytesMax,
            command?.accepts(header) != false
        else {
            quit(
                .binary(BinaryResponse(header, refusal: header.valueLength < 0 ? .unknownCommand : .invalid)),
                &out)
            return 0
        }
        if needsLogin, header.valueLength > BeforeLogin.memcachedBytesMax {
            quit(.binary(BinaryResponse(header, refusal: .tooLarge)), &out)
            return 0
        }
        guard let command else {
            answerLocally(.binary(BinaryResponse(header, refusal: .unknownCommand)), &out)
            skipping = header.end
            return 0
        }
        let isTooLarge = header.valueLength > valueBytesMax && !needsLogin
        needed = isTooLarge ? header.valueStart : header.end
        guard bytes.byteCount >= needed else { return nil }
        let key = bytes.extracting(header.keyStart..<header.valueStart)
        if isTooLarge {
            if command.operation == .set { removeOverwritten(key, &out) }
            answerLocally(.binary(BinaryResponse(header, refusal: .tooLarge)), &out)
            tooLargeCount += 1
            skipping = header.valueLength
        } else {
            translate(
                command, header, extras: bytes.extracting(BinaryHeader.byteCount..<header.keyStart), key: key,
                value: bytes.extracting(header.valueStart..<header.end), &out)
        }
        return needed
    }

    private mutating func translate(
        _ command: BinaryCommand, _ header: BinaryHeader, extras: RawSpan, key: RawSpan, value: RawSpan,
        _ out: inout ReplyWriter
    ) {
        if needsLogin, command.needsLogin {
            // A quiet retrieval is a miss, as after any other error.
            let refusal = Expectation.binary(BinaryResponse(header, refusal: .authenticationFailure))
            return answerLocally(command.isRetrieval && command.isQuiet ? .silence : refusal, &out)
        }
        if discovery != nil, command.operation == .get, key.spells(ClusterDiscovery.key, foldingCase: false) {
            return answerLocally(.binaryDiscovery(BinaryResponse(header)), &out)
        }
        let response = Expectation.binary(BinaryResponse(header))
        if command.needsKeyKept { keptKeys.append(key) }
        switch command.operation {
        case .get:
            beginItem(command.isQuiet ? 4 : 3, .read, key, "gets", response, &out)
            if command.isQuiet { out.bulk("q" as StaticString) }
        case .getAndTouch:
            beginItem(4, .alter, key, "gats", response, &out)
            out.bulk(integer: Int64(extras.bigEndian(at: 0, length: 4)))
        case .touch:
            beginItem(4, .alter, key, "mg", response, &out)
            out.shortBulk { $0.appendFlag("B f c T", extras.bigEndian(at: 0, length: 4)) }
        case .set, .add, .replace, .append, .prepend:
            beginItem(5, .store, key, "ms", response, &out)
            out.shortBulk { Self.appendStorageOptions(command.operation, header, extras, to: &$0) }
            out.bulk(value)
        case .delete:
            beginItem(4, .alter, key, "md", response, &out)
            out.shortBulk { if header.cas != 0 { $0.appendFlag("C", header.cas) } }
        case .increment, .decrement:
            beginItem(4, .store, key, "ma", response, &out)
            out.shortBulk { Self.appendCounterOptions(command.operation, header, extras, to: &$0) }
        case .flush: flush(after: Int64(extras.bigEndian(at: 0, length: extras.byteCount)), response, &out)
        case .stat:
            begin(key.isEmpty ? 1 : 2, "MCSTATS", response, &out)
            if !key.isEmpty { out.bulk(key) }
        case .noop, .version, .listMechanisms: answerLocally(response, &out)
        case .quit: quit(response, &out)
        case .authenticate, .continueAuthentication:
            // PLAIN has no second step.
            guard command.operation == .authenticate, key.spells("plain"), let login = Self.plainLogin(value)
            else {
                return answerLocally(.binary(BinaryResponse(header, refusal: .authenticationFailure)), &out)
            }
            begin(3, "AUTH", response, &out)
            out.bulk(value.extracting(login.user))
            out.bulk(value.extracting(login.password))
        }
    }

    private mutating func beginItem(
        _ words: Int, _ access: ItemRequest.Access, _ key: RawSpan, _ verb: StaticString,
        _ expectation: Expectation, _ out: inout ReplyWriter
    ) {
        begin(words, access.command, expectation, &out)
        out.bulk(key)
        out.bulk(verb)
    }

    /// The extras are `| client flags, 4 | exptime, 4 |`, or empty.
    static func appendStorageOptions(
        _ operation: BinaryCommand.Operation, _ header: BinaryHeader, _ extras: RawSpan,
        to text: inout ByteBuffer
    ) {
        Decimal.append(UInt64(header.valueLength), to: &text)
        // With a CAS token, `add` compares it as the other two do.
        let mode: StaticString =
            switch operation {
            case .add: header.cas == 0 ? " B c ME" : " B c MR"
            case .replace: " B c MR"
            case .append: " B c MA"
            case .prepend: " B c MP"
            default: " B c"
            }
        text.append(mode)
        if header.cas != 0 { text.appendFlag(" C", header.cas) }
        guard !extras.isEmpty else { return }
        text.appendFlag(" F", extras.bigEndian(at: 0, length: 4))
        text.appendFlag(" T", extras.bigEndian(at: 4, length: 4))
    }

    /// The extras are `| delta, 8 | initial value, 8 | exptime, 4 |`. An `exptime` of all ones forbids creating the key.
    private static func appendCounterOptions(
        _ operation: BinaryCommand.Operation, _ header: BinaryHeader, _ extras: RawSpan,
        to text: inout ByteBuffer
    ) {
        text.appendFlag(operation == .increment ? "v c D" : "v c MD D", extras.bigEndian(at: 0, length: 8))
        if header.cas != 0 { text.appendFlag(" C", header.cas) }
        let exptime = extras.bigEndian(at: 16, length: 4)
        guard exptime != UInt64(UInt32.max) else { return }
        text.appendFlag(" J", extras.bigEndian(at: 8, length: 8))
        text.appendFlag(" N", exptime)
    }

    /// Reads `identity NUL user NUL password` (RFC 4616). Nil if it is malformed, or asks to act as another user.
    private static func plainLogin(_ message: RawSpan) -> (user: Range<Int>, password: Range<Int>)? {
        var ends: [Int] = []
        for index in 0..<message.byteCount where ends.count < 2 && message.byte(at: index) == 0 {
            ends.append(index)
        }
        guard ends.count == 2 else { return nil }
        let user = (ends[0] + 1)..<ends[1]
        guard ends[0] == 0 || message.extracting(0..<ends[0]).isEqual(to: message.extracting(user)) else {
            return nil
        }
        return (user, (ends[1] + 1)..<message.byteCount)
    }
}

extension ByteBuffer {
    fileprivate mutating func appendFlag(_ prefix: StaticString, _ number: UInt64) {
        append(prefix)
        Decimal.append(number, to: &self)
    }
}
