import Keyspace
import Wire

/// The two ends of a range of a sorted set.
enum Bounds: Sendable {
    enum Unit { case rank, score, name }

    case ranks(start: Int64, stop: Int64)
    case scores(min: Double, excludesMin: Bool, max: Double, excludesMax: Bool)
    /// The argument indices of `-`, `+`, `[name` or `(name`.
    case names(min: Int, max: Int)

    init(_ unit: Unit, _ call: borrowing Call, min: Int, max: Int) throws(CommandError) {
        switch unit {
        case .rank: self = .ranks(start: try call.integer(at: min), stop: try call.integer(at: max))
        case .score:
            let (low, high) = (try Self.score(call.arguments[min]), try Self.score(call.arguments[max]))
            self = .scores(min: low.0, excludesMin: low.1, max: high.0, excludesMax: high.1)
        case .name:
            guard Self.isName(call.arguments[min]), Self.isName(call.arguments[max]) else {
                throw .message("ERR min or max not valid string range item")
            }
            self = .names(min: min, max: max)
        }
    }

    private static func score(_ text: RawSpan) throws(CommandError) -> (Double, isExcluded: Bool) {
        let isExcluded = !text.isEmpty && text.byte(at: 0) == UInt8(ascii: "(")
        let number = text.from(isExcluded ? 1 : 0)
        guard let score = Score.parseBound(number) else {
            throw .message("ERR min or max is not a float")
        }
        return (score, isExcluded)
    }

    private static func isName(_ text: RawSpan) -> Bool {
        guard !text.isEmpty else { return false }
        return text.byte(at: 0) == UInt8(ascii: "[") || text.byte(at: 0) == UInt8(ascii: "(")
            || text.spells("-") || text.spells("+")
    }

    /// - Parameter reversed: indices count from the highest score.
    func ranks(in view: CollectionView, _ call: borrowing Call, reversed: Bool = false) -> Range<Int> {
        guard view.count > 0 else { return 0..<0 }
        let (low, high): (Int, Int)
        switch self {
        case .ranks(let start, let stop):
            let ranks = rankRange(from: start, through: stop, of: view.count)
            return reversed ? view.count - ranks.upperBound..<view.count - ranks.lowerBound : ranks
        case .scores(let min, let excludesMin, let max, let excludesMax):
            (low, high) = (
                view.rank(ofScore: min, after: excludesMin), view.rank(ofScore: max, after: !excludesMax)
            )
        case .names(let min, let max):
            low = Self.rank(of: call.arguments[min], in: view, isMax: false)
            high = Self.rank(of: call.arguments[max], in: view, isMax: true)
        }
        return low..<Swift.max(low, high)
    }

    private static func rank(of bound: RawSpan, in view: CollectionView, isMax: Bool) -> Int {
        switch bound.byte(at: 0) {
        case UInt8(ascii: "-"): 0
        case UInt8(ascii: "+"): view.count
        default: view.rank(ofKey: bound.from(1), after: isMax == (bound.byte(at: 0) == UInt8(ascii: "[")))
        }
    }
}

/// ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES], its older forms, and ZRANGESTORE.
struct SortedRange: SpanningCommand {
    typealias Piece = CollectionImage

    private let bounds: Bounds
    private var isReversed: Bool
    private var withScores = false
    private var (offset, limit) = (0, -1)

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        let command = call.command
        let isGeneral = command == .zrange || command == .zrangestore
        let first = command == .zrangestore ? 3 : 2
        var unit: Bounds.Unit =
            switch command {
            case .zrangebyscore, .zrevrangebyscore: .score
            case .zrangebylex, .zrevrangebylex: .name
            default: .rank
            }
        isReversed = command == .zrevrange || command == .zrevrangebyscore || command == .zrevrangebylex
        var index = first + 2
        while index < call.arguments.count {
            let word = call.arguments[index]
            if command != .zrangestore, word.spells("withscores") {
                withScores = true
            } else if word.spells("limit"), index + 2 < call.arguments.count {
                (offset, limit) = (Int(try call.integer(at: index + 1)), Int(try call.integer(at: index + 2)))
                index += 2
            } else if isGeneral, !isReversed, word.spells("rev") {
                isReversed = true
            } else if isGeneral, unit == .rank, word.spells("byscore") || word.spells("bylex") {
                unit = word.spells("byscore") ? .score : .name
            } else {
                throw .syntax
            }
            index += 1
        }
        if unit == .rank {
            guard limit == -1 else {
                throw .message(
                    "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
            }
            offset = 0
        }
        if withScores, unit == .name {
            throw .message("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
        }
        let isSwapped = isReversed && unit != .rank
        bounds = try Bounds(
            unit, call, min: isSwapped ? first + 1 : first, max: isSwapped ? first : first + 1)
    }

    private func ranks(in view: CollectionView, _ call: borrowing Call) -> Range<Int> {
        guard offset >= 0 else { return 0..<0 }
        let (all, most) = (bounds.ranks(in: view, call, reversed: isReversed), limit < 0 ? Int.max : limit)
        let skipped = min(offset, all.count)
        let count = min(most, all.count - skipped)
        let start = isReversed ? all.upperBound - skipped - count : all.lowerBound + skipped
        return start..<start + count
    }

    static func run(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let range = try SortedRange(call, version: reply.version)
        let set = try shard.readCollection(.sortedSet, call)
        let view = shard.view(of: set)
        let ranks = range.ranks(in: view, call)
        reply.members(ranks.count, withScores: range.withScores)
        view.forEach(in: ranks, reversed: range.isReversed) { element in
            reply.member(element.key, score: range.withScores ? element.score : nil)
            return !reply.isOverLimit
        }
    }

    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece {
        var image = CollectionImage(kind: .sortedSet)
        guard index == 2 else { return image }
        let set = try shard.readCollection(.sortedSet, call, key: 2)
        let view = shard.view(of: set)
        view.forEach(in: ranks(in: view, call), reversed: false) { element in
            image.append(element.key, score: element.score)
            return true
        }
        return image
    }

    func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        let image = try pieces[1]
        reply.integer(image.count)
        return .write([.storing(image, at: 1, of: call, event: "zrangestore", .sortedSet)])
    }
}
