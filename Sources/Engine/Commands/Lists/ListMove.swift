import Keyspace
import Wire

/// LMOVE source destination LEFT | RIGHT LEFT | RIGHT, RPOPLPUSH source destination, and their blocking forms.
struct ListMove: SpanningCommand {
    /// The source's element; nil for an empty source, and for the destination.
    typealias Piece = [UInt8]?

    private(set) var (from, to) = (End.back, End.front)
    private var timeoutMillis: Int64?

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        if call.command == .lmove || call.command == .blmove {
            (from, to) = (try End(call.arguments[3]), try End(call.arguments[4]))
        }
        if call.command == .blmove || call.command == .brpoplpush {
            timeoutMillis = try call.timeoutMillis(at: call.arguments.count - 1)
        }
    }

    static func run(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let move = try ListMove(call, version: reply.version)
        var source = try shard.writeCollection(.list, call)
        guard source.exists else { return move.replyEmpty(call, &reply) }
        let element = move.element(of: source, on: shard)
        let isRotation = call.key.isEqual(to: call.arguments[2])
        var target = isRotation ? source : try shard.writeCollection(.list, call, key: 2)
        // First the step that can fail.
        try shard.insert(element.span.raw, at: move.to == .front ? 0 : target.count, in: &target).checked()
        shard.notify(move.to == .front ? "lpush" : "rpush", .list, call, key: 2)
        if isRotation { source = target }
        shard.remove(ranks: move.from.ranks(1, of: source.count), from: &source)
        shard.notifyRemoval(move.from == .front ? "lpop" : "rpop", .list, from: source, call)
        reply.bulk(element.span.raw)
        if journal.isPerKey {
            return move.recordPerKey(element, creates: !isRotation && target.count == 1, call, &journal)
        }
        journal.record(5) { words in
            words.bulk("LMOVE" as StaticString)
            words.bulk(call.key)
            words.bulk(call.arguments[2])
            words.bulk(move.from == .front ? "LEFT" as StaticString : "RIGHT")
            words.bulk(move.to == .front ? "LEFT" as StaticString : "RIGHT")
        }
    }

    /// - Parameter creates: the destination is new, which a DEL tells the region links.
    private func recordPerKey(
        _ element: [UInt8], creates: Bool, _ call: borrowing Call, _ journal: inout Records
    ) {
        if creates {
            journal.record(2) { words in
                words.bulk("DEL" as StaticString)
                words.bulk(call.arguments[2])
            }
        }
        journal.record(3) { words in
            words.bulk(to == .front ? "LPUSH" as StaticString : "RPUSH")
            words.bulk(call.arguments[2])
            words.bulk(element.span.raw)
        }
        journal.record(2) { words in
            words.bulk(from == .front ? "LPOP" as StaticString : "RPOP")
            words.bulk(call.key)
        }
    }

    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece {
        let list = try shard.writeCollection(.list, call, key: index)
        return index == 1 && list.exists ? element(of: list, on: shard) : nil
    }

    func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        guard let element = try pieces[0] else {
            replyEmpty(call, &reply)
            return .done
        }
        _ = try pieces[1]
        reply.bulk(element.span.raw)
        return .write([
            .running(
                to == .front ? .lpush : .rpush, to == .front ? "LPUSH" : "RPUSH", key: 2, element, of: call),
            .running(
                from == .front ? .lpop : .rpop, from == .front ? "LPOP" : "RPOP", key: 1, of: call,
                frees: true),
        ])
    }

    private func element(of list: CollectionRef, on shard: borrowing Shard) -> [UInt8] {
        let view = shard.view(of: list)
        return view[from == .front ? 0 : list.count - 1].key.copied()
    }

    func replyEmpty(_ call: borrowing Call, _ reply: inout ReplyWriter) {
        guard let timeoutMillis, call.mayBlock else { return reply.null() }
        reply.block(Wait(for: .list, keys: 1..<2, timeoutMillis: timeoutMillis, needsAllKeys: true))
    }
}
