import Keyspace
import Wire

/// The commands that pop from the first of several keys that is not empty: BLPOP, BRPOP, LMPOP, BLMPOP, BZPOPMIN, BZPOPMAX,
/// ZMPOP and BZMPOP. Across cores one phase finds that key and a second one pops from it.
struct FirstPop: SpanningCommand {
    /// Nil for an empty key. Otherwise the reply, which has no bytes in the first phase.
    typealias Piece = ReplyPart?

    private let kind: ValueKind
    private let version: RESPVersion
    private var keys: Range<Int>
    private var end: End
    /// Nil for the commands that pop one element.
    private var count: Int?
    private var timeoutMillis: Int64?
    /// The argument index of the key to pop from.
    private var chosen: Int?
    var replyRoom = Int.max

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        let (command, last) = (call.command, call.arguments.count - 1)
        kind =
            command == .blpop || command == .brpop || command == .lmpop || command == .blmpop
            ? .list : .sortedSet
        self.version = version
        keys = 1..<last
        end = command == .blpop || command == .bzpopmin ? .front : .back
        switch command {
        case .lmpop, .zmpop: try parseCounted(call, at: 1)
        case .blmpop, .bzmpop:
            try parseCounted(call, at: 2)
            timeoutMillis = try call.timeoutMillis(at: 1)
        default: timeoutMillis = try call.timeoutMillis(at: last)
        }
    }

    /// numkeys key [key ...] where [COUNT count]
    private mutating func parseCounted(_ call: borrowing Call, at first: Int) throws(CommandError) {
        let keyCount = try call.count(at: first, atLeast: 1, else: "ERR numkeys should be greater than 0")
        guard keyCount < call.arguments.count - first - 1 else { throw .syntax }
        keys = first + 1..<first + 1 + keyCount
        let word = call.arguments[keys.upperBound]
        end = kind == .list ? try End(word) : try End(word, front: "min", back: "max")
        count = 1
        let option = keys.upperBound + 1
        guard option < call.arguments.count else { return }
        guard call.arguments[option].spells("count"), option + 1 < call.arguments.count else { throw .syntax }
        count = try call.count(at: option + 1, atLeast: 1, else: "ERR count should be greater than 0")
        guard option + 2 == call.arguments.count else { throw .syntax }
    }

    static func run(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let request = try FirstPop(call, version: reply.version)
        for index in request.keys {
            if request.skips(index, of: call, on: &shard) { continue }
            var collection = try shard.writeCollection(request.kind, call, key: index)
            guard collection.exists else { continue }
            return request.pop(&collection, call, key: index, on: &shard, reply: &reply, journal: &journal)
        }
        request.replyEmpty(call, &reply)
    }

    /// A client that is blocked already does not mind what else its other keys have become.
    private func skips(_ index: Int, of call: borrowing Call, on shard: inout Shard) -> Bool {
        call.isRetry && shard.find(call, key: index, .peek).map { shard.kind(of: $0) } != kind
    }

    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece {
        guard chosen == nil || chosen == index, !skips(index, of: call, on: &shard) else { return nil }
        var collection = try shard.writeCollection(kind, call, key: index)
        guard collection.exists else { return nil }
        guard chosen == index else { return ReplyPart() }
        var reply = ReplyWriter(version: version, room: replyRoom)
        pop(&collection, call, key: index, on: &shard, reply: &reply, journal: &journal)
        return ReplyPart(reply)
    }

    func isBlank(_ piece: Piece) -> Bool { piece == nil }

    mutating func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        if let index = chosen.take() {
            // It may have expired between the phases.
            let position = index - keys.lowerBound
            guard !pieces.isBlank(at: position), let popped = try pieces[position] else { return .readAgain }
            reply.append(popped)
            return .done
        }
        for position in 0..<pieces.count where !pieces.isBlank(at: position) {
            guard try pieces[position] != nil else { continue }
            chosen = keys.lowerBound + position
            return .readAgain
        }
        replyEmpty(call, &reply)
        return .done
    }

    private func pop(
        _ collection: inout CollectionRef, _ call: borrowing Call, key: Int, on shard: inout Shard,
        reply: inout ReplyWriter, journal: inout Records
    ) {
        let taken = min(count ?? 1, collection.count)
        reply.array(kind == .sortedSet && count == nil ? 3 : 2)
        reply.bulk(call.arguments[key])
        if count != nil { reply.array(taken) }
        let name: StaticString
        if kind == .list {
            Lists.take(taken, from: end, of: &collection, call, key: key, on: &shard, reply: &reply)
            name = end == .front ? "LPOP" : "RPOP"
        } else {
            SortedSets.take(
                taken, from: end, of: &collection, call, key: key, inPairs: count != nil, on: &shard,
                reply: &reply)
            name = end == .front ? "ZPOPMIN" : "ZPOPMAX"
        }
        journal.record(taken == 1 ? 2 : 3) { words in
            words.bulk(name)
            words.bulk(call.arguments[key])
            if taken > 1 { words.bulk(integer: Int64(taken)) }
        }
    }

    private func replyEmpty(_ call: borrowing Call, _ reply: inout ReplyWriter) {
        guard let timeoutMillis, call.mayBlock else { return reply.nullArray() }
        reply.block(Wait(for: kind, keys: keys, timeoutMillis: timeoutMillis))
    }
}
