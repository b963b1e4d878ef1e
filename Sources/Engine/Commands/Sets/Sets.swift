import Keyspace
import Wire

/// The commands on one set.
enum Sets {
    /// SADD key member [member ...]
    static func sadd(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        var set = try shard.growCollection(.set, call)
        let before = set.count
        if !set.exists, call.arguments.count - 2 > shard.packingLimits.setEntries {
            var image = CollectionImage(kind: .set)
            for index in 2..<call.arguments.count { image.append(call.arguments[index]) }
            _ = shard.create(&set, from: image)
        }
        if set.count == before {
            for index in 2..<call.arguments.count { try shard.add(call.arguments[index], to: &set).checked() }
        }
        if set.count > before { shard.notify("sadd", .set, call) }
        reply.integer(set.count - before)
    }

    /// SREM, ZREM key member [member ...]
    static func remove(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let isSet = call.command == .srem
        var set = try shard.writeCollection(isSet ? .set : .sortedSet, call)
        let before = set.count
        for index in 2..<call.arguments.count where set.exists {
            _ = shard.remove(call.arguments[index], from: &set)
        }
        if set.count < before {
            shard.notifyRemoval(isSet ? "srem" : "zrem", isSet ? .set : .sortedSet, from: set, call)
        }
        reply.integer(before - set.count)
    }

    /// SCARD key
    static func scard(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        reply.integer(try shard.readCollection(.set, call).count)
    }

    /// SISMEMBER key member, SMISMEMBER key member [member ...]
    static func sismember(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let set = try shard.readCollection(.set, call)
        let view = shard.view(of: set)
        if call.command == .smismember { reply.array(call.arguments.count - 2) }
        for index in 2..<call.arguments.count { reply.integer(view.contains(call.arguments[index]) ? 1 : 0) }
    }

    /// SMEMBERS key
    static func smembers(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let set = try shard.readCollection(.set, call)
        reply.set(set.count)
        shard.view(of: set).writeMembers(in: 0..<set.count, to: &reply)
    }

    /// SSCAN key cursor [MATCH pattern] [COUNT count]
    static func sscan(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        try ElementScan.run(.set, call, on: &shard, reply: &reply)
    }

    /// SRANDMEMBER key [count]
    static func srandmember(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard call.arguments.count <= 3 else { throw .syntax }
        try writeRandom(.set, withScores: false, call, on: &shard, reply: &reply)
    }

    /// The reply of SRANDMEMBER and ZRANDMEMBER.
    static func writeRandom(
        _ kind: ValueKind, withScores: Bool, _ call: borrowing Call, on shard: inout Shard,
        reply: inout ReplyWriter
    ) throws(CommandError) {
        let count = call.arguments.count > 2 ? try call.signedCount(at: 2) : nil
        let set = try shard.readCollection(kind, call)
        var random = RandomRanks(call, on: shard)
        let view = shard.view(of: set)
        if let count { return try random.write(count, of: view, withScores: withScores, call, to: &reply) }
        guard set.exists else { return reply.null() }
        reply.bulk(view[random.one(of: set.count)].key)
    }

    /// Members in one SREM of the journal.
    private static let recordedMax = 1024

    /// SPOP key [count]
    static func spop(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        guard call.arguments.count <= 3 else { throw .syntax }
        let count = call.arguments.count == 3 ? try call.count(at: 2) : nil
        var set = try shard.writeCollection(.set, call)
        let taken = min(count ?? 1, set.count)
        if count != nil { reply.set(taken) } else if taken == 0 { reply.null() }
        guard taken > 0 else { return }
        var random = RandomRanks(call, on: shard)
        let takesAll = taken == set.count
        for first in stride(from: 0, to: taken, by: recordedMax) {
            let batch = min(recordedMax, taken - first)
            var members = MemberList()
            for _ in 0..<(takesAll ? 1 : batch) {
                let rank = takesAll ? first : random.one(of: set.count)
                let ranks = rank..<rank + (takesAll ? batch : 1)
                if journal.isOn { members.append(shard.view(of: set), ranks: ranks) }
                shard.view(of: set).writeMembers(in: ranks, to: &reply)
                if !takesAll { shard.remove(ranks: ranks, from: &set) }
            }
            journal.record(2 + batch) { words in
                words.bulk("SREM" as StaticString)
                words.bulk(call.key)
                for place in 0..<members.count { words.bulk(members.name(at: place)) }
            }
        }
        if takesAll { shard.remove(ranks: 0..<taken, from: &set) }
        shard.notifyRemoval("spop", .set, from: set, call)
    }
}

/// SMOVE source destination member
struct SetMove: SpanningCommand {
    /// Whether the set has the member; nil if there is no set.
    typealias Piece = Bool?

    init(_ call: borrowing Call, version: RESPVersion) {}

    static func runOnOneShard(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) throws(CommandError) -> [KeyWrite] {
        let first = shard.events.count
        defer { if shard.events.count > first + 1 { shard.events.sort(from: first, asIn: call) } }
        guard !effects.isOn else { return try runPhases(call, on: &shard, reply: &reply, effects: &effects) }
        var source = try shard.writeCollection(.set, call)
        guard source.exists else {
            reply.integer(0)
            return []
        }
        var target = try shard.writeCollection(.set, call, key: 2)
        let member = call.arguments[3]
        let isMember = shard.view(of: source).contains(member)
        reply.integer(isMember ? 1 : 0)
        guard isMember, !call.key.isEqual(to: call.arguments[2]) else { return [] }
        // First the step that can fail.
        guard shard.admit(bytes: call.arguments[2].byteCount + member.byteCount, elements: 3, to: &target)
        else { throw .outOfMemory }
        if try shard.add(member, to: &target).checked() == .added { shard.notify("sadd", .set, call, key: 2) }
        _ = shard.remove(member, from: &source)
        shard.notifyRemoval("srem", .set, from: source, call)
        return []
    }

    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece {
        let set = try shard.writeCollection(.set, call, key: index)
        return set.exists ? shard.view(of: set).contains(call.arguments[3]) : nil
    }

    func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision {
        let isMember = try pieces[0]
        if isMember != nil { _ = try pieces[1] }
        reply.integer(isMember == true ? 1 : 0)
        guard isMember == true, !call.key.isEqual(to: call.arguments[2]) else { return .done }
        let member = call.arguments[3].copied()
        return .write([
            .running(.sadd, "SADD", key: 2, member, of: call),
            .running(.srem, "SREM", key: 1, member, of: call, frees: true),
        ])
    }
}
