import Keyspace
import Service
import Wire

/// Commands that need no state of the node.
package enum SmallCommands {
    /// TIME
    package static func time(micros: Int64, reply: inout ReplyWriter) {
        reply.array(2)
        reply.bulk(integer: micros / 1_000_000)
        reply.bulk(integer: micros % 1_000_000)
    }

    /// The argument of SELECT; nil if it has written an error.
    package static func database(_ word: RawSpan, of count: Int, _ reply: inout ReplyWriter) -> DatabaseIndex?
    {
        let number = Decimal.parse(word)
        if let number, 0..<Int64(count) ~= number { return DatabaseIndex(number: Int(number)) }
        let error: StaticString =
            switch number.map(Int32.init(exactly:)) {
            case nil: "ERR value is not an integer or out of range"
            case .some(nil): "ERR value is out of range, value must between -2147483648 and 2147483647"
            case .some: "ERR DB index is out of range"
            }
        reply.error(error)
        return nil
    }

    /// CLIENT CAPA capability ...: unknown ones are ignored.
    package static func namesRedirect(_ arguments: Arguments) -> Bool {
        for index in 2..<arguments.count where arguments[index].spells("redirect") { return true }
        return false
    }

    /// LOLWUT [VERSION version] [columns [rows]]
    package static func lolwut(_ arguments: Arguments, reply: inout ReplyWriter) {
        let isVersioned = arguments.count > 2 && arguments[1].text.lowercased() == "version"
        var numbers: [Int64?] = []
        for index in 1..<arguments.count { numbers.append(Decimal.parse(arguments[index])) }
        if isVersioned { numbers.removeFirst() }
        // Only versions 5 and 6 of Redis's drawing take sizes.
        let areRead = isVersioned && (numbers[0] == 5 || numbers[0] == 6)
        guard !isVersioned || numbers[0] != nil, !areRead || !numbers.contains(nil) else {
            return reply.error("ERR value is not an integer or out of range" as StaticString)
        }
        let sizes = numbers.dropFirst(isVersioned ? 1 : 0).compactMap { $0 }.map { Int(clamping: $0) }
        let drawing = Skyline(columns: sizes.first ?? 60, rows: sizes.dropFirst().first ?? 12)
        reply.verbatim(drawing.text + "Coronet \(coronetVersion)\n")
    }
}

extension Arguments {
    /// The arguments from `first` on, as text.
    func texts(from first: Int) -> [String] {
        var texts: [String] = []
        for index in first..<max(first, count) { texts.append(self[index].text) }
        return texts
    }

    /// The arguments from `first` on.
    func copies(from first: Int) -> [[UInt8]] {
        var copies: [[UInt8]] = []
        for index in first..<max(first, count) { copies.append(self[index].copied()) }
        return copies
    }
}
