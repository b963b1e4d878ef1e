import Keyspace
import Wire

/// HSCAN, SSCAN and ZSCAN: key cursor [MATCH pattern] [COUNT count], NOVALUES for a hash, NOSCORES for a sorted set.
struct ElementScan {
    private var count = 10
    private var patternIndex = 0
    private var showsValues = true

    static func run(
        _ kind: ValueKind, _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) {
        guard let cursor = ScanRequest.cursor(call.arguments[2]) else { throw .invalidCursor }
        let collection = try shard.readCollection(kind, call)
        guard collection.exists else {
            return ScanRequest.finish(cursor: 0, keys: RawSpan(), found: 0, reply: &reply)
        }
        let options = try ElementScan(kind, call)
        let pattern = KeyPattern(at: options.patternIndex, of: call.arguments)
        let view = shard.view(of: collection)
        // Scores are bulk strings in RESP3 too.
        var items = ReplyWriter(version: .v2)
        items.limit = reply.limit - reply.buffer.count
        var found = 0
        let next = view.scan(from: cursor, count: options.count) { element in
            guard pattern.matches(element.key), !view.isExpired(element) else { return }
            items.bulk(element.key)
            found += 1
            guard kind != .set, options.showsValues else { return }
            if kind == .hash { items.bulk(element.value) } else { items.double(element.score) }
            found += 1
        }
        if items.isOverLimit { return reply.exceedLimit() }
        ScanRequest.finish(cursor: next, keys: items.buffer.bytes, found: found, reply: &reply)
    }

    private init(_ kind: ValueKind, _ call: borrowing Call) throws(CommandError) {
        var index = 3
        while index < call.arguments.count {
            let word = call.arguments[index]
            let hasNext = index + 1 < call.arguments.count
            if word.spells("count"), hasNext {
                index += 1
                count = Int(try call.integer(at: index))
                guard count >= 1 else { throw .syntax }
            } else if word.spells("match"), hasNext {
                index += 1
                patternIndex = index
            } else if word.spells("novalues") {
                guard kind == .hash else { throw .misplacedNoValues }
                showsValues = false
            } else if word.spells("noscores"), kind == .sortedSet {
                showsValues = false
            } else {
                throw .syntax
            }
            index += 1
        }
    }
}
