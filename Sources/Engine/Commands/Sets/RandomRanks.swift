import Keyspace
import Wire

/// Picks elements for SPOP, SRANDMEMBER and ZRANDMEMBER: a SplitMix64 generator seeded by the call.
struct RandomRanks: RandomNumberGenerator {
    private var state: UInt64

    init(_ call: borrowing Call, on shard: borrowing Shard) {
        state = call.random ^ (shard.changes &+ shard.hits)
    }

    mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var bits = (state ^ (state >> 30)) &* 0xBF58_476D_1CE4_E5B9
        bits = (bits ^ (bits >> 27)) &* 0x94D0_49BB_1331_11EB
        return bits ^ (bits >> 31)
    }

    mutating func one(of total: Int) -> Int { Int.random(in: 0..<total, using: &self) }

    /// `count` different ranks, fewer than `total`, by Floyd's algorithm.
    mutating func distinct(_ count: Int, of total: Int) -> [Int] {
        var ranks: [Int] = []
        ranks.reserveCapacity(count)
        // A hash table of the ranks taken, at most half full. They are random, so they are their own hashes.
        var taken = [Int](repeating: -1, count: 2 << (Int.bitWidth - count.leadingZeroBitCount))
        func take(_ rank: Int) -> Bool {
            var slot = rank & (taken.count - 1)
            while taken[slot] >= 0, taken[slot] != rank { slot = (slot + 1) & (taken.count - 1) }
            guard taken[slot] < 0 else { return false }
            taken[slot] = rank
            ranks.append(rank)
            return true
        }
        for limit in total - count..<total where !take(one(of: limit + 1)) { _ = take(limit) }
        ranks.shuffle(using: &self)
        return ranks
    }

    /// Replies with `count` different elements, or with `-count` that may repeat. Such a reply is not bounded by the data,
    /// so it may be no longer than a string.
    mutating func write(
        _ count: Int, of view: CollectionView, withScores: Bool, _ call: borrowing Call,
        to reply: inout ReplyWriter
    ) throws(CommandError) {
        guard view.count > 0 else { return reply.emptyArray() }
        let tooLong = CommandError.message(
            "ERR value is out of range: the reply would exceed proto-max-bulk-len")
        guard count >= -call.stringLengthMax / 6 else { throw tooLong }
        guard count < view.count else {
            reply.members(view.count, withScores: withScores)
            return view.forEach(in: 0..<view.count) { element in
                reply.member(element.key, score: withScores ? element.score : nil)
                return !reply.isOverLimit
            }
        }
        let ranks = count < 0 ? [] : distinct(count, of: view.count)
        let (length, start) = (count < 0 ? -count : ranks.count, reply.buffer.count)
        reply.members(length, withScores: withScores)
        for place in 0..<length where !reply.isOverLimit {
            let element = view[count < 0 ? one(of: view.count) : ranks[place]]
            reply.member(element.key, score: withScores ? element.score : nil)
            guard count >= 0 || reply.buffer.count - start <= call.stringLengthMax else { throw tooLong }
        }
    }
}
