import Keyspace
import Wire

/// Union, intersection and difference of sets and of sorted sets, with their STORE and CARD forms.
///
/// A union reads all members. The others copy only the members of one key, the smallest or the first, and then ask the
/// other keys for those.
struct SetAlgebra: SpanningCommand {
    struct Member: Sendable {
        var name: [UInt8]
        var score: Double
    }

    struct Piece: Sendable {
        var count = 0
        var members: [Member] = []
        /// For each of `candidates`; nil where the key lacks it.
        var scores: [Double?] = []
    }

    private enum Round { case counts, members, lookups }

    private let request: AlgebraRequest
    private var round: Round
    /// Positions among the sources, in the order in which their scores are combined. The first gives the candidates.
    private var order: [Int]
    private var candidates: [Member] = []

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        request = try AlgebraRequest(call)
        round = request.operation == .intersection ? .counts : .members
        order = Array(0..<request.sources.count)
    }

    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece {
        let isFirstRound = round == (request.operation == .intersection ? .counts : .members)
        guard request.sources.contains(index),
            let id = shard.find(call, key: index, isFirstRound ? call.reading : .peek)
        else { return Piece() }
        let (kind, key) = (shard.kind(of: id), call.arguments[index])
        guard kind == .set || kind == .sortedSet && request.hasScores,
            let set = shard.collection(kind, key, shard.hash(key), in: call.database, at: call.now, .peek)
        else { throw .wrongKind }
        let view = shard.view(of: set)
        let givesCandidates = index - request.sources.lowerBound == order[0]
        var piece = Piece(count: set.count)
        if round == .members, givesCandidates || request.operation == .union {
            view.forEach {
                piece.members.append(Member(name: $0.key.copied(), score: kind == .set ? 1 : $0.score))
            }
        } else if round == .lookups, !givesCandidates {
            for candidate in candidates {
                let name = candidate.name
                piece.scores.append(
                    kind == .set ? (view.contains(name.span.raw) ? 1 : nil) : view.score(of: name.span.raw))
            }
        }
        return piece
    }

    mutating func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        let sources = Array(try pieces.all().suffix(order.count))
        if let error = request.optionError { throw error }
        // Sums of floating-point numbers depend on their order: the smallest source comes first, as in Redis.
        if round == .counts || request.operation == .union {
            order.sort { sources[$0].count < sources[$1].count }
        }
        switch round {
        case .counts: round = .members
        case .members where request.operation == .union: return finish(union(sources), call, &reply)
        case .members:
            (candidates, round) = (sources[order[0]].members, .lookups)
            if candidates.isEmpty { return finish([], call, &reply) }
        case .lookups:
            return finish(
                request.operation == .difference ? difference(sources) : intersection(sources), call, &reply)
        }
        return .readAgain
    }

    private func union(_ sources: [Piece]) -> [Member] {
        var (members, places) = ([Member](), [[UInt8]: Int]())
        for source in order {
            for member in sources[source].members {
                let weighted = member.score * request.weights[source]
                let score = weighted.isNaN ? 0 : weighted
                if let place = places[member.name] {
                    members[place].score = request.aggregate.combine(members[place].score, score)
                } else {
                    places[member.name] = members.count
                    members.append(Member(name: member.name, score: score))
                }
            }
        }
        return members
    }

    private func intersection(_ sources: [Piece]) -> [Member] {
        candidates.enumerated().compactMap { place, candidate in
            let weighted = candidate.score * request.weights[order[0]]
            var total = weighted.isNaN ? 0 : weighted
            for source in order.dropFirst() {
                guard place < sources[source].scores.count, let score = sources[source].scores[place] else {
                    return nil
                }
                total = request.aggregate.combine(total, score * request.weights[source])
            }
            return Member(name: candidate.name, score: total)
        }
    }

    private func difference(_ sources: [Piece]) -> [Member] {
        candidates.enumerated().filter { place, _ in
            sources.allSatisfy { $0.scores.isEmpty || $0.scores[place] == nil }
        }.map(\.element)
    }

    private func finish(_ members: [Member], _ call: borrowing Call, _ reply: inout ReplyWriter) -> Decision {
        switch request.result {
        case .count: reply.integer(min(members.count, request.limit))
        case .members where request.hasScores:
            reply.members(members.count, withScores: request.repliesScores)
            let sorted = members.sorted {
                $0.score == $1.score ? $0.name.lexicographicallyPrecedes($1.name) : $0.score < $1.score
            }
            for member in sorted {
                let name = member.name
                reply.member(name.span.raw, score: request.repliesScores ? member.score : nil)
            }
        case .members:
            reply.set(members.count)
            for name in members.lazy.map(\.name) { reply.bulk(name.span.raw) }
        case .stored(let event):
            var image = CollectionImage(kind: request.hasScores ? .sortedSet : .set)
            for member in members {
                let name = member.name
                if request.hasScores {
                    image.append(name.span.raw, score: member.score)
                } else {
                    image.append(name.span.raw)
                }
            }
            reply.integer(members.count)
            return .write([
                .storing(image, at: 1, of: call, event: event, request.hasScores ? .sortedSet : .set)
            ])
        }
        return .done
    }
}
