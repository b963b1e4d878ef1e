import Memory

/// The best candidates for eviction that earlier samples have found. With them, each eviction samples only a few keys and still chooses
/// among many. Lives in one shard.
///
/// A candidate's entry may have been moved, deleted or used since it was sampled. So eviction looks it up and scores it again first.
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

    /// Adds a candidate that `admits` has accepted. In a full pool it replaces the one with the lowest score. A candidate that is already
    /// there gets the new score.
    mutating func insert(_ candidate: Candidate) {
        var place = candidates.firstIndex { $0.handle == candidate.handle && $0.hash == candidate.hash } ?? -1
        if place < 0, candidates.count < Self.capacity {
            place = candidates.count
            candidates.append(candidate)
        }
        // The gap moves to where the candidate belongs.
        place = max(0, place)
        var all = candidates.mutableSpan
        while place + 1 < all.count, all[place + 1].score <= candidate.score {
            all[place] = all[place + 1]
            place += 1
        }
        while place > 0, all[place - 1].score > candidate.score {
            all[place] = all[place - 1]
            place -= 1
        }
        all[place] = candidate
    }

    /// The best score; nil when there is none.
    var bestScore: UInt64? { candidates.last?.score }

    /// Takes the best candidate out.
    mutating func takeBest() -> Candidate? { candidates.popLast() }
}
