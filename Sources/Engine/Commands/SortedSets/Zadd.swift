import Keyspace
import Wire

extension SortedSets {
    /// ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...], ZINCRBY key increment member
    static func zadd(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let options = try AddOptions(call)
        var score = try Self.score(call, at: options.first)
        for index in stride(from: options.first + 2, to: call.arguments.count, by: 2) {
            _ = try Self.score(call, at: index)
        }
        var set =
            options.onlyExisting
            ? try shard.writeCollection(.sortedSet, call) : try shard.growCollection(.sortedSet, call)
        let count = (call.arguments.count - options.first) / 2
        if !set.exists, !options.needsOldScore, count > shard.packingLimits.sortedSetEntries {
            var image = CollectionImage(kind: .sortedSet)
            for index in stride(from: options.first, to: call.arguments.count, by: 2) {
                image.append(call.arguments[index + 1], score: try Self.score(call, at: index))
            }
            if shard.create(&set, from: image) {
                shard.notify("zadd", .sortedSet, call)
                return reply.integer(count)
            }
        }
        var (added, changed, isStored) = (0, 0, false)
        for index in stride(from: options.first, to: call.arguments.count, by: 2) {
            if index > options.first { score = try Self.score(call, at: index) }
            let member = call.arguments[index + 1]
            if options.needsOldScore {
                guard let allowed = try options.newScore(score, old: shard.view(of: set).score(of: member))
                else { continue }
                score = allowed
            }
            let outcome = try shard.put(member, score: score, in: &set).checked()
            if outcome == .added { added += 1 }
            if outcome != .unchanged { changed += 1 }
            isStored = true
        }
        if changed > 0 { shard.notify(options.increments ? "zincr" : "zadd", .sortedSet, call) }
        guard options.increments else { return reply.integer(options.countsChanged ? changed : added) }
        if isStored { reply.double(score) } else { reply.null() }
    }

    /// Throws unless the arguments are those of a ZADD or ZINCRBY.
    static func checkAddArguments(_ call: borrowing Call) throws(CommandError) {
        for index in stride(from: try AddOptions(call).first, to: call.arguments.count, by: 2) {
            _ = try score(call, at: index)
        }
    }

    private static func score(_ call: borrowing Call, at index: Int) throws(CommandError) -> Double {
        guard let score = Score.parse(call.arguments[index]) else { throw .notFloat }
        return score
    }
}

private struct AddOptions {
    var (onlyNew, onlyExisting, onlyGreater, onlyLess) = (false, false, false, false)
    var (countsChanged, increments) = (false, false)
    /// The index of the first score.
    var first = 2

    init(_ call: borrowing Call) throws(CommandError) {
        increments = call.command == .zincrby
        while first < call.arguments.count, take(call.arguments[first]) { first += 1 }
        let rest = call.arguments.count - first
        guard rest > 0, rest % 2 == 0 else { throw .syntax }
        if onlyNew, onlyExisting {
            throw .message("ERR XX and NX options at the same time are not compatible")
        }
        if onlyNew && (onlyGreater || onlyLess) || onlyGreater && onlyLess {
            throw .message("ERR GT, LT, and/or NX options at the same time are not compatible")
        }
        if increments, rest > 2 { throw .message("ERR INCR option supports a single increment-element pair") }
    }

    /// False if the word is no option.
    private mutating func take(_ word: RawSpan) -> Bool {
        guard word.byteCount > 1, word.byte(at: 0) > UInt8(ascii: "9") else { return false }
        if word.spells("nx") {
            onlyNew = true
        } else if word.spells("xx") {
            onlyExisting = true
        } else if word.spells("gt") {
            onlyGreater = true
        } else if word.spells("lt") {
            onlyLess = true
        } else if word.spells("ch") {
            countsChanged = true
        } else if word.spells("incr") {
            increments = true
        } else {
            return false
        }
        return true
    }

    var needsOldScore: Bool { first > 2 || increments }

    /// The score to store; nil if a condition forbids it.
    func newScore(_ given: Double, old: Double?) throws(CommandError) -> Double? {
        guard let old else { return onlyExisting ? nil : given }
        if onlyNew { return nil }
        let score = increments ? old + given : given
        guard !score.isNaN else { throw .message("ERR resulting score is not a number (NaN)") }
        return onlyGreater && score <= old || onlyLess && score >= old ? nil : score
    }
}
