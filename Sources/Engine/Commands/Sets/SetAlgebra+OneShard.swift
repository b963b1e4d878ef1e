import Keyspace
import Wire

// With all keys on one shard there are no phases: the sources are read in place, and only the candidates are copied, in batches.
extension SetAlgebra {
    private typealias Source = (number: Int, set: CollectionRef)

    static func runOnOneShard(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) throws(CommandError) -> [KeyWrite] {
        let request = try AlgebraRequest(call)
        return try combine(request, call, on: &shard, reply: &reply) { index, shard throws(CommandError) in
            try request.open(call, key: index, on: &shard, call.reading)
        }
    }

    /// Writes the reply, and returns the write of a STORE form, whose key may lie on another shard.
    /// - Parameter open: gives the source at an argument index. It is asked once for each, in their order.
    static func combine(
        _ request: AlgebraRequest, _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter,
        open: (Int, inout Shard) throws(CommandError) -> CollectionRef
    ) throws(CommandError) -> [KeyWrite] {
        if request.operation != .union, request.sources.count == 2 {
            let first = try open(request.sources.lowerBound, &shard)
            let second = try open(request.sources.lowerBound + 1, &shard)
            return try request.join(first, second, call, on: shard, reply: &reply)
        }
        var sources: [Source] = []
        sources.reserveCapacity(request.sources.count)
        for index in request.sources {
            sources.append((sources.count, try open(index, &shard)))
        }
        if let error = request.optionError { throw error }
        // The same order as across shards.
        if request.operation != .difference { sources.sort { $0.set.count < $1.set.count } }
        var result = AlgebraResult(for: request)
        let isUnion = request.operation == .union
        for step in 0..<(isUnion ? sources.count : 1) {
            let view = shard.view(of: sources[step].set)
            let most = Size(of: view).count(within: batchBytes(sources: sources.count))
            var rank = 0
            while rank < view.count, !result.isComplete {
                // With a LIMIT the batches begin small and double.
                let ranks = rank..<rank + min(view.count - rank, most, max(request.limit, rank))
                if isUnion {
                    result.merge(view, ranks: ranks, of: sources[step].number)
                } else {
                    result.append(members(in: ranks, of: sources, request, on: shard))
                }
                guard !result.exceeds(reply.room) else {
                    reply.exceedLimit()
                    return []
                }
                rank = ranks.upperBound
            }
        }
        return result.finish(call, &reply)
    }

    /// The members at some ranks of the first source that all others have, or for a difference none.
    private static func members(
        in ranks: Range<Int>, of sources: [Source], _ request: AlgebraRequest, on shard: borrowing Shard
    ) -> MemberList {
        var candidates = MemberList()
        candidates.append(
            shard.view(of: sources[0].set), ranks: request.ranks(ofBatch: ranks, count: sources[0].set.count))
        request.weigh(&candidates, of: sources[0].number)
        for step in 1..<sources.count where candidates.count > 0 && sources[step].set.count > 0 {
            let view = shard.view(of: sources[step].set)
            if candidates.count >= view.lookupsPerScan { candidates.makeIndex() }
            let matches = candidates.matches(in: view)
            request.count(matches, of: sources[step].number, in: &candidates)
            if request.operation == .intersection {
                candidates.keep(withMatches: step)
            } else if matches.count > candidates.count / 2 {
                candidates.keep(withMatches: 0)
            }
        }
        if request.operation == .difference { candidates.keep(withMatches: 0) }
        return candidates
    }
}
