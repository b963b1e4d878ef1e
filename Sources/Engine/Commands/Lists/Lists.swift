import Keyspace
import Wire

/// The commands on lists.
enum Lists {
    /// LPUSH, RPUSH, LPUSHX, RPUSHX key element [element ...]
    static func push(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        if call.command == .lpushx || call.command == .rpushx, try !shard.writeCollection(.list, call).exists
        {
            return reply.integer(0)
        }
        let end: End = call.command == .lpush || call.command == .lpushx ? .front : .back
        var list = try shard.growCollection(.list, call)
        var first = 2
        while first < call.arguments.count {
            // As many as a pack could hold, or one.
            var (next, bytes) = (first + 1, call.arguments[first].byteCount + 1)
            while next < call.arguments.count, bytes + call.arguments[next].byteCount < PackingLimits.bytesMax
            {
                (next, bytes) = (next + 1, bytes + call.arguments[next].byteCount + 1)
            }
            if try pushAtOnce(first..<next, bytes: bytes, call, at: end, of: &list, on: &shard)?.checked()
                == nil
            {
                for index in first..<next {
                    try shard.insert(call.arguments[index], at: end == .front ? 0 : list.count, in: &list)
                        .checked()
                }
            }
            first = next
        }
        shard.notify(end == .front ? "lpush" : "rpush", .list, call)
        reply.integer(list.count)
    }

    /// Pushes some arguments in one step. Nil if they have to be pushed one by one.
    private static func pushAtOnce(
        _ indices: Range<Int>, bytes: Int, _ call: borrowing Call, at end: End, of list: inout CollectionRef,
        on shard: inout Shard
    ) -> PutOutcome? {
        let count = indices.count
        guard count >= 6, count >= Shard.pushedAtOnceMin || shard.view(of: list).isPacked else { return nil }
        var image = CollectionImage(kind: .list)
        image.reserve(count, textBytes: bytes)
        image.write { writer in
            for place in 0..<count {
                let index = end == .front ? indices.upperBound - 1 - place : indices.lowerBound + place
                let fits = writer.append(call.arguments[index], value: RawSpan())
                precondition(fits, "room for the elements is reserved")
            }
        }
        return shard.insert(image, atFront: end == .front, in: &list)
    }

    /// LPOP, RPOP key [count]
    static func pop(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard call.arguments.count <= 3 else { throw .oddPairs }
        let count = call.arguments.count == 3 ? try call.count(at: 2) : nil
        var list = try shard.writeCollection(.list, call)
        guard list.exists else { return count == nil ? reply.null() : reply.nullArray() }
        if let count { reply.array(min(count, list.count)) }
        take(
            count ?? 1, from: call.command == .lpop ? .front : .back, of: &list, call, key: 1, on: &shard,
            reply: &reply)
    }

    /// Removes up to `count` elements and writes them as bulk strings.
    static func take(
        _ count: Int, from end: End, of list: inout CollectionRef, _ call: borrowing Call, key: Int,
        on shard: inout Shard, reply: inout ReplyWriter
    ) {
        let ranks = end.ranks(count, of: list.count)
        guard !ranks.isEmpty else { return }
        shard.view(of: list).writeMembers(in: ranks, reversed: end == .back, to: &reply)
        shard.remove(ranks: ranks, from: &list)
        shard.notifyRemoval(end == .front ? "lpop" : "rpop", .list, from: list, call, key: key)
    }

    /// LLEN key
    static func llen(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        reply.integer(try shard.readCollection(.list, call).count)
    }

    /// LINDEX key index
    static func lindex(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let list = try shard.readCollection(.list, call)
        guard list.exists, let rank = position(try call.integer(at: 2), of: list.count) else {
            return reply.null()
        }
        let view = shard.view(of: list)
        reply.bulk(view[rank].key)
    }

    /// LSET key index element
    static func lset(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        var list = try shard.writeCollection(.list, call)
        guard list.exists else { throw .noSuchKey }
        guard let rank = position(try call.integer(at: 2), of: list.count) else {
            throw .message("ERR index out of range")
        }
        try shard.replace(at: rank, with: call.arguments[3], in: &list).checked()
        shard.notify("lset", .list, call)
        reply.ok()
    }

    private static func position(_ index: Int64, of count: Int) -> Int? {
        let rank = index < 0 ? count + Int(index) : Int(index)
        return 0..<count ~= rank ? rank : nil
    }

    /// LRANGE key start stop
    static func lrange(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let (start, stop) = (try call.integer(at: 2), try call.integer(at: 3))
        let list = try shard.readCollection(.list, call)
        let ranks = rankRange(from: start, through: stop, of: list.count)
        reply.array(ranks.count)
        shard.view(of: list).writeMembers(in: ranks, to: &reply)
    }

    /// LTRIM key start stop
    static func ltrim(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let (start, stop) = (try call.integer(at: 2), try call.integer(at: 3))
        var list = try shard.writeCollection(.list, call)
        reply.ok()
        guard list.exists else { return }
        let kept = rankRange(from: start, through: stop, of: list.count)
        if kept.upperBound < list.count { shard.remove(ranks: kept.upperBound..<list.count, from: &list) }
        if kept.lowerBound > 0 { shard.remove(ranks: 0..<kept.lowerBound, from: &list) }
        shard.notifyRemoval("ltrim", .list, from: list, call)
    }

    /// LINSERT key BEFORE | AFTER pivot element
    static func linsert(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let isAfter = call.arguments[2].spells("after")
        guard isAfter || call.arguments[2].spells("before") else { throw .syntax }
        var list = try shard.writeCollection(.list, call)
        guard list.exists else { return reply.integer(0) }
        guard let pivot = shard.view(of: list).ranks(of: call.arguments[3], from: .front, atMost: 1).first
        else {
            return reply.integer(-1)
        }
        try shard.insert(call.arguments[4], at: isAfter ? pivot + 1 : pivot, in: &list).checked()
        shard.notify("linsert", .list, call)
        reply.integer(list.count)
    }

    /// LREM key count element
    static func lrem(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        // Redis 7.0 accepts and propagates the lowest integer too.
        let count = call.flags.contains(.replays) ? Int(try call.integer(at: 2)) : try call.signedCount(at: 2)
        var list = try shard.writeCollection(.list, call)
        var found = shard.view(of: list).ranks(
            of: call.arguments[3], from: count < 0 ? .back : .front,
            atMost: count == 0 ? .max : Int(clamping: count.magnitude))
        // From the back, so that the ranks stay valid, and neighbours in one step.
        if count >= 0 { found.reverse() }
        var first = 0
        for index in found.indices where index + 1 == found.count || found[index + 1] != found[index] - 1 {
            shard.remove(ranks: found[index]..<found[first] + 1, from: &list)
            first = index + 1
        }
        if !found.isEmpty { shard.notifyRemoval("lrem", .list, from: list, call) }
        reply.integer(found.count)
    }

    /// LPOS key element [RANK rank] [COUNT count] [MAXLEN length]
    static func lpos(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        var (rank, length) = (1, 0)
        var count: Int?
        for index in stride(from: 3, to: call.arguments.count, by: 2) {
            guard index + 1 < call.arguments.count else { throw .syntax }
            if call.arguments[index].spells("rank") {
                rank = try call.signedCount(at: index + 1)
                guard rank != 0 else {
                    throw .message(
                        "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list"
                    )
                }
            } else if call.arguments[index].spells("count") {
                count = try call.count(at: index + 1, else: "ERR COUNT can't be negative")
            } else if call.arguments[index].spells("maxlen") {
                length = try call.count(at: index + 1, else: "ERR MAXLEN can't be negative")
            } else {
                throw .syntax
            }
        }
        let list = try shard.readCollection(.list, call)
        let found = shard.view(of: list).ranks(
            of: call.arguments[2], from: rank < 0 ? .back : .front, skipping: abs(rank) - 1,
            atMost: count == 0 ? .max : count ?? 1, within: length == 0 ? .max : length)
        if count != nil { reply.array(found.count) } else if found.isEmpty { reply.null() }
        for rank in found { reply.integer(rank) }
    }
}

extension CollectionView {
    /// Where an element occurs among the first `length` from one end, in the order found.
    fileprivate func ranks(
        of element: RawSpan, from end: End, skipping: Int = 0, atMost limit: Int, within length: Int = .max
    ) -> [Int] {
        var (found, toSkip) = ([Int](), skipping)
        forEachRank(of: element, in: end.ranks(length, of: count), reversed: end == .back) { rank in
            if toSkip > 0 { toSkip -= 1 } else { found.append(rank) }
            return found.count < limit
        }
        return found
    }
}
