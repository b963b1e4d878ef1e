import Wire

/// Splits journal bytes into commands and hands each to the links.
struct JournalReader: ~Copyable {
    /// The driver appends here.
    var input = ByteBuffer()
    private var parser = RequestParser()
    private var database = 0

    /// The node has accepted these commands already, whatever their size.
    private static let limits = RequestParser.Limits(maxBulkLength: 1 << 31, maxRequestLength: 1 << 32 - 1)

    /// False if the bytes are no commands that it can read; then the links need a full sync.
    mutating func feed(_ links: [RegionLink]) -> Bool {
        var bytes = ByteBuffer()
        var (position, ranges) = (0, [ArgumentRange]())
        swap(&bytes, &input)
        while position < bytes.count {
            ranges.removeAll(keepingCapacity: true)
            let outcome = parser.next(bytes.bytes.from(position), limits: Self.limits, appendingTo: &ranges)
            if case .incomplete = outcome { break }
            guard case .request(let length) = outcome else { return false }
            pass(Arguments(bytes: bytes.bytes.from(position), ranges: ranges.span), to: links)
            position += length
        }
        if position == bytes.count {
            bytes.removeAll(keepingCapacity: position <= 1 << 20)
        } else if position > 0 {
            bytes.removePrefix(position)
        }
        swap(&bytes, &input)
        return true
    }

    private mutating func pass(_ arguments: Arguments, to links: [RegionLink]) {
        if arguments.count == 2, arguments[0].spells("select") {
            database = Int(Decimal.parse(arguments[1]) ?? 0)
        } else if arguments.count > 0 {
            for link in links { link.journaled(arguments, in: database) }
        }
    }
}
