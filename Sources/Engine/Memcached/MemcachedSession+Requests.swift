import Wire

extension MemcachedSession {
    /// Takes the next piece of the client's input and appends the RESP commands of the requests that it completes. The
    /// result does not depend on how the input is cut.
    package mutating func translateRequests(
        _ bytes: RawSpan, valueBytesMax: Int, login: Login, into commands: inout ByteBuffer
    ) {
        guard login != .undecided else {
            if !hasEnded { pending.append(bytes) }
            return holdsRequests = !pending.isEmpty
        }
        (needsLogin, holdsRequests) = (login == .missing, false)
        var out = ReplyWriter()
        swap(&out.buffer, &commands)
        if pending.isEmpty {
            let used = translateAll(bytes, valueBytesMax, &out)
            if used < bytes.byteCount { pending.append(bytes.from(used)) }
        } else {
            var input = ByteBuffer()
            swap(&input, &pending)
            input.append(bytes)
            let rest = input.count - pendingStart
            let used = rest < needed ? 0 : translateAll(input.bytes.from(pendingStart), valueBytesMax, &out)
            pendingStart += used
            if used == 0 || holdsRequests && pendingStart < rest {
                swap(&input, &pending)
            } else {
                if used < rest { pending.append(input.bytes.from(pendingStart)) }
                pendingStart = 0
                spent = consume input
            }
        }
        swap(&out.buffer, &commands)
    }

    /// Returns the number of bytes used.
    private mutating func translateAll(_ bytes: RawSpan, _ valueBytesMax: Int, _ out: inout ReplyWriter)
        -> Int
    {
        var used = 0
        while !hasEnded {
            let skipped = min(skipping, bytes.byteCount - used)
            (used, skipping) = (used + skipped, skipping - skipped)
            guard used < bytes.byteCount, let length = translateOne(bytes.from(used), valueBytesMax, &out)
            else {
                return used
            }
            (used, searched, needed) = (used + length, 0, 0)
            if needsLogin, !hasEnded {
                holdsRequests = used < bytes.byteCount
                return used
            }
        }
        return bytes.byteCount
    }

    /// Returns the length of the first request; nil if it is incomplete.
    private mutating func translateOne(_ bytes: RawSpan, _ valueBytesMax: Int, _ out: inout ReplyWriter)
        -> Int?
    {
        if isBinary == nil { isBinary = bytes.byte(at: 0) == BinaryHeader.requestMagic }
        if isBinary == true { return translateBinary(bytes, valueBytesMax, &out) }
        let lineBytesMax = needsLogin ? BeforeLogin.memcachedBytesMax : MemcachedProtocol.lineBytesMax
        let limit = min(bytes.byteCount, lineBytesMax)
        let end = bytes.extracting(first: limit).firstLineFeed(from: searched)
        searched = end
        if end >= lineBytesMax {
            quit(.failure(.lineTooLong), &out)
            return end
        }
        guard end < limit else { return nil }
        let line = bytes.extracting(first: end > 0 && bytes.byte(at: end - 1) == 0x0D ? end - 1 : end)
        var tokens = Tokens()
        let name = line.extracting(tokens.next(in: line) ?? 0..<0)
        let rest = line.from(tokens.position)
        switch ItemVerb(name) {
        case nil: translateServerCommand(name, rest, &out)
        case .get, .gets: translateRetrieval(name, rest, touches: false, &out)
        case .gat, .gats: translateRetrieval(name, rest, touches: true, &out)
        case let verb?:
            needed = end + 1
            needed += translateItem(verb, name, rest, following: bytes.from(end + 1), valueBytesMax, &out)
            return needed <= bytes.byteCount ? needed : nil
        }
        return end + 1
    }

    /// Holds 1,024 keys of any length, and is below every `proto-max-bulk-len`.
    private static var laterKeysBytesMax: Int { 256 << 10 }

    /// The keys after the `q` in the options of a `get`. Their commands follow this one.
    package static func laterKeys(options: RawSpan) -> [[UInt8]] {
        var (tokens, keys) = (Tokens(), [[UInt8]]())
        _ = tokens.next(in: options)
        while let key = tokens.next(in: options) { keys.append(options.extracting(key).copied()) }
        return keys
    }

    /// One command per key, since the keys may belong to different cores or nodes.
    private mutating func translateRetrieval(
        _ name: RawSpan, _ rest: RawSpan, touches: Bool, _ out: inout ReplyWriter
    ) {
        var tokens = Tokens()
        let exptime: Int64? = touches ? tokens.number(in: rest) : 0
        guard var key = tokens.next(in: rest) else { return answerLocally(.failure(.unknown), &out) }
        guard let exptime else { return answerLocally(.failure(.exptime), &out) }
        guard !needsLogin else { return answerLocally(.failure(.unauthenticated), &out) }
        let (place, count) = (out.place(), expected.count)
        var ahead = tokens
        let isBatch = ahead.next(in: rest) != nil
        if discovery != nil, !isBatch, name.spells("get"),
            rest.extracting(key).spells(ClusterDiscovery.key, foldingCase: false)
        {
            return answerLocally(.discovery(asValue: true), &out)
        }
        while key.count <= MemcachedProtocol.keyBytesMax {
            out.array(touches || isBatch ? 4 : 3)
            out.bulk((touches ? ItemRequest.Access.alter : .read).command)
            out.bulk(rest.extracting(key))
            out.bulk(name)
            if touches {
                out.bulk(integer: exptime)
            } else if isBatch, namesLaterKeys, expected.count == count,
                rest.byteCount <= Self.laterKeysBytesMax
            {
                let options = [UInt8(ascii: "q")] + rest.from(key.upperBound).copied()
                out.bulk(options.span.raw)
            } else if isBatch {
                out.bulk("q" as StaticString)
            }
            guard let next = tokens.next(in: rest) else { return expected.append(.lastValue) }
            expected.append(.value)
            key = next
        }
        out.discard(from: place)
        expected.removeSubrange(count...)
        answerLocally(.failure(.format), &out)
    }

    /// Returns how many of the `following` bytes belong to the request. If fewer are there, nothing has been emitted.
    private mutating func translateItem(
        _ verb: ItemVerb, _ name: RawSpan, _ rest: RawSpan, following: RawSpan, _ valueBytesMax: Int,
        _ out: inout ReplyWriter
    ) -> Int {
        var tokens = Tokens()
        let key = rest.extracting(tokens.next(in: rest) ?? 0..<0)
        let options = rest.from(min(tokens.position + 1, rest.byteCount))
        let length = Self.dataLength(verb, options)
        let blockBytes = length.map { $0 + 2 } ?? 0
        let isSilent = !verb.isMeta && Tokens.survey(options).isSilent
        if needsLogin, length ?? 0 > BeforeLogin.memcachedBytesMax {
            quit(.failure(.tooLarge), &out)
            return 0
        }
        do throws(RequestError) {
            guard !key.isEmpty else { throw .unknown }
            let request = try ItemRequest(verb, options: options)
            guard !request.isBinary else { throw .invalidFlag }
            guard key.byteCount <= MemcachedProtocol.keyBytesMax else { throw .format }
            guard let decoded = request.has("b") ? Base64.decode(key) : [] else { throw .keyEncoding }
            if let length, length > valueBytesMax, !needsLogin {
                if request.removesOnFailure {
                    if decoded.isEmpty {
                        removeOverwritten(key, &out)
                    } else {
                        removeOverwritten(decoded.span.raw, &out)
                    }
                }
                tooLargeCount += 1
                throw .tooLarge
            }
            guard following.byteCount >= blockBytes else { return blockBytes }
            if let length, !following.extracting(length..<blockBytes).spells("\r\n") { throw .chunk }
            let data = following.extracting(first: length ?? 0)
            if needsLogin {
                if verb == .set {
                    try logIn(data, isSilent: isSilent, &out)
                } else {
                    answerLocally(isSilent ? .silence : .failure(.unauthenticated), &out)
                }
                return blockBytes
            }
            begin(length == nil ? 4 : 5, request.access.command, isSilent ? .silence : .text, &out)
            if decoded.isEmpty { out.bulk(key) } else { out.bulk(decoded.span.raw) }
            out.bulk(name)
            out.bulk(options)
            if length != nil { out.bulk(data) }
            return blockBytes
        } catch {
            answerLocally(isSilent && error != .unknown ? .silence : .failure(error), &out)
            // The data of a refused request must not be taken for commands.
            skipping = blockBytes
            return 0
        }
    }

    private static func dataLength(_ verb: ItemVerb, _ options: RawSpan) -> Int? {
        guard let index = verb.lengthIndex else { return nil }
        var tokens = Tokens()
        for _ in 0..<index { _ = tokens.next(in: options) }
        return (tokens.number(in: options) as UInt32?).map { Int($0) }
    }

    private mutating func logIn(_ credentials: RawSpan, isSilent: Bool, _ out: inout ReplyWriter)
        throws(RequestError)
    {
        var tokens = Tokens()
        guard let user = tokens.next(in: credentials), user.upperBound < credentials.byteCount else {
            throw .loginFormat
        }
        begin(3, "AUTH", isSilent ? .silence : .login, &out)
        out.bulk(credentials.extracting(user))
        out.bulk(credentials.from(user.upperBound + 1))
    }

    private mutating func translateServerCommand(_ name: RawSpan, _ rest: RawSpan, _ out: inout ReplyWriter) {
        let (count, isSilent) = Tokens.survey(rest)
        var tokens = Tokens()
        if name.spells("mn") {
            answerLocally(.noop, &out)
        } else if name.spells("version") {
            answerLocally(.version, &out)
        } else if name.spells("verbosity"), count == 1 || count == 2 {
            answerLocally(isSilent ? .silence : .ok, &out)
        } else if needsLogin, name.spells("stats") || name.spells("lru_crawler") || name.spells("flush_all") {
            answerLocally(isSilent && name.spells("flush_all") ? .silence : .failure(.unauthenticated), &out)
        } else if name.spells("stats") {
            let group = tokens.next(in: rest)
            if let group, rest.extracting(group).spells("cachedump") {
                guard let slabClass: Int64 = tokens.number(in: rest),
                    let limit: Int64 = tokens.number(in: rest), limit >= 0
                else {
                    return answerLocally(.failure(.format), &out)
                }
                return slabClass == 1 ? list(.cachedump, limit: limit, &out) : answerLocally(.end, &out)
            }
            begin(count == 0 ? 1 : 2, "MCSTATS", .text, &out)
            if let group { out.bulk(rest.extracting(group)) }
        } else if name.spells("lru_crawler"), count == 2, let verb = tokens.next(in: rest),
            rest.extracting(verb).spells("metadump"),
            let range = tokens.next(in: rest)
        {
            let classes = rest.extracting(range).text.split(separator: ",")
            let hasAll = classes.contains { ["all", "hash", "1"].contains($0) }
            if hasAll { list(.metadump, limit: 0, &out) } else { answerLocally(.end, &out) }
        } else if name.spells("flush_all"), count <= 2 {
            let delay: Int64? = count > (isSilent ? 1 : 0) ? tokens.number(in: rest) : 0
            guard let delay else { return answerLocally(isSilent ? .silence : .failure(.exptime), &out) }
            flush(after: delay, isSilent ? .silence : .text, &out)
        } else if name.spells("config"), discovery != nil,
            rest.text.split(separator: " ") == ["get", "cluster"]
        {
            answerLocally(needsLogin ? .failure(.unauthenticated) : .discovery(asValue: false), &out)
        } else if name.spells("quit") || name.spells("post") || name.spells("host:") {
            // A browser can be made to send HTTP here. The body must not run as commands.
            quit(.silence, &out)
        } else {
            answerLocally(.failure(.unknown), &out)
        }
    }

    /// All keys are in slab class 1.
    private mutating func list(_ format: KeyListing.Format, limit: Int64, _ out: inout ReplyWriter) {
        begin(3, "MCSTATS", .pages, &out)
        out.bulk(format.rawValue)
        out.bulk(integer: limit)
    }

    /// After an immediate flush, MCFLUSH cancels a scheduled one, and replies once no restart would bring the keys back.
    mutating func flush(after delay: Int64, _ expectation: Expectation, _ out: inout ReplyWriter) {
        if delay <= 0 { begin(1, "FLUSHDB", .errorForNext, &out) }
        begin(2, "MCFLUSH", expectation, &out)
        out.bulk(integer: max(0, delay))
    }

    /// A failed overwrite must not leave the old value in the cache.
    mutating func removeOverwritten(_ key: RawSpan, _ out: inout ReplyWriter) {
        begin(3, ItemRequest.Access.alter.command, .silence, &out)
        out.bulk(key)
        out.bulk("delete" as StaticString)
    }

    mutating func begin(
        _ words: Int, _ command: StaticString, _ expectation: Expectation, _ out: inout ReplyWriter
    ) {
        out.array(words)
        out.bulk(command)
        expected.append(expectation)
    }

    mutating func answerLocally(_ expectation: Expectation, _ out: inout ReplyWriter) {
        begin(1, "PING", expectation, &out)
    }

    mutating func quit(_ expectation: Expectation, _ out: inout ReplyWriter) {
        begin(1, "QUIT", expectation, &out)
        hasEnded = true
    }
}
