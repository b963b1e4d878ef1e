import Durability
import Keyspace
import Wire

/// The stream commands. A stream is one ordered map, laid out as `StreamKey` describes.
enum Streams {
    static var invalidID: CommandError {
        .message("ERR Invalid stream ID specified as stream command argument")
    }

    /// NOGROUP, for a command that does not tell a missing key from a missing group.
    static func noGroup(key: RawSpan, group: [UInt8], suffix: String = "") -> String {
        "NOGROUP No such key '\(key.text)' or consumer group '\(group.text)'\(suffix)"
    }
}

extension [UInt8] {
    var text: String { String(decoding: self, as: UTF8.self) }
}

extension StreamID {
    /// `ms-seq`, or `ms` with the sequence given.
    init?(parsing text: RawSpan, missingSequence: UInt64 = 0) {
        var dash = 0
        while dash < text.byteCount, text.byte(at: dash) != UInt8(ascii: "-") { dash += 1 }
        guard text.byteCount < 128, let millis = Self.number(text.extracting(0..<dash)),
            let sequence = dash == text.byteCount ? missingSequence : Self.number(text.from(dash + 1))
        else { return nil }
        self.init(millis, sequence)
    }

    /// One half of an ID, which may have a sign and leading zeros.
    static func number(_ text: RawSpan) -> UInt64? { Decimal.parseUnsigned(text) ?? UInt64(text.text) }
}

extension UInt64 {
    fileprivate var digitCount: Int {
        var (count, limit): (Int, UInt64) = self < 1_000_000_000_000 ? (1, 10) : (13, 10_000_000_000_000)
        while count < 20, self >= limit { (count, limit) = (count + 1, limit &* 10) }
        return count
    }
}

extension Call {
    func streamID(at index: Int) throws(CommandError) -> StreamID {
        guard let id = StreamID(parsing: arguments[index]) else { throw Streams.invalidID }
        return id
    }

    func streamIDs(from start: Int) throws(CommandError) -> [StreamID] {
        try streamIDs(in: start..<arguments.count)
    }

    func streamIDs(in indices: Range<Int>) throws(CommandError) -> [StreamID] {
        var ids: [StreamID] = []
        ids.reserveCapacity(indices.count)
        for index in indices { ids.append(try streamID(at: index)) }
        return ids
    }

    /// One end of an interval, inclusive: `-`, `+`, an ID, or `(ID` to leave that one out.
    func streamBound(at index: Int, isEnd: Bool) throws(CommandError) -> StreamID {
        let text = arguments[index]
        if text.spells("-") { return .zero }
        if text.spells("+") { return .max }
        let isOpen = text.byteCount > 1 && text.byte(at: 0) == UInt8(ascii: "(")
        guard let id = StreamID(parsing: text.from(isOpen ? 1 : 0), missingSequence: isEnd ? .max : 0) else {
            throw Streams.invalidID
        }
        guard isOpen else { return id }
        guard let inside = isEnd ? id.previous : id.next else {
            throw .message(
                isEnd ? "ERR invalid end ID for the interval" : "ERR invalid start ID for the interval")
        }
        return inside
    }

    func integer(at index: Int, else text: StaticString) throws(CommandError) -> Int64 {
        guard let value = Decimal.parse(arguments[index]) else { throw .message(text) }
        return value
    }
}

extension ReplyWriter {
    mutating func bulk(_ id: StreamID) {
        let length = id.millis.digitCount + 1 + id.sequence.digitCount
        guard buffer.count + length <= limit else { return exceedLimit() }
        buffer.append(UInt8(ascii: "$"))
        Decimal.append(UInt64(length), to: &buffer)
        buffer.append(word: 0x0A0D, length: 2)
        Decimal.append(id.millis, to: &buffer)
        buffer.append(UInt8(ascii: "-"))
        Decimal.append(id.sequence, to: &buffer)
        buffer.append(word: 0x0A0D, length: 2)
    }

    mutating func bulk(name: [UInt8]) { bulk(name.span.raw) }

    /// `field value ...`
    mutating func streamFields(_ entry: RawSpan, sharing shared: RawSpan) {
        StreamFields.forEach(in: entry, sharing: shared) { name, value in
            bulk(name)
            bulk(value)
        }
    }

    /// `[id, [field, value, ...]]`
    mutating func streamEntry(_ id: StreamID, _ entry: RawSpan, sharing shared: RawSpan) {
        array(2)
        bulk(id)
        array(2 * StreamFields.count(in: entry, sharing: shared))
        streamFields(entry, sharing: shared)
    }

    mutating func streamEntry(at rank: Int, of stream: CollectionView) {
        let element = stream[rank]
        streamEntry(element.streamID, element.value, sharing: stream.sharedNames)
    }

    mutating func streamEntries(at ranks: Range<Int>, reversed: Bool = false, of stream: CollectionView) {
        array(ranks.count)
        let shared = stream.sharedNames
        stream.forEach(in: ranks, reversed: reversed) { element in
            streamEntry(element.streamID, element.value, sharing: shared)
            return !isOverLimit
        }
    }

    /// The error for a subcommand's wrong options.
    mutating func subcommandSyntaxError(_ call: borrowing Call) {
        error(
            "ERR unknown subcommand or wrong number of arguments for '\(call.arguments[1].text)'. "
                + "Try \(call.arguments[0].text.uppercased()) HELP.")
    }
}

extension Shard {
    mutating func put(_ key: StreamKey, _ value: ShortBytes, in stream: inout CollectionRef)
        throws(CommandError)
    {
        try put(key, bytes: value, in: &stream).checked()
    }

    mutating func removeAll(under prefix: StreamKey, from stream: inout CollectionRef) {
        let ranks = view(of: stream).ranks(under: prefix)
        if !ranks.isEmpty { remove(ranks: ranks, from: &stream) }
    }
}
