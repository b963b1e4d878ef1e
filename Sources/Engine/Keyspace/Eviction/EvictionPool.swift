import Memory

/// The best victims seen so far, kept from one eviction to the next: so each eviction looks at a few keys only and still
/// takes one of the worst of many. Lives in one shard.
///
/// A candidate is a note, not a reference: its entry may have moved, gone or been used since, so it is looked up and
/// judged again before it goes.
struct EvictionPool {
    struct Candidate: BitwiseCopyable {
        var score: UInt64
        var hash: KeyHash
        var handle: Handle
        var database: UInt16
    }

    static var capacity: Int { 16 }

    /// By score: the best victim is the last.
    private var candidates: [Candidate] = []

    mutating func removeAll() { candidates.removeAll(keepingCapacity: true) }

    /// Whether a candidate with this score would be let in.
    func admits(_ score: UInt64) -> Bool { candidates.count < Self.capacity || score > candidates[0].score }

    /// Lets a candidate in that `admits` says yes to, in place of the worst if it is full; one that is there gets its new score.
    mutating func insert(_ candidate: Candidate) {
        if let old = candidates.firstIndex(where: {
            $0.handle == candidate.handle && $0.hash == candidate.hash
        }) {
            candidates.remove(at: old)
        } else if candidates.count == Self.capacity {
            candidates.removeFirst()
        }
        let place = candidates.lastIndex { $0.score <= candidate.score }.map { $0 + 1 } ?? 0
        candidates.insert(candidate, at: place)
    }

    /// The best score; nil when there is none.
    var bestScore: UInt64? { candidates.last?.score }

    /// Takes the best candidate out.
    mutating func takeBest() -> Candidate? { candidates.popLast() }
}
