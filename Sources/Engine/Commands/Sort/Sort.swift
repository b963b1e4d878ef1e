import Keyspace
import Wire

/// SORT, SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination]
///
/// One phase reads the elements. BY and GET each take one more, in which every shard looks up the keys that it has.
struct Sort: SpanningCommand {
    struct Piece: Sendable {
        var kind: ValueKind?
        /// The elements, or in a later phase the values that the patterns name.
        var strings = MemberList()
        /// Which of `strings` belongs to a position: `place * patterns.count + pattern`.
        var values: [(position: Int, string: Int)] = []
        /// Weights that are sorted as numbers, in place of `values`.
        var scores: [(place: Int, score: Double)] = []
        /// The values exceed the client's output limit, or what can be stored.
        var isCut = false
        /// What the shard that was read may hold.
        var shardBytes = Int.max
    }

    /// What all shards have found in one phase.
    private struct Values {
        var strings = MemberList()
        /// By position: which of `strings`, or -1. Empty if nothing was found.
        private var places: [Int] = []

        init(_ pieces: [Piece], count: Int) {
            for piece in pieces where !piece.values.isEmpty {
                if places.isEmpty { places = Array(repeating: -1, count: count) }
                for (position, string) in piece.values { places[position] = strings.count + string }
                strings.append(contentsOf: piece.strings)
            }
        }

        subscript(position: Int) -> Int? { places.isEmpty || places[position] < 0 ? nil : places[position] }
    }

    private enum Phase { case elements, weights, results }

    private var by: SortPattern?
    private var gets: [SortPattern] = []
    private var (keepsOrder, isDescending, isAlphabetic) = (false, false, false)
    private var (offset, limit) = (0, -1)
    private var destination: Int?
    private var isList = false
    private var phase = Phase.elements
    private var elements = MemberList()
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
        if phase == .elements, index == 1, let id = shard.find(call, key: 1, call.reading) {
            let kind = shard.kind(of: id)
            guard kind == .list || kind == .set || kind == .sortedSet,
                let source = shard.collection(
                    kind, call.key, shard.hash(call.key), in: call.database, at: call.now, .peek)
            else { throw .wrongKind }
            piece.kind = kind
            if !call.flags.contains(.replays) { piece.shardBytes = shard.limitBytes }
            var ranks = 0..<source.count
            let isWindow = keepsOrder && kind != .set
            if isWindow {
                ranks = window(of: source.count)
                if isDescending { ranks = source.count - ranks.upperBound..<source.count - ranks.lowerBound }
            }
            piece.strings.append(shard.view(of: source), ranks: ranks, reversed: isWindow && isDescending)
        } else if phase != .elements, index == Plan.wholeShard {
            return try lookUp(phase == .weights ? [by].compactMap { $0 } : gets, call, on: &shard)
        }
        return piece
    }

    /// The places in the sorted order that LIMIT selects.
    private func window(of count: Int) -> Range<Int> {
        let first = min(max(offset, 0), count)
        return first..<first + min(limit < 0 ? .max : limit, count - first)
    }

    private func lookUp(_ patterns: [SortPattern], _ call: borrowing Call, on shard: inout Shard)
        throws(CommandError) -> Piece
    {
        var piece = Piece()
        var room = phase != .results ? .max : destination == nil ? replyRoom : storedBytesMax
        let overhead = destination == nil ? 6 : Self.elementOverhead
        let (elements, wantsScores) = (elements, phase == .weights && !isAlphabetic)
        var key = ByteBuffer()
        var areNumbers = true
        for (number, pattern) in patterns.enumerated() where pattern.namesKeys {
            // An element that a list holds many times shares one copy of a large value.
            var large: [[UInt8]: Int] = [:]
            for place in 0..<elements.count {
                pattern.writeKey(for: elements.name(at: place), to: &key)
                pattern.withValue(of: key.bytes, call, on: &shard) { value in
                    if wantsScores {
                        guard let score = Self.score(value) else { return areNumbers = false }
                        return piece.scores.append((place, score))
                    }
                    room -= value.byteCount + overhead
                    guard room >= 0 else { return }
                    var string = piece.strings.count
                    if value.byteCount > 256 {
                        let name = elements.name(at: place).copied()
                        if let shared = large[name] { string = shared } else { large[name] = string }
                    }
                    if string == piece.strings.count { piece.strings.append(value) }
                    piece.values.append((place * patterns.count + number, string))
                }
                guard areNumbers else { throw Self.notNumber }
                guard room >= 0 else { return Piece(isCut: true) }
            }
        }
        return piece
    }

    mutating func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        try decide(call, on: try pieces.all(), reply: &reply)
    }

    /// Each phase is one piece.
    static func runOnOneShard(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) throws(CommandError) -> [KeyWrite] {
        var sort = try Sort(call, version: reply.version)
        if sort.by == nil, sort.gets.isEmpty { return try sort.runInPlace(call, on: &shard, reply: &reply) }
        var unused = Records()
        while true {
            sort.replyRoom = reply.room
            let index = sort.phase == .elements ? 1 : Plan.wholeShard
            let piece = try sort.read(call, key: index, on: &shard, journal: &unused)
            switch try sort.decide(call, on: [piece], reply: &reply) {
            case .done: return []
            case .write(let writes): return writes
            case .readAgain: continue
            }
        }
    }

    /// All phases of a call without STORE, on shards that one core holds.
    fileprivate mutating func run(
        _ call: borrowing Call, source: Int, shardCount: Int, reply: inout ReplyWriter,
        withShard: (Int, (inout Shard) -> Void) -> Void
    ) throws(CommandError) {
        guard destination == nil else { throw .syntax }
        var (pieces, failure) = ([Piece](), CommandError?.none)
        var unused = Records()
        pieces.reserveCapacity(shardCount)
        while true {
            replyRoom = reply.room
            let isFirst = phase == .elements
            for index in isFirst ? source..<(source + 1) : 0..<shardCount {
                withShard(index) { shard in
                    do throws(CommandError) {
                        pieces.append(
                            try read(call, key: isFirst ? 1 : Plan.wholeShard, on: &shard, journal: &unused))
                    } catch {
                        failure = error
                    }
                }
                if let failure { throw failure }
            }
            guard case .readAgain = try decide(call, on: pieces, reply: &reply) else { return }
            pieces.removeAll(keepingCapacity: true)
        }
    }

    /// Without BY and GET, the elements go from their key straight into the result.
    private mutating func runInPlace(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError) -> [KeyWrite]
    {
        var image = CollectionImage(kind: .list)
        storedBytesMax = min(call.storedBytesMax, call.flags.contains(.replays) ? .max : shard.limitBytes)
        if let id = shard.find(call, key: 1, call.reading) {
            let kind = shard.kind(of: id)
            guard kind == .list || kind == .set || kind == .sortedSet else { throw .wrongKind }
            let view = shard.view(of: id)
            let (places, stores, room) = (window(of: view.count), destination != nil, storedBytesMax)
            if !stores { reply.array(places.count) }
            let hasWeights = view.forEachSorted(
                in: places, descending: isDescending, weight: isAlphabetic ? nil : { Self.score($0) }
            ) { element in
                if stores {
                    image.append(element)
                    return image.byteCount <= room
                }
                reply.bulk(element)
                return !reply.isOverLimit
            }
            guard hasWeights else { throw Self.notNumber }
            guard image.byteCount <= room else { throw tooLarge(call) }
        } else if destination == nil {
            reply.array(0)
        }
        guard let destination else { return [] }
        reply.integer(image.count)
        return [.storing(image, at: destination, of: call, event: "sortstore", .list)]
    }

    private mutating func decide(_ call: borrowing Call, on all: [Piece], reply: inout ReplyWriter)
        throws(CommandError) -> Decision
    {
        if all.contains(where: \.isCut) {
            guard destination == nil else { throw tooLarge(call) }
            reply.exceedLimit()
            return .done
        }
        if phase == .elements {
            elements = all[0].strings
            storedBytesMax = min(call.storedBytesMax, all[0].shardBytes)
            isList = all[0].kind == .list
            // A set has no order of its own to keep.
            if keepsOrder, all[0].kind == .set { (keepsOrder, isAlphabetic, by) = (false, true, nil) }
            if !keepsOrder, by != nil {
                phase = .weights
                return .readAgain
            }
        }
        guard phase != .results else {
            return try finish(Values(all, count: elements.count * gets.count), call, &reply)
        }
        if !keepsOrder {
            let order = isAlphabetic ? alphabeticOrder(all) : try numericOrder(all)
            elements.select(order)
        }
        phase = .results
        return gets.contains(where: \.namesKeys) ? .readAgain : try finish(Values([], count: 0), call, &reply)
    }

    private func tooLarge(_ call: borrowing Call) -> CommandError {
        storedBytesMax < call.storedBytesMax ? .outOfMemory : .exceedsMemory
    }

    // MARK: Ordering

    private static var notNumber: CommandError {
        .message("ERR One or more scores can't be converted into double")
    }

    /// As strtod reads it: it may begin with blanks, and ends at a zero byte.
    private static func score(_ text: RawSpan) -> Double? {
        if let score = Score.parse(text) { return score }
        let number = text.cString(atMost: text.byteCount)
        var start = 0
        while start < number.byteCount,
            number.byte(at: start) == 0x20 || 0x09...0x0D ~= number.byte(at: start)
        { start += 1 }
        return number.isEmpty ? 0 : Score.parse(number.from(start))
    }

    /// Equal weights are ordered by the elements' bytes.
    private func numericOrder(_ pieces: [Piece]) throws(CommandError) -> [Int] {
        let elements = elements
        var scores = [Double](repeating: 0, count: elements.count)
        for piece in pieces {
            for (place, score) in piece.scores { scores[place] = score }
        }
        for place in 0..<(by == nil ? elements.count : 0) {
            guard let score = Self.score(elements.name(at: place)) else { throw Self.notNumber }
            scores[place] = score
        }
        return order(by: scores) { elements.compareNames($0, $1) }
    }

    /// An element without a weight comes first.
    private func alphabeticOrder(_ pieces: [Piece]) -> [Int] {
        let elements = elements
        guard by != nil else {
            return order(by: (0..<elements.count).map { elements.leadingWord(at: $0) }) {
                elements.compareNames($0, $1)
            }
        }
        let weights = Values(pieces, count: elements.count)
        let words = (0..<elements.count).map { weights[$0].map { weights.strings.leadingWord(at: $0) } ?? 0 }
        return order(by: words) { a, b in
            if weights[a] != weights[b] {
                guard let left = weights[a], let right = weights[b] else { return weights[a] == nil ? -1 : 1 }
                let order = weights.strings.compareNames(left, right)
                if order != 0 { return order }
            }
            // Redis leaves these in the list's order, also with DESC, and a replica must store what its primary does.
            if isList { return isDescending ? b - a : a - b }
            return elements.compareNames(a, b)
        }
    }

    /// The places of the elements that LIMIT selects, in the order of the reply.
    /// - Parameter compare: orders two places whose keys are equal, ascending.
    private func order<Key: Comparable>(by keys: [Key], compare: (Int, Int) -> Int) -> [Int] {
        let (window, isDescending) = (window(of: keys.count), isDescending)
        guard !window.isEmpty else { return [] }
        func precedes(_ a: (key: Key, place: Int), _ b: (key: Key, place: Int)) -> Bool {
            if a.key != b.key { return (a.key < b.key) != isDescending }
            return isDescending ? compare(a.place, b.place) > 0 : compare(a.place, b.place) < 0
        }
        // Only the first `window.upperBound` are needed. Whenever twice as many have gathered, the later half is dropped.
        let most = max(2 * window.upperBound, 32)
        var best: [(key: Key, place: Int)] = []
        best.reserveCapacity(min(most, keys.count))
        var last: (key: Key, place: Int)?
        for place in keys.indices {
            if let last, !precedes((keys[place], place), last) { continue }
            best.append((keys[place], place))
            guard best.count == most else { continue }
            best.sort(by: precedes)
            best.removeLast(most - window.upperBound)
            last = best.last
        }
        best.sort(by: precedes)
        return best[window].map(\.place)
    }

    // MARK: The result

    private func finish(_ values: Values, _ call: borrowing Call, _ reply: inout ReplyWriter)
        throws(CommandError) -> Decision
    {
        let count = elements.count * max(1, gets.count)
        guard let destination else {
            reply.array(count)
            forEachResult(values) { result in
                if let result { reply.bulk(result) } else { reply.null() }
                if reply.buffer.count > reply.limit { reply.exceedLimit() }
                return !reply.isOverLimit
            }
            return .done
        }
        var room = storedBytesMax
        forEachResult(values) { result in
            room -= (result?.byteCount ?? 0) + Self.elementOverhead
            return room >= 0
        }
        guard room >= 0 else { throw tooLarge(call) }
        var image = CollectionImage(kind: .list)
        forEachResult(values) { result in
            if let result { image.append(result) } else { image.append(RawSpan()) }
            return true
        }
        reply.integer(count)
        return .write([.storing(image, at: destination, of: call, event: "sortstore", .list)])
    }

    /// Visits the strings of the result until `body` answers false.
    private func forEachResult(_ values: Values, _ body: (RawSpan?) -> Bool) {
        let (elements, strings, width) = (elements, values.strings, max(1, gets.count))
        for place in 0..<elements.count {
            for number in 0..<width {
                if gets.isEmpty || gets[number].isElement {
                    guard body(elements.name(at: place)) else { return }
                } else if let string = values[place * width + number] {
                    guard body(strings.name(at: string)) else { return }
                } else {
                    guard body(nil) else { return }
                }
            }
        }
    }
}

extension MultiKey {
    /// SORT without STORE, on shards that one core holds.
    /// - Parameter source: the number of the shard that has the key.
    package static func sort(
        _ call: borrowing Call, source: Int, shardCount: Int, reply: inout ReplyWriter,
        withShard: (Int, (inout Shard) -> Void) -> Void
    ) {
        let place = reply.place()
        do throws(CommandError) {
            var sort = try Sort(call, version: reply.version)
            try sort.run(call, source: source, shardCount: shardCount, reply: &reply, withShard: withShard)
        } catch {
            reply.discard(from: place)
            error.write(for: call, reply: &reply)
        }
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

    /// Replaces the buffer's bytes by the key that the pattern names for an element.
    func writeKey(for element: RawSpan, to key: inout ByteBuffer) {
        key.removeAll()
        key.append(prefix)
        key.append(element)
        if !suffix.isEmpty { key.append(suffix) }
    }

    /// Lends the key's string or field, if this shard has it.
    func withValue(of key: RawSpan, _ call: borrowing Call, on shard: inout Shard, _ body: (RawSpan) -> Void)
    {
        guard let field else {
            guard let id = shard.find(key, shard.hash(key), in: call.database, at: call.now, .peek),
                shard.kind(of: id) == .string
            else { return }
            return body(shard.value(of: id))
        }
        guard let hash = shard.collection(.hash, key, shard.hash(key), in: call.database, at: call.now, .peek)
        else { return }
        let view = shard.view(of: hash)
        if let value = view.value(of: field.span.raw) { body(value) }
    }
}
