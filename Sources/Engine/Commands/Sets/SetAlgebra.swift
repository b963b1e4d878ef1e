import Keyspace
import Wire

/// Union, intersection and difference of sets and of sorted sets, with their STORE and CARD forms.
///
/// With keys on several shards, the first phase learns the sizes of the sources and copies the small ones. Each further phase copies
/// one batch of members, so the working memory is the result and one batch, however many keys are named. A union goes through all
/// sources. The others go through one, the smallest or the first, and look its members up in the other sources in the next phase.
struct SetAlgebra: SpanningCommand {
    struct Size: Sendable {
        let count: Int
        /// Memory that a copy of all members takes, about.
        let bytes: Int
        /// See `CollectionView.lookupsPerScan`.
        let lookupsPerScan: Int

        init() { (count, bytes, lookupsPerScan) = (0, 0, 0) }

        init(of view: CollectionView) {
            (count, lookupsPerScan) = (view.count, view.lookupsPerScan)
            bytes = view.byteCount + view.count * SetAlgebra.memberBytes
        }

        /// About how many members fit into `room` bytes; at least one.
        func count(within room: Int) -> Int { bytes <= room ? count : max(1, room / (bytes / count)) }
    }

    struct Piece: Sendable {
        var size = Size()
        var members = MemberList()
        /// The `candidates` that the key has.
        var hits: [MemberList.Match] = []
    }

    /// What a member of a `MemberList` takes besides its name.
    private static var memberBytes: Int { 48 }
    /// Copying a source of up to so many members costs less than another phase.
    private static var smallCountMax: Int { 128 }
    /// Hits in one phase, unless there are so many sources that `candidatesMin` makes more.
    private static var hitsMax: Int { 1 << 16 }
    private static var candidatesMin: Int { 16 }

    private let request: AlgebraRequest
    /// The sources have been counted as hits or misses.
    private let hasLookedUp: Bool
    /// By source; empty in the first phase.
    private var sizes: [Size] = []
    /// Positions among the sources, in the order in which their scores are combined. The first gives the candidates.
    private var order: [Int]
    /// Where the next batch begins: a position in `order`, and a rank in that source.
    private var next = (step: 0, rank: 0)
    /// By source: the ranks that this phase copies. Empty if it copies none.
    private var batch: [Range<Int>] = []
    /// The members that this phase looks up.
    private var candidates = MemberList()
    private var result: AlgebraResult

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        self.init(try AlgebraRequest(call))
    }

    init(_ request: AlgebraRequest, hasLookedUp: Bool = false) {
        (self.request, self.hasLookedUp) = (request, hasLookedUp)
        order = Array(0..<request.sources.count)
        result = AlgebraResult(for: request)
    }

    /// Every phase visits every key, so the batch grows with their number.
    static func batchBytes(sources: Int) -> Int { max(1 << 20, 256 * sources) }
    private var batchBytes: Int { Self.batchBytes(sources: order.count) }

    // MARK: On the shards

    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece {
        let source = index - request.sources.lowerBound
        guard request.sources.contains(index), sizes.isEmpty || isRead(source) else { return Piece() }
        let set = try request.open(
            call, key: index, on: &shard, sizes.isEmpty && !hasLookedUp ? call.reading : .peek)
        let view = shard.view(of: set)
        var piece = Piece(size: Size(of: view))
        let ranks = sizes.isEmpty ? firstRanks(of: source, piece.size) : batchRanks(of: source)
        piece.members.append(
            view, ranks: request.ranks(ofBatch: ranks.clamped(to: 0..<set.count), count: set.count))
        if candidates.count > 0, source != order[0] { piece.hits = candidates.matches(in: view) }
        return piece
    }

    private func batchRanks(of source: Int) -> Range<Int> { batch.isEmpty ? 0..<0 : batch[source] }

    /// Whether a phase after the first needs this source.
    private func isRead(_ source: Int) -> Bool {
        sizes[source].count > 0 && (candidates.count > 0 || !batchRanks(of: source).isEmpty)
    }

    /// What is copied before the sizes are known, which saves small commands one phase or two.
    private func firstRanks(of source: Int, _ size: Size) -> Range<Int> {
        let most = max(Self.candidatesMin, Self.hitsMax / order.count)
        if request.operation == .difference, source == 0 {
            return 0..<min(size.count(within: batchBytes), most)
        }
        let isSmall =
            request.operation == .union
            ? size.bytes <= batchBytes / order.count
            : size.count <= min(Self.smallCountMax, most)
                && size.bytes <= min(32 << 10, batchBytes / order.count)
        if isSmall { return 0..<size.count }
        // A small LIMIT may be reached with the first few members.
        guard request.limit <= Self.candidatesMin,
            size.bytes / size.count <= batchBytes / order.count / Self.candidatesMin
        else { return 0..<0 }
        return 0..<min(size.count, Self.candidatesMin)
    }

    // MARK: Between the phases

    mutating func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        var sources = try pieces.all()
        sources.removeFirst(sources.count - order.count)
        if let error = request.optionError { throw error }
        if sizes.isEmpty {
            begin(with: sources)
        } else if sources.indices.contains(where: { isRead($0) && sources[$0].size.count != sizes[$0].count })
        {
            // A key has expired between two phases. The result must not hold a part of it.
            self = SetAlgebra(request)
            return .readAgain
        } else if request.operation == .union {
            unite(sources)
        } else {
            keepCandidates { source, _ in sources[source].hits }
            takeCandidates(from: sources)
        }
        if result.exceeds(reply.room) {
            reply.exceedLimit()
            return .done
        }
        planBatch()
        guard result.isComplete || batch.isEmpty && candidates.count == 0 else { return .readAgain }
        return .write(result.finish(call, &reply))
    }

    private mutating func begin(with sources: [Piece]) {
        sizes = sources.map(\.size)
        // Sums of floating-point numbers depend on their order: the smallest source comes first, as in Redis.
        if request.operation != .difference { order.sort { sources[$0].size.count < sources[$1].size.count } }
        let areCopied = sources.allSatisfy { $0.members.count == $0.size.count }
        if request.operation == .union {
            guard areCopied else { return }
            unite(sources)
            return next.step = order.count
        }
        takeCandidates(from: sources)
        next.rank = candidates.count
        guard areCopied else { return }
        candidates.makeIndex()
        keepCandidates { source, candidates in candidates.matches(in: sources[source].members) }
    }

    /// Chooses the members that the next phase copies; none if all have been.
    private mutating func planBatch() {
        batch = []
        let isUnion = request.operation == .union
        var room = batchBytes
        while room > 0, next.step < (isUnion ? order.count : 1) {
            let (source, size) = (order[next.step], sizes[order[next.step]])
            let count = min(size.count - next.rank, size.count(within: room), isUnion ? .max : candidatesMax)
            if count > 0 {
                if batch.isEmpty { batch = Array(repeating: 0..<0, count: order.count) }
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

    private mutating func unite(_ sources: [Piece]) {
        for source in order { result.merge(sources[source].members, of: source) }
    }

    private mutating func takeCandidates(from sources: [Piece]) {
        candidates = sources[order[0]].members
        let count = candidates.count
        if order.dropFirst().contains(where: { sizes[$0].count > 0 && sizes[$0].lookupsPerScan <= count }) {
            candidates.makeIndex()
        }
    }

    /// Moves to the result the candidates that all other sources have, or for a difference none.
    private mutating func keepCandidates(hits: (_ source: Int, MemberList) -> [MemberList.Match]) {
        var kept = MemberList()
        swap(&kept, &candidates)
        request.weigh(&kept, of: order[0])
        for source in order.dropFirst() { request.count(hits(source, kept), of: source, in: &kept) }
        kept.keep(withMatches: request.operation == .difference ? 0 : order.count - 1)
        result.append(kept)
    }
}
