import Memcached
import Wire

/// How the replies to a command's parts become one. An error from any part is the reply.
enum ReplyMerge {
    case first, sum, concatenate, union
    /// Pairs of a key and a number of keys: one of the keys, with the chance of its number. Without permission for a number, it is 1.
    case draw
    /// Arrays of names and counts, with the same names.
    case sumByName
    /// The exception: an error is the reply only if all parts fail, and NOTBUSY only if all say it.
    case anySuccess
    /// For each key, the part that holds it.
    case gather([Int])
    case fixed([UInt8])
    /// A function with the contract of `write`, which also gets the errors.
    case custom((_ replies: [[UInt8]], _ out: inout ReplyWriter) -> Bool)
    /// Memcached's `stats`, with the proxy's own fields.
    case statistics(own: [String: String])

    /// The same without the nodes that a script keeps busy, unless all are.
    var withoutBusyNodes: ReplyMerge {
        .custom { replies, out in
            let others = replies.filter { !$0.starts(with: "-BUSY ".utf8) }
            return write(others.isEmpty ? replies : others, into: &out)
        }
    }

    /// Returns false if a reply has an unexpected form.
    func write(_ replies: [[UInt8]], into out: inout ReplyWriter) -> Bool {
        if case .custom(let merge) = self { return merge(replies, &out) }
        if case .anySuccess = self {
            let success = replies.first { $0.first != UInt8(ascii: "-") }
            let reply = success ?? replies.first { !$0.starts(with: "-NOTBUSY".utf8) } ?? replies.first
            out.buffer.append(reply ?? [])
            return reply != nil
        }
        if case .draw = self { return Self.writeDrawn(replies, into: &out) }
        if let error = replies.first(where: { $0.first == UInt8(ascii: "-") }) {
            out.buffer.append(error)
            return true
        }
        if case .fixed(let reply) = self {
            out.buffer.append(reply)
            return true
        }
        guard let first = replies.first else { return false }
        switch self {
        case .first, .fixed, .anySuccess, .custom, .draw: out.buffer.append(first)
        case .sum: return Self.writeSum(replies.map { $0[...] }, into: &out)
        case .statistics(let own):
            var nodes: [StatLines] = []
            for reply in replies {
                guard case .bulk(let text)? = Self.value(reply[...]) else { return false }
                nodes.append(StatLines(String(decoding: text, as: UTF8.self)))
            }
            let sums = StatLines(summing: nodes, own: own)
            if sums.fields.isEmpty { out.buffer.append(first) } else { out.bulk(sums.text) }
        case .concatenate:
            let headers = replies.compactMap(Self.header)
            guard headers.count == replies.count else { return false }
            out.array(headers.reduce(0) { $0 + $1.parts })
            for (reply, header) in zip(replies, headers) { out.buffer.append(reply[header.end...]) }
        case .union:
            let items = Set(replies.flatMap(Self.elements))
            out.array(items.count)
            for item in items { out.buffer.append(item) }
        case .sumByName:
            let lists = replies.map(Self.elements)
            guard lists.allSatisfy({ $0.count == lists[0].count && $0.count % 2 == 0 }) else { return false }
            out.array(lists[0].count)
            for index in stride(from: 0, to: lists[0].count, by: 2) {
                out.buffer.append(lists[0][index])
                guard Self.writeSum(lists.map { $0[index + 1] }, into: &out) else { return false }
            }
        case .gather(let partOfKey):
            var offsets = replies.map { Self.header($0)?.end ?? $0.count }
            out.array(partOfKey.count)
            for part in partOfKey {
                let reply = replies[part]
                let bytes = reply.span.raw
                guard case .element(let item) = ReplyElement.read(bytes, at: offsets[part]), item.parts == 0
                else {
                    return false
                }
                out.buffer.append(bytes.extracting(exchange(&offsets[part], with: item.end)..<item.end))
            }
        }
        return true
    }

    private static func writeDrawn(_ replies: [[UInt8]], into out: inout ReplyWriter) -> Bool {
        guard var choice = replies.first else { return false }
        var total: Int64 = 0
        for index in stride(from: 0, to: replies.count - 1, by: 2) where !isError(choice) {
            guard value(replies[index][...]) != .null else { continue }
            let weight =
                if case .integer(let count)? = value(replies[index + 1][...]) { max(1, count) } else {
                    1 as Int64
                }
            total += weight
            if isError(replies[index]) || .random(in: 0..<total) < weight { choice = replies[index] }
        }
        out.buffer.append(choice)
        return true
    }

    private static func writeSum(_ replies: [ArraySlice<UInt8>], into out: inout ReplyWriter) -> Bool {
        var sum: Int64 = 0
        for reply in replies {
            guard case .integer(let number)? = value(reply) else { return false }
            sum &+= number
        }
        out.integer(sum)
        return true
    }

    static func isError(_ reply: [UInt8]) -> Bool { reply.first == ReplyKind.error.rawValue }

    static func value(_ reply: ArraySlice<UInt8>) -> Reply? { try? Reply(reply.span.raw) }

    private static func header(_ reply: [UInt8]) -> ReplyElement? {
        guard case .element(let header) = ReplyElement.read(reply.span.raw, at: 0) else { return nil }
        return header
    }

    /// The encoded elements of an aggregate.
    static func elements(_ reply: [UInt8]) -> [ArraySlice<UInt8>] {
        let bytes = reply.span.raw
        guard case .element(let header) = ReplyElement.read(bytes, at: 0) else { return [] }
        var items: [ArraySlice<UInt8>] = []
        var (start, end, missing) = (header.end, header.end, 1)
        while case .element(let element) = ReplyElement.read(bytes, at: end) {
            (end, missing) = (element.end, missing + element.parts - 1)
            guard missing == 0 else { continue }
            items.append(reply[start..<end])
            (start, missing) = (end, 1)
        }
        return items
    }
}
