import Keyspace
import Wire

/// SORT, SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination]
///
/// One round reads the elements. BY and GET each take one more, in which every shard looks up the keys that it has.
struct Sort: SpanningCommand {
    struct Piece: Sendable {
        var kind: ValueKind?
        var elements: [[UInt8]] = []
        /// By element and pattern: `place * patterns.count + pattern`.
        var values: [Int: [UInt8]] = [:]
        /// The values exceed the client's output limit, or what can be stored.
        var isCut = false
        /// What the shard that was read may hold.
        var shardBytes = Int.max
    }

    private enum Round { case elements, weights, results }

    private var by: SortPattern?
    private var gets: [SortPattern] = []
    private var (keepsOrder, isDescending, isAlphabetic) = (false, false, false)
    private var (offset, limit) = (0, -1)
    private var destination: Int?
    private var isList = false
    private var round = Round.elements
    private var elements: [[UInt8]] = []
    /// The largest result that STORE builds, counting `elementOverhead` for each element.
    private var storedBytesMax = Int.max
    private static let elementOverhead = 8
    var replyRoom = Int.max

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        var index = 2
        while index < call.arguments.count {
            let word = call.arguments[index]
            let rest = call.arguments.count - index - 1
            if word.spells("asc") || word.spells("desc") {
                isDescending = word.spells("desc")
            } else if word.spells("alpha") {
                isAlphabetic = true
            } else if word.spells("limit"), rest >= 2 {
                (offset, limit) = (Int(try call.integer(at: index + 1)), Int(try call.integer(at: index + 2)))
                index += 2
            } else if word.spells("store"), rest >= 1, call.command == .sort {
                index += 1
                destination = index
            } else if word.spells("by"), rest >= 1 {
                index += 1
                by = SortPattern(call.arguments[index].copied())
                if by?.namesKeys == false { keepsOrder = true }
            } else if word.spells("get"), rest >= 1 {
                index += 1
                gets.append(SortPattern(call.arguments[index].copied()))
            } else {
                throw .syntax
            }
            index += 1
        }
    }

    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece {
        var piece = Piece()
        if round == .elements, index == 1, let id = shard.find(call, key: 1, call.reading) {
            let kind = shard.kind(of: id)
            guard kind == .list || kind == .set || kind == .sortedSet,
                let source = shard.collection(
                    kind, call.key, shard.hash(call.key), in: call.database, at: call.now, .peek)
            else { throw .wrongKind }
            piece.kind = kind
            if !call.flags.contains(.replays) { piece.shardBytes = shard.limitBytes }
            shard.view(of: source).forEach { piece.elements.append($0.key.copied()) }
        } else if round != .elements, index == Plan.wholeShard {
            return lookUp(round == .weights ? [by].compactMap { $0 } : gets, call, on: &shard)
        }
        return piece
    }

    private func lookUp(_ patterns: [SortPattern], _ call: borrowing Call, on shard: inout Shard) -> Piece {
        var piece = Piece()
        var room = round != .results ? .max : destination == nil ? replyRoom : storedBytesMax
        let overhead = destination == nil ? 6 : Self.elementOverhead
        for (number, pattern) in patterns.enumerated() {
            // An element that a list holds many times shares one copy of a large value.
            var large: [[UInt8]: [UInt8]] = [:]
            for (place, element) in elements.enumerated() {
                guard let value = large[element] ?? pattern.value(for: element, call, on: &shard) else {
                    continue
                }
                if value.count > 256 { large[element] = value }
                room -= value.count + overhead
                guard room >= 0 else { return Piece(isCut: true) }
                piece.values[place * patterns.count + number] = value
            }
        }
        return piece
    }

    mutating func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        let all = try pieces.all()
        if all.contains(where: \.isCut) {
            guard destination == nil else { throw tooLarge(call) }
            reply.exceedLimit()
            return .done
        }
        let values = all.reduce(into: [Int: [UInt8]]()) { $0.merge($1.values) { first, _ in first } }
        if round == .elements {
            elements = all[0].elements
            storedBytesMax = min(call.storedBytesMax, all[0].shardBytes)
            isList = all[0].kind == .list
            // A set has no order of its own to keep.
            if keepsOrder, all[0].kind == .set { (keepsOrder, isAlphabetic, by) = (false, true, nil) }
            if !keepsOrder, by != nil {
                round = .weights
                return .readAgain
            }
        }
        if round != .results {
            if !keepsOrder { try sort(by: by == nil ? elements : elements.indices.map { values[$0] }) }
            if isDescending { elements.reverse() }
            elements = Array(elements.dropFirst(max(offset, 0)).prefix(limit < 0 ? .max : limit))
            round = .results
            if gets.contains(where: \.namesKeys) { return .readAgain }
        }
        return try finish(values, call, &reply)
    }

    private func tooLarge(_ call: borrowing Call) -> CommandError {
        storedBytesMax < call.storedBytesMax ? .outOfMemory : .exceedsMemory
    }

    /// In ascending order of the weights; equal weights by the elements' bytes.
    private mutating func sort(by weights: [[UInt8]?]) throws(CommandError) {
        var scores: [Double] = []
        for weight in isAlphabetic ? [] : weights {
            let text = weight ?? []
            guard let score = text.isEmpty ? 0 : Score.parse(text.span.raw) else {
                throw .message("ERR One or more scores can't be converted into double")
            }
            scores.append(score)
        }
        let order = elements.indices.sorted { a, b in
            if isAlphabetic, weights[a] != weights[b] {
                guard let left = weights[a], let right = weights[b] else { return weights[a] == nil }
                return left.lexicographicallyPrecedes(right)
            }
            if !isAlphabetic, scores[a] != scores[b] { return scores[a] < scores[b] }
            // Redis leaves these in the list's order, also with DESC, and a replica must store what its primary does.
            if isAlphabetic, isList { return isDescending ? a > b : a < b }
            return elements[a].lexicographicallyPrecedes(elements[b])
        }
        elements = order.map { elements[$0] }
    }

    private func finish(_ values: [Int: [UInt8]], _ call: borrowing Call, _ reply: inout ReplyWriter)
        throws(CommandError) -> Decision
    {
        let width = max(1, gets.count)
        let results = (0..<elements.count * width).lazy.map { [elements, gets] position -> [UInt8]? in
            gets.isEmpty || gets[position % width].isElement ? elements[position / width] : values[position]
        }
        guard let destination else {
            reply.array(results.count)
            for result in results {
                if let result { reply.bulk(result.span.raw) } else { reply.null() }
                guard reply.buffer.count > reply.limit else { continue }
                reply.exceedLimit()
                break
            }
            return .done
        }
        var room = storedBytesMax
        for result in results {
            room -= (result?.count ?? 0) + Self.elementOverhead
            guard room >= 0 else { throw tooLarge(call) }
        }
        var image = CollectionImage(kind: .list)
        for result in results.lazy.map({ $0 ?? [] }) { image.append(result.span.raw) }
        reply.integer(results.count)
        return .write([.storing(image, at: destination, of: call, event: "sortstore", .list)])
    }
}

/// `weight_*` names a string for each element, `user:*->age` a field of a hash, and `#` the element itself.
private struct SortPattern: Sendable {
    let isElement: Bool
    let namesKeys: Bool
    private var (prefix, suffix) = ([UInt8](), [UInt8]())
    private var field: [UInt8]?

    init(_ text: [UInt8]) {
        isElement = text == [UInt8(ascii: "#")]
        let star = text.firstIndex(of: UInt8(ascii: "*"))
        namesKeys = star != nil
        guard let star else { return }
        let arrow = (star + 1..<text.count).first {
            text[$0...].starts(with: "->".utf8) && $0 + 2 < text.count
        }
        (prefix, suffix) = (Array(text[..<star]), Array(text[star + 1..<(arrow ?? text.count)]))
        field = arrow.map { Array(text[($0 + 2)...]) }
    }

    /// Nil also where the key belongs to another shard.
    func value(for element: [UInt8], _ call: borrowing Call, on shard: inout Shard) -> [UInt8]? {
        guard namesKeys else { return nil }
        let name = prefix + element + suffix
        let key = name.span.raw
        guard let field else {
            guard let id = shard.find(key, shard.hash(key), in: call.database, at: call.now, .peek),
                shard.kind(of: id) == .string
            else { return nil }
            return shard.value(of: id).copied()
        }
        guard let hash = shard.collection(.hash, key, shard.hash(key), in: call.database, at: call.now, .peek)
        else { return nil }
        let view = shard.view(of: hash)
        return view.value(of: field.span.raw)?.copied()
    }
}
