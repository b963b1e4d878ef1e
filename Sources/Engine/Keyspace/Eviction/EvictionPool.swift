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
