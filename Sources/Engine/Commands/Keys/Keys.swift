import Keyspace
import Wire

/// Commands on keys whatever their values, and on whole databases.
enum Keys {
    /// DEL key [key ...] and UNLINK
    static func del(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter) {
        var removed = 0
        call.forEachKey(in: &shard, .alter) { shard, found in
            guard let id = found else { return }
            shard.notify("del", .generic, of: id, in: call.database.number)
            shard.remove(id, in: call.database)
            removed += 1
        }
        reply.integer(removed)
    }

    /// EXISTS key [key ...]
    static func exists(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter) {
        reply.integer(call.count(in: &shard, .inspect))
    }

    /// TOUCH key [key ...]
    static func touch(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter) {
        reply.integer(call.count(in: &shard, .read))
    }

    /// TYPE key
    static func type(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter) {
        guard let id = shard.inspect(call) else { return reply.simple("none") }
        reply.simple(shard.kind(of: id).name)
    }

    /// MOVE key db
    static func move(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let target = try call.databaseIndex(at: 2)
        guard target != call.database else { throw .sameObject }
        guard let id = shard.write(call) else { return reply.integer(0) }
        guard shard.find(call.key, call.hash, in: target, at: call.now, call.writing) == nil else {
            return reply.integer(0)
        }
        let moved = shard.move(id, from: call.database, to: call.key, call.hash, in: target, at: call.now)
        guard moved != nil else { throw .outOfMemory }
        reply.integer(1)
    }

    /// RANDOMKEY. As one shard's part of a node's, it replies with its number of keys and one of them, or with 0 to be asked again.
    /// The number is 0 if that key has expired, so that any other is preferred.
    static func randomkey(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter) {
        let draw = shard.draw(in: call.database, at: call.now, random: call.random, mayPause: call.isRetry)
        guard case .found(let id) = draw else {
            if case .unfinished = draw { reply.integer(0) } else { reply.null() }
            return
        }
        if call.isRetry {
            reply.array(2)
            reply.integer(shard.isListed(id, at: call.now) ? max(1, shard.listedCount(in: call.database)) : 0)
        }
        reply.bulk(shard.key(of: id))
    }

    /// KEYS pattern
    static func keys(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter) {
        let pattern = KeyPattern(at: 1, of: call.arguments)
        let place = reply.place()
        var found = 0
        _ = shard.scan(in: call.database, from: 0, count: .max, at: call.now) { key, _ in
            guard pattern.matches(key) else { return true }
            reply.bulk(key)
            found += 1
            return !reply.isOverLimit
        }
        reply.makeArray(of: found, from: place)
    }
}

extension Call {
    /// How many of the arguments are keys that exist, repetitions counted.
    func count(in shard: inout Shard, _ mode: LookupMode) -> Int {
        var count = 0
        forEachKey(in: &shard, mode) { _, found in count += found == nil ? 0 : 1 }
        return count
    }
}

extension ValueKind {
    /// What TYPE calls it.
    package var name: StaticString {
        switch self {
        case .string: "string"
        case .list: "list"
        case .set: "set"
        case .sortedSet: "zset"
        case .hash: "hash"
        case .stream: "stream"
        }
    }
}
