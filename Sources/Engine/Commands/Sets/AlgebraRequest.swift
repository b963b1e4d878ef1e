import Keyspace
import Wire

/// The arguments of SUNION, SINTER, SDIFF, ZUNION, ZINTER, ZDIFF and their STORE and CARD forms.
struct AlgebraRequest: Sendable {
    enum Operation { case union, intersection, difference }

    enum Result {
        case members, count
        case stored(event: StaticString)
    }

    enum Aggregate {
        case sum, min, max
        /// The sum of the weights of the keys that have the member.
        case count

        func combine(_ total: Double, _ score: Double) -> Double {
            switch self {
            case .sum, .count: (total + score).isNaN ? 0 : total + score
            case .min: score < total ? score : total
            case .max: score > total ? score : total
            }
        }
    }

    let operation: Operation
    let result: Result
    /// A command of sorted sets, which also takes sets.
    let hasScores: Bool
    /// Argument indices.
    private(set) var sources: Range<Int>
    /// By source; empty if all are 1.
    private var weights: [Double] = []
    private(set) var aggregate = Aggregate.sum
    private(set) var repliesScores = false
    private(set) var limit = Int.max
    /// Reported only if the keys have the right types.
    private(set) var optionError: CommandError?

    init(_ call: borrowing Call) throws(CommandError) {
        (operation, result, hasScores) = Self.meaning(of: call.command)
        let first = if case .stored = result { 2 } else { 1 }
        sources = first..<call.arguments.count
        if hasScores {
            let count = try call.integer(at: first)
            guard count >= 1 else { throw .noInputKey }
            guard count < sources.count else { throw .syntax }
            sources = first + 1..<first + 1 + Int(count)
        } else if call.command == .sintercard {
            let count = try call.count(at: 1, atLeast: 1, else: "ERR numkeys should be greater than 0")
            guard count < sources.count else {
                throw .message("ERR Number of keys can't be greater than number of args")
            }
            sources = 2..<2 + count
        }
        do {
            try parseOptions(call)
        } catch {
            guard hasScores else { throw error }
            optionError = error
        }
    }

    /// What a member's score in one source contributes.
    func weighted(_ score: Double, in source: Int) -> Double {
        let weight = weights.isEmpty ? 1 : weights[source]
        return aggregate == .count ? weight : score * weight
    }

    /// A member's score in a union after one more source. `total` is nil for the first source that has it.
    func united(_ total: Double?, _ score: Double, in source: Int) -> Double {
        let weighted = weighted(score, in: source)
        let number = weighted.isNaN ? 0 : weighted
        return total.map { aggregate.combine($0, number) } ?? number
    }

    /// Gives the candidates of an intersection the scores that their own source contributes.
    func weigh(_ candidates: inout MemberList, of source: Int) {
        guard hasScores, operation == .intersection else { return }
        candidates.changeScores { united(nil, $0, in: source) }
    }

    /// Counts the candidates that another source has. In an intersection it also adds that source's scores.
    func count(_ matches: [MemberList.Match], of source: Int, in candidates: inout MemberList) {
        candidates.count(matches) { aggregate.combine($0, weighted($1, in: source)) }
    }

    /// The ranks of a batch in a source of `count` members. A LIMIT is sought from the highest score down, as in Redis, so that the
    /// same data ends the search as early.
    func ranks(ofBatch batch: Range<Int>, count: Int) -> Range<Int> {
        limit == .max ? batch : count - batch.upperBound..<count - batch.lowerBound
    }

    /// The source at an argument index, which is empty if the key is missing.
    func open(_ call: borrowing Call, key index: Int, on shard: inout Shard, _ mode: LookupMode)
        throws(CommandError) -> CollectionRef
    {
        let key = call.arguments[index]
        let hash = shard.hash(key)
        let found =
            shard.collection(hasScores ? .sortedSet : .set, key, hash, in: call.database, at: call.now, mode)
            ?? shard.collection(.set, key, hash, in: call.database, at: call.now, .peek)
        guard let found else { throw .wrongKind }
        return found
    }

    private static func meaning(of command: CommandID) -> (Operation, Result, hasScores: Bool) {
        switch command {
        case .sunion: (.union, .members, false)
        case .sunionstore: (.union, .stored(event: "sunionstore"), false)
        case .sinter: (.intersection, .members, false)
        case .sintercard: (.intersection, .count, false)
        case .sinterstore: (.intersection, .stored(event: "sinterstore"), false)
        case .sdiff: (.difference, .members, false)
        case .sdiffstore: (.difference, .stored(event: "sdiffstore"), false)
        case .zunion: (.union, .members, true)
        case .zunionstore: (.union, .stored(event: "zunionstore"), true)
        case .zinter: (.intersection, .members, true)
        case .zintercard: (.intersection, .count, true)
        case .zinterstore: (.intersection, .stored(event: "zinterstore"), true)
        case .zdiff: (.difference, .members, true)
        case .zdiffstore: (.difference, .stored(event: "zdiffstore"), true)
        default: preconditionFailure("the command does not combine sets")
        }
    }

    private mutating func parseOptions(_ call: borrowing Call) throws(CommandError) {
        let counts = if case .count = result { true } else { false }
        let combines = !counts && operation != .difference
        var index = sources.upperBound
        while index < call.arguments.count {
            let word = call.arguments[index]
            let rest = call.arguments.count - index - 1
            if combines, word.spells("weights"), rest >= sources.count {
                weights = Array(repeating: 1, count: sources.count)
                for source in weights.indices {
                    guard let weight = Score.parse(call.arguments[index + 1 + source]) else {
                        throw .message("ERR weight value is not a float")
                    }
                    weights[source] = weight
                }
                index += 1 + sources.count
            } else if combines, word.spells("aggregate"), rest >= 1 {
                let name = call.arguments[index + 1]
                guard name.spells("sum") || name.spells("min") || name.spells("max") || name.spells("count")
                else { throw .syntax }
                aggregate =
                    name.spells("sum") ? .sum : name.spells("min") ? .min : name.spells("max") ? .max : .count
                index += 2
            } else if case .members = result, word.spells("withscores") {
                repliesScores = true
                index += 1
            } else if counts, word.spells("limit"), rest >= 1 {
                let most = try call.count(at: index + 1, else: "ERR LIMIT can't be negative")
                limit = most == 0 ? .max : most
                index += 2
            } else {
                throw .syntax
            }
        }
    }
}
