import Keyspace
import Wire

/// Union, intersection and difference of sets and of sorted sets, with their STORE and CARD forms.
///
/// The first round learns the sizes of the sources. Each further round copies one batch of members, so the working memory is the
/// result and one batch, however many keys are named. A union goes through all sources. The others go through one, the smallest or
/// the first, and look its members up in the other sources in the next round.
struct SetAlgebra: SpanningCommand {
    struct Member: Sendable {
        var name: [UInt8]
        var score: Double
    }

    struct Size: Sendable {
        var count = 0
        /// Memory that a copy of all members takes, about.
        var bytes = 0

        /// About how many members fit into `room` bytes; at least one.
        func count(within room: Int) -> Int { bytes <= room ? count : max(1, room / (bytes / count)) }
    }

    struct Piece: Sendable {
        var size = Size()
        var members: [Member] = []
        /// The `candidates` that the key has.
        var hits: [(place: Int, score: Double)] = []
    }

    /// What a `Member` takes besides its name.
    private static var memberBytes: Int { 64 }
    /// Hits in one round, unless there are so many sources that `candidatesMin` makes more.
    private static var hitsMax: Int { 1 << 16 }
    private static var candidatesMin: Int { 16 }

    private let request: AlgebraRequest
    /// By source; empty in the first round.
    private var sizes: [Size] = []
    /// Positions among the sources, in the order in which their scores are combined. The first gives the candidates.
    private var order: [Int]
    /// Where the next batch begins: a position in `order`, and a rank in that source.
    private var next = (step: 0, rank: 0)
    /// By source: the ranks that this round copies.
    private var batch: [Int: Range<Int>] = [:]
    /// The members that this round looks up.
    private var candidates: [Member] = []
    /// Their places by name, where it is cheaper to go through the small sources than to ask them for each candidate.
    private var candidatePlaces: [[UInt8]: Int] = [:]
    private var result: AlgebraResult

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        self.init(try AlgebraRequest(call))
    }

    private init(_ request: AlgebraRequest) {
        self.request = request
        order = Array(0..<request.sources.count)
        result = AlgebraResult(for: request)
    }

    /// Every round visits every key, so the batch grows with their number.
    private var batchBytes: Int { max(1 << 20, 256 * order.count) }

    // MARK: On the shards

    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece {
        let source = index - request.sources.lowerBound
        guard request.sources.contains(index), sizes.isEmpty || isRead(source),
            let id = shard.find(call, key: index, sizes.isEmpty ? call.reading : .peek)
        else { return Piece() }
        let (kind, key) = (shard.kind(of: id), call.arguments[index])
        guard kind == .set || kind == .sortedSet && request.hasScores,
            let set = shard.collection(kind, key, shard.hash(key), in: call.database, at: call.now, .peek)
        else { throw .wrongKind }
        let view = shard.view(of: set)
        let size = Size(count: set.count, bytes: view.byteCount + set.count * Self.memberBytes)
        var piece = Piece(size: size)
        let ranks = sizes.isEmpty ? firstRanks(of: source, size) : batch[source] ?? 0..<0
        view.forEach(in: ranks.clamped(to: 0..<set.count)) { element in
            piece.members.append(Member(name: element.key.copied(), score: kind == .set ? 1 : element.score))
            return true
        }
        if !candidates.isEmpty, source != order[0] { piece.hits = hits(in: view) }
        return piece
    }

    /// Whether a round after the first needs this source.
    private func isRead(_ source: Int) -> Bool {
        sizes[source].count > 0 && (!candidates.isEmpty || batch[source] != nil)
    }

    /// What is copied before the sizes are known, which saves small commands a round.
    private func firstRanks(of source: Int, _ size: Size) -> Range<Int> {
        switch request.operation {
        case .union: return 0..<(size.bytes <= batchBytes / order.count ? size.count : 0)
        case .difference where source == 0:
            let most = max(Self.candidatesMin, Self.hitsMax / order.count)
            return 0..<min(size.count(within: batchBytes), most)
        default: return 0..<0
        }
    }

    private func hits(in view: CollectionView) -> [(place: Int, score: Double)] {
        var hits: [(place: Int, score: Double)] = []
        let isSet = view.kind == .set
        if view.count < candidatePlaces.count {
            view.forEach { element in
                guard let place = candidatePlaces[element.key.copied()] else { return }
                hits.append((place, isSet ? 1 : element.score))
            }
            return hits
        }
        for (place, candidate) in candidates.enumerated() {
            let name = candidate.name
            let score = isSet ? (view.contains(name.span.raw) ? 1 : nil) : view.score(of: name.span.raw)
            if let score { hits.append((place, score)) }
        }
        return hits
    }

    // MARK: Between the rounds

    mutating func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        let sources = Array(try pieces.all().suffix(order.count))
        if let error = request.optionError { throw error }
        if sizes.isEmpty {
            begin(with: sources)
        } else if sources.indices.contains(where: { isRead($0) && sources[$0].size.count != sizes[$0].count })
        {
            // A key has expired between two rounds. The result must not hold a part of it.
            self = SetAlgebra(request)
            return .readAgain
        } else if request.operation == .union {
            unite(sources)
        } else {
            keepCandidates(by: sources)
            takeCandidates(from: sources)
        }
        if result.exceeds(reply.room) {
            reply.exceedLimit()
            return .done
        }
        planBatch()
        return result.isComplete || batch.isEmpty && candidates.isEmpty
            ? result.finish(call, &reply) : .readAgain
    }

    private mutating func begin(with sources: [Piece]) {
        sizes = sources.map(\.size)
        // Sums of floating-point numbers depend on their order: the smallest source comes first, as in Redis.
        if request.operation != .difference { order.sort { sources[$0].size.count < sources[$1].size.count } }
        if request.operation == .difference {
            takeCandidates(from: sources)
            next.rank = candidates.count
        } else if request.operation == .union, sources.allSatisfy({ $0.members.count == $0.size.count }) {
            unite(sources)
            next.step = order.count
        }
    }

    /// Chooses the members that the next round copies; none if all have been.
    private mutating func planBatch() {
        batch = [:]
        let isUnion = request.operation == .union
        var room = batchBytes
        while room > 0, next.step < (isUnion ? order.count : 1) {
            let (source, size) = (order[next.step], sizes[order[next.step]])
            let count = min(size.count - next.rank, size.count(within: room), isUnion ? .max : candidatesMax)
            if count > 0 {
                batch[source] = next.rank..<next.rank + count
                room -= count * (size.bytes / size.count)
            }
            next.rank += count
            guard next.rank == size.count else { return }
            next = (next.step + 1, 0)
        }
    }

    /// How many candidates make at most `hitsMax` hits. With a LIMIT the batches begin small and double.
    private var candidatesMax: Int {
        var most = min(Self.hitsMax, max(request.limit, next.rank, Self.candidatesMin))
        while most > Self.candidatesMin, sizes.reduce(0, { $0 + min($1.count, most) }) > Self.hitsMax {
            most /= 2
        }
        return most
    }

    private func weighted(_ member: Member, of source: Int) -> Double {
        let score = request.weighted(member.score, in: source)
        return score.isNaN ? 0 : score
    }

    private mutating func unite(_ sources: [Piece]) {
        for source in order {
            for member in sources[source].members {
                let score = weighted(member, of: source)
                result.merge(member.name, score: score)
            }
        }
    }

    private mutating func takeCandidates(from sources: [Piece]) {
        (candidates, candidatePlaces) = (sources[order[0]].members, [:])
        let count = candidates.count
        let saved = sizes.reduce(0) { $0 + ($1.count > 0 ? max(0, count - $1.count) : 0) }
        guard saved > 8 * count else { return }
        for (place, candidate) in candidates.enumerated() { candidatePlaces[candidate.name] = place }
    }

    /// Adds to the result the candidates that all other sources have, or for a difference none.
    private mutating func keepCandidates(by sources: [Piece]) {
        let isDifference = request.operation == .difference
        var scores = candidates.map { isDifference ? $0.score : weighted($0, of: order[0]) }
        var holders = [Int](repeating: 0, count: candidates.count)
        for source in order.dropFirst() {
            for (place, score) in sources[source].hits {
                holders[place] += 1
                scores[place] = request.aggregate.combine(scores[place], request.weighted(score, in: source))
            }
        }
        for place in candidates.indices where holders[place] == (isDifference ? 0 : order.count - 1) {
            result.append(candidates[place].name, score: scores[place])
        }
    }
}
