import Wire

/// One of the common requests, recognised where it was received: a key of `get` or `gets`, `set`, `mg`, `ms`, or a binary get or set.
///
/// It decides nothing on its own. Whatever is incomplete, unusual or wrong is left to `MemcachedSession.translateRequests`, and a request
/// that it takes becomes the command that the translator would have made.
///
///     set key 0 60 5 CR LF hello CR LF
///         ▲         ▲                 ▲
///         key       lineEnd           length
package struct PlainRequest {
    package enum Kind: UInt8 { case get, gets, set, mg, ms, binaryGet, binarySet }

    package let kind: Kind
    package private(set) var access = ItemRequest.Access.read
    /// It is a later key of a retrieval. Its bytes begin with the key.
    private(set) var followsKey = false
    /// Another key of its retrieval follows.
    package private(set) var precedesKey = false
    /// `noreply`
    private(set) var isSilent = false
    /// In the request's bytes.
    package private(set) var key = ArgumentRange(offset: 0, length: 0)
    private var lineEnd: UInt16 = 0
    package private(set) var length: UInt32 = 0

    /// The request at the start of `bytes`, which are fewer than 4 GiB and than the largest value.
    /// - Parameter previous: the request before, if it `precedesKey`.
    package init?(_ bytes: RawSpan, isBinary: Bool, after previous: PlainRequest?) {
        if let previous {
            self.init(laterKey: bytes, of: previous.kind)
        } else if isBinary {
            self.init(binary: bytes)
        } else {
            self.init(text: bytes)
        }
    }

    @inline(__always)
    private init?(laterKey bytes: RawSpan, of kind: Kind) {
        (self.kind, followsKey) = (kind, true)
        guard readRetrieval(bytes, from: 0) else { return nil }
    }

    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private init?(text bytes: RawSpan) {
        guard bytes.byteCount >= 6 else { return nil }
        let isRead: Bool
        if bytes.begins(with: "get ") {
            kind = .get
            isRead = readRetrieval(bytes, from: 4)
        } else if bytes.begins(with: "set ") {
            kind = .set
            isRead = readSet(bytes, from: 4)
        } else if bytes.begins(with: "mg ") {
            kind = .mg
            isRead = readMeta(.mg, bytes, from: 3)
        } else if bytes.begins(with: "ms ") {
            kind = .ms
            isRead = readMeta(.ms, bytes, from: 3)
        } else if bytes.begins(with: "gets ") {
            kind = .gets
            isRead = readRetrieval(bytes, from: 5)
        } else {
            return nil
        }
        if !isRead { return nil }
    }

    @inline(__always)
    private init?(binary bytes: RawSpan) {
        guard bytes.byteCount >= BinaryHeader.byteCount, bytes.byte(at: 0) == BinaryHeader.requestMagic else {
            return nil
        }
        let header = BinaryHeader(bytes)
        guard let command = BinaryCommand(opcode: header.opcode),
            command.operation == .get || command.operation == .set, header.valueLength >= 0,
            header.keyLength <= MemcachedProtocol.keyBytesMax, command.accepts(header),
            header.end <= bytes.byteCount
        else { return nil }
        kind = command.operation == .get ? .binaryGet : .binarySet
        access = command.operation == .get ? .read : .store
        key = ArgumentRange(offset: UInt32(header.keyStart), length: UInt32(header.keyLength))
        length = UInt32(header.end)
    }

    /// Returns where the key ends; nil unless a byte follows it.
    @inline(__always)
    private mutating func readKey(_ bytes: RawSpan, from start: Int) -> Int? {
        let end = bytes.endOfPrintable(from: start, below: 0x21)
        guard end > start, end &- start <= MemcachedProtocol.keyBytesMax, end < bytes.byteCount else {
            return nil
        }
        key = ArgumentRange(
            offset: UInt32(truncatingIfNeeded: start), length: UInt32(truncatingIfNeeded: end &- start))
        return end
    }

    @inline(__always)
    private mutating func readRetrieval(_ bytes: RawSpan, from start: Int) -> Bool {
        guard var end = readKey(bytes, from: start) else { return false }
        let hasSpace = bytes.byte(at: end) == 0x20
        // Some clients write a space after the last key too.
        if hasSpace { end &+= 1 }
        precedesKey = !bytes.hasLineEnd(at: end)
        length = UInt32(truncatingIfNeeded: precedesKey ? end : end &+ 2)
        return hasSpace || !precedesKey
    }

    @inline(__always)
    private mutating func readSet(_ bytes: RawSpan, from start: Int) -> Bool {
        guard let afterKey = readKey(bytes, from: start), bytes.byte(at: afterKey) == 0x20,
            let set = PlainSet(bytes.from(afterKey &+ 1))
        else { return false }
        let end = afterKey &+ 1 &+ set.length
        (access, isSilent, lineEnd) = (.store, set.isSilent, UInt16(truncatingIfNeeded: end))
        length = UInt32(truncatingIfNeeded: end &+ set.dataLength &+ 4)
        return bytes.hasLineEnd(at: end) && bytes.hasLineEnd(at: end &+ 2 &+ set.dataLength)
    }

    @inline(never)
    private mutating func readMeta(_ verb: ItemVerb, _ bytes: RawSpan, from start: Int) -> Bool {
        guard let afterKey = readKey(bytes, from: start) else { return false }
        var end = bytes.endOfPrintable(from: afterKey, below: 0x20)
        guard end &- afterKey <= MemcachedProtocol.optionBytesMax, bytes.hasLineEnd(at: end) else {
            return false
        }
        lineEnd = UInt16(truncatingIfNeeded: end)
        guard let request = try? ItemRequest(verb, options: bytes.extracting(min(afterKey &+ 1, end)..<end)),
            !request.isBinary, !request.has("b")
        else { return false }
        if verb != .mg {
            end &+= 2 &+ Int(request.dataLength)
            guard bytes.hasLineEnd(at: end) else { return false }
        }
        (access, length) = (request.access, UInt32(truncatingIfNeeded: end &+ 2))
        return true
    }

    /// What the translator needs ahead of this request's bytes, if it has not seen those before.
    package var missingVerb: StaticString { !followsKey ? "" : kind == .get ? "get " : "gets " }

    /// Finds the arguments of its command. A request with one key and a verb has them all in its own bytes, where the verb stands for
    /// the command's name. For any other request, `copy` gets them.
    /// - Returns: how many there are, and whether they lie in `copy`.
    package func layOut(_ bytes: RawSpan, as ranges: inout [5 of ArgumentRange], copy: inout ByteBuffer) -> (
        count: Int, isCopy: Bool
    ) {
        switch kind {
        case .get where followsKey || precedesKey, .gets where followsKey || precedesKey:
            return (layOutRead(bytes, isQuiet: true, &ranges, &copy), true)
        case .binaryGet:
            let isQuiet = BinaryCommand(opcode: bytes.byte(at: 1))?.isQuiet == true
            return (layOutRead(bytes, isQuiet: isQuiet, &ranges, &copy), true)
        case .binarySet:
            layOutBinarySet(bytes, &ranges, &copy)
            return (5, true)
        case .get, .gets, .set, .mg, .ms:
            let verb = ArgumentRange(offset: 0, length: key.offset &- 1)
            (ranges[0], ranges[1], ranges[2]) = (verb, key, verb)
            if kind == .get || kind == .gets { return (3, false) }
            let (options, data) = (min(key.offset &+ key.length &+ 1, UInt32(lineEnd)), UInt32(lineEnd) &+ 2)
            ranges[3] = ArgumentRange(offset: options, length: UInt32(lineEnd) &- options)
            if kind == .mg { return (4, false) }
            ranges[4] = ArgumentRange(offset: data, length: length &- 2 &- data)
            return (5, false)
        }
    }

    @inline(__always)
    private func layOutRead(
        _ bytes: RawSpan, isQuiet: Bool, _ ranges: inout [5 of ArgumentRange], _ copy: inout ByteBuffer
    ) -> Int {
        // The copy is the same up to the key, whatever it is for.
        if copy.count >= 11, copy.bytes.byte(at: 2) == UInt8(ascii: "R") {
            copy.truncate(to: 11)
        } else {
            copy.truncate(to: 0)
            copy.append("MCREADgetsq" as StaticString)
        }
        copy.append(bytes.part(at: key.offset, length: key.length))
        ranges[0] = ArgumentRange(offset: 0, length: 6)
        ranges[1] = ArgumentRange(offset: 11, length: key.length)
        ranges[2] = ArgumentRange(offset: 6, length: kind == .get ? 3 : 4)
        ranges[3] = ArgumentRange(offset: 10, length: 1)
        return isQuiet ? 4 : 3
    }

    @inline(never)
    private func layOutBinarySet(
        _ bytes: RawSpan, _ ranges: inout [5 of ArgumentRange], _ copy: inout ByteBuffer
    ) {
        let header = BinaryHeader(bytes)
        copy.truncate(to: 0)
        copy.append("MCSTOREms" as StaticString)
        copy.append(bytes.from(header.keyStart))
        let options = copy.count
        MemcachedSession.appendStorageOptions(
            .set, header, bytes.extracting(BinaryHeader.byteCount..<header.keyStart), to: &copy)
        ranges[0] = ArgumentRange(offset: 0, length: 7)
        ranges[1] = ArgumentRange(offset: 9, length: key.length)
        ranges[2] = ArgumentRange(offset: 7, length: 2)
        ranges[3] = ArgumentRange(offset: UInt32(options), length: UInt32(copy.count - options))
        ranges[4] = ArgumentRange(offset: 9 + key.length, length: UInt32(header.valueLength))
    }
}

extension Arguments {
    /// Of a Memcached command: it is a `PlainRequest` whose verb stands for the command's name.
    package var isNamedByVerb: Bool { count > 2 && ranges[0] == ranges[2] }

    /// Of a Memcached request whose access is `store`: it came as an `MCSTORE`. One that finds no memory may run as `MCALTER`.
    package var cameAsItemStore: Bool { isNamedByVerb || self[0].spells("mcstore") }

    /// Of a Memcached command: it came so with a value.
    package var storesItem: Bool { count == 5 && cameAsItemStore }

    /// Of a Memcached command: it changes a counter.
    package var countsItem: Bool { self[2].spells("incr") || self[2].spells("decr") || self[2].spells("ma") }
}
