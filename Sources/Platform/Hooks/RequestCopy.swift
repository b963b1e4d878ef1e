import CommandSpecs
import Wire

/// A request's own copy of its bytes.
package struct RequestCopy: Sendable {
    package let bytes: [UInt8]
    package let ranges: [ArgumentRange]

    /// No request.
    package init() {
        bytes = []
        ranges = []
    }

    package init(bytes: [UInt8], ranges: [ArgumentRange]) {
        self.bytes = bytes
        self.ranges = ranges
    }

    package init(_ arguments: borrowing Arguments) {
        // As it came, frame and all: the ranges hold as they are.
        bytes = arguments.bytes.copied()
        var ranges: [ArgumentRange] = []
        ranges.reserveCapacity(arguments.count)
        for index in 0..<arguments.count { ranges.append(arguments.ranges[index]) }
        self.ranges = ranges
    }

    /// The request in RESP, with another command name.
    package init(_ arguments: Arguments, named name: String) {
        var writer = ReplyWriter()
        var ranges: [ArgumentRange] = []
        writer.array(arguments.count)
        for index in 0..<arguments.count {
            if index == 0 { writer.bulk(name) } else { writer.bulk(arguments[index]) }
            let length = index == 0 ? name.utf8.count : arguments[index].byteCount
            let offset = writer.buffer.count - length - 2
            ranges.append(ArgumentRange(offset: UInt32(clamping: offset), length: UInt32(length)))
        }
        self.init(bytes: writer.buffer.bytes.copied(), ranges: ranges)
    }

    /// The request of these words, in RESP.
    package init(words: [[UInt8]]) {
        var writer = ReplyWriter()
        var ranges: [ArgumentRange] = []
        writer.array(words.count)
        for word in words {
            writer.bulk(word.span.raw)
            let offset = writer.buffer.count - word.count - 2
            ranges.append(ArgumentRange(offset: UInt32(clamping: offset), length: UInt32(word.count)))
        }
        self.init(bytes: writer.buffer.bytes.copied(), ranges: ranges)
    }

    /// Its arguments.
    package var arguments: Arguments {
        @_lifetime(borrow self)
        get { Arguments(bytes: bytes.span.raw, ranges: ranges.span) }
    }
}

/// Collects keys, one after the other, as the arguments of a request.
package struct KeyList {
    private var bytes: [UInt8] = []
    private var ranges: [ArgumentRange] = []

    package init() {}

    package var request: RequestCopy { RequestCopy(bytes: bytes, ranges: ranges) }

    package mutating func append(_ key: RawSpan) {
        ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(key.byteCount)))
        bytes += key.copied()
    }
}

extension Arguments {
    /// Bytes of all arguments.
    package var byteCount: Int {
        var sum = 0
        for index in 0..<ranges.count { sum += Int(ranges[index].length) }
        return sum
    }
}
