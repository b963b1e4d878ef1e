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
        guard text.byteCount < 128, let millis = UInt64(text.extracting(0..<dash).text),
            let sequence = dash == text.byteCount ? missingSequence : UInt64(text.from(dash + 1).text)
        else { return nil }
        self.init(millis, sequence)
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
    mutating func bulk(_ id: StreamID) { bulk(id.description) }
    mutating func bulk(name: [UInt8]) { bulk(name.span.raw) }

    /// `[id, [field, value, ...]]`
    mutating func streamEntry(at rank: Int, of stream: CollectionView) {
        let element = stream[rank]
        let ranges = StreamFields.ranges(in: element.value)
        array(2)
        bulk(StreamID(element.key, at: 1))
        array(ranges.count)
        for range in ranges { bulk(element.value.extracting(range)) }
    }

    mutating func streamEntries(at ranks: some Collection<Int>, of stream: CollectionView) {
        array(ranks.count)
        for rank in ranks {
            if isOverLimit { return }
            streamEntry(at: rank, of: stream)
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
    mutating func put(_ key: StreamKey, _ value: [UInt8], in stream: inout CollectionRef) throws(CommandError)
    {
        let bytes = key.bytes
        try put(bytes.span.raw, value: value.span.raw, in: &stream).checked()
    }

    @discardableResult
    mutating func remove(_ key: StreamKey, from stream: inout CollectionRef) -> Bool {
        let bytes = key.bytes
        return remove(bytes.span.raw, from: &stream)
    }

    mutating func removeAll(under prefix: StreamKey, from stream: inout CollectionRef) {
        let ranks = view(of: stream).ranks(under: prefix)
        if !ranks.isEmpty { remove(ranks: ranks, from: &stream) }
    }
}
