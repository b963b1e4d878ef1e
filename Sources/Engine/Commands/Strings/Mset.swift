import Keyspace
import Wire

extension Strings {
    /// MSET key value [key value ...]
    ///
    /// All keys or none: where it is not certain that all find room, they are stored so that it can be taken back.
    static func mset(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard call.arguments.count % 2 == 1 else { throw .oddPairs }
        if shard.hasRoom(for: call.arguments) {
            guard storePairs(call, on: &shard) else { throw .outOfMemory }
        } else {
            guard let replaced = MultiKey.storePairsForNow(call, on: &shard) else { throw .outOfMemory }
            for replaced in replaced { shard.settle(replaced) }
        }
        reply.ok()
    }

    private static func storePairs(_ call: borrowing Call, on shard: inout Shard) -> Bool {
        call.forEachPair(in: &shard) { shard, key, hash, value in
            let stored = shard.store(
                key, hash, in: call.database, value: value, encoding: .natural(for: value), expiry: .clear,
                at: call.now, touching: call.touches)
            return stored != nil
        }
    }
}

// An MSET that may find no room stores its pairs for now, and settles them or takes them back when all shards have reported.
extension MultiKey {
    /// Stores the call's pairs so that it can be taken back.
    /// - Returns: what the keys held before, in their order; nil where there is no room, and then nothing has changed.
    package static func storePairsForNow(_ call: borrowing Call, on shard: inout Shard) -> [Replaced]? {
        var replaced: [Replaced] = []
        replaced.reserveCapacity(call.arguments.count / 2)
        #if DEBUG
            shard.showWitness(call)
        #endif
        shard.observePairs(call)
        let isDone = call.forEachPair(in: &shard) { shard, key, hash, value in
            let old = shard.storeForNow(
                key, hash, in: call.database, value: value, encoding: .natural(for: value), at: call.now,
                touching: call.touches)
            if let old { replaced.append(old) }
            return old != nil
        }
        if isDone { return replaced }
        takeBackPairs(replaced, of: call, on: &shard)
        return nil
    }

    /// Gives the call's first keys back what they held before.
    package static func takeBackPairs(
        _ replaced: [Replaced], of call: borrowing Call, on shard: inout Shard
    ) {
        for (count, old) in replaced.enumerated().reversed() {
            let key = call.arguments[1 + 2 * count]
            shard.takeBack(old, of: key, shard.hash(key), in: call.database)
        }
    }
}

extension Shard {
    /// True if the arguments surely fit as so many new keys: each with a block of up to twice its size, a new slab
    /// and a new table segment, and the directory twice as large. One pair needs no certainty: it is stored or not.
    package func hasRoom(for arguments: borrowing Arguments) -> Bool {
        arguments.count <= 3
            || 2 * arguments.bytes.byteCount + (64 << 10) * arguments.count + usedBytes / 16 <= untouchedBytes
                && arguments.bytes.byteCount <= entryBytesSure
    }
}

extension Call {
    /// Hands on each pair of key and value, in order, until one is not taken.
    /// - Returns: whether all were.
    @inline(__always)
    fileprivate borrowing func forEachPair(
        in shard: inout Shard, _ take: (inout Shard, RawSpan, KeyHash, RawSpan) -> Bool
    ) -> Bool {
        forEachHash(step: 2, in: &shard) { take(&$0, arguments[$1], $2, arguments[$1 &+ 1]) }
    }
}
