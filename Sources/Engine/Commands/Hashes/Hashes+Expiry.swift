import Keyspace
import Wire

// Fields that expire. Each command answers one number for each field: -2 where there is no such field.
extension Hashes {
    /// Redis keeps 48 bits of a field's deadline.
    private static var deadlineMax: Int64 { 1 << 48 - 1 }

    /// HEXPIRE key seconds [NX | XX | GT | LT] FIELDS count field [field ...], HPEXPIRE, HEXPIREAT, HPEXPIREAT:
    /// 0 where the condition does not hold, 1 where the deadline is set, 2 where it has passed and the field is removed.
    static func hexpire(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        var hash = try shard.growCollection(.hash, call)
        let (deadline, conditions, fields) = try expiryArguments(call)
        let isOver = call.isOver(deadline, on: shard)
        // The fields are listed only if somebody reads the list.
        let listsFields = journal.isOn || shard.notifiesFields
        var (changed, hasChanged) = ([Int](), false)
        // Also where room runs out halfway.
        defer {
            if hasChanged {
                if isOver {
                    shard.notifyRemoved(fields: changed, of: hash, call)
                } else {
                    shard.notify("hexpire", fields: changed, call)
                }
                journal.record(isOver ? nil : deadline, ofFields: changed, call)
            }
        }
        reply.array(fields.count)
        for index in fields {
            let field = call.arguments[index]
            if !shard.view(of: hash).contains(field) {
                reply.integer(-2)
            } else if !conditions.isEmpty,
                !conditions.allow(deadline, after: shard.view(of: hash).deadline(of: field))
            {
                reply.integer(0)
            } else {
                if isOver {
                    _ = shard.remove(field, from: &hash)
                } else {
                    try shard.setDeadline(of: field, to: deadline, in: &hash).checked()
                }
                hasChanged = true
                if listsFields { changed.append(index) }
                reply.integer(isOver ? 2 : 1)
            }
        }
    }

    /// HTTL key FIELDS count field [field ...], HPTTL, HEXPIRETIME, HPEXPIRETIME: -1 for no deadline. Seconds are rounded up.
    static func httl(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let hash = try shard.readCollection(.hash, call)
        let fields = try fields(call, from: 2)
        let view = shard.view(of: hash)
        let origin = call.command == .httl || call.command == .hpttl ? call.presentMillis : 0
        let unit: Int64 = call.command == .httl || call.command == .hexpiretime ? 1000 : 1
        reply.array(fields.count)
        for index in fields {
            if !view.contains(call.arguments[index]) {
                reply.integer(-2)
            } else if let deadline = view.deadline(of: call.arguments[index]) {
                reply.integer((max(0, deadline.rawValue - origin) + unit - 1) / unit)
            } else {
                reply.integer(-1)
            }
        }
    }

    /// HPERSIST key FIELDS count field [field ...]: -1 for no deadline, 1 where it is taken away.
    static func hpersist(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        var hash = try shard.writeCollection(.hash, call)
        let fields = try fields(call, from: 2)
        var changed: [Int] = []
        reply.array(fields.count)
        for index in fields {
            let field = call.arguments[index]
            let isThere = shard.view(of: hash).contains(field)
            let isCleared = isThere && shard.clearDeadline(of: field, in: &hash)
            if isCleared { changed.append(index) }
            reply.integer(!isThere ? -2 : isCleared ? 1 : -1)
        }
        if !changed.isEmpty { shard.notify("hpersist", fields: changed, call) }
    }

    /// The arguments of HEXPIRE and its variants.
    static func expiryArguments(_ call: borrowing Call) throws(CommandError) -> (
        deadline: UnixMillis, conditions: ExpiryConditions, fields: Range<Int>
    ) {
        let deadline = try deadline(
            call, at: 2, inSeconds: call.command == .hexpire || call.command == .hexpireat,
            isRelative: call.command == .hexpire || call.command == .hpexpire)
        var conditions = ExpiryConditions(word: call.arguments[3])
        var (start, end) = (conditions.isEmpty ? 3 : 4, call.arguments.count)
        // Valkey propagates several conditions.
        while call.flags.contains(.replays), start + 3 < end,
            case let next = ExpiryConditions(word: call.arguments[start]), !next.isEmpty
        {
            conditions.formUnion(next)
            start += 1
        }
        // Redis 8 takes the condition behind the fields too.
        if conditions.isEmpty, Decimal.parse(call.arguments[4]) == Int64(end - 6) {
            conditions = ExpiryConditions(word: call.arguments[end - 1])
            if !conditions.isEmpty { end -= 1 }
        }
        return (deadline, conditions, try fields(call, from: start, to: end))
    }

    /// The time at an argument index, as the deadline of a field.
    static func deadline(_ call: borrowing Call, at index: Int, inSeconds: Bool, isRelative: Bool)
        throws(CommandError) -> UnixMillis
    {
        let number = try call.integer(at: index)
        guard number >= 0 else { throw .message("ERR invalid expire time, must be >= 0") }
        let unit: Int64 = inSeconds ? 1000 : 1
        let origin = isRelative ? call.start(ofTTL: number) : 0
        guard number <= (deadlineMax - origin) / unit else {
            // Valkey allows deadlines beyond the year 10889.
            guard call.flags.contains(.replays) else { throw .expireTime }
            return UnixMillis(rawValue: deadlineMax)
        }
        return UnixMillis(rawValue: origin + number * unit)
    }

    /// Which arguments are the fields behind `FIELDS count`.
    static func fields(_ call: borrowing Call, from index: Int, to end: Int? = nil) throws(CommandError)
        -> Range<Int>
    {
        let end = end ?? call.arguments.count
        guard call.arguments[index].spells("fields") else {
            throw .message("ERR Mandatory argument FIELDS is missing or not at the right position")
        }
        guard let count = Decimal.parse(call.arguments[index + 1]), count > 0 else {
            throw .message("ERR Number of fields must be a positive integer")
        }
        guard count == end - index - 2 else {
            throw .message("ERR The `numfields` parameter must match the number of arguments")
        }
        return index + 2..<end
    }
}

extension ExpiryConditions {
    /// Empty for a word that names none.
    fileprivate init(word: RawSpan) {
        self =
            word.spells("nx")
            ? .missing
            : word.spells("xx") ? .present : word.spells("gt") ? .later : word.spells("lt") ? .sooner : []
    }
}

extension Records {
    /// HPEXPIREAT of the fields at these argument indices, or without a deadline HDEL.
    mutating func record(_ deadline: UnixMillis?, ofFields indices: [Int], _ call: borrowing Call) {
        record((deadline == nil ? 2 : 5) + indices.count) { words in
            words.bulk((deadline == nil ? "HDEL" : "HPEXPIREAT") as StaticString)
            words.bulk(call.key)
            if let deadline {
                words.bulk(integer: deadline.rawValue)
                words.bulk("FIELDS" as StaticString)
                words.bulk(integer: Int64(indices.count))
            }
            for index in indices { words.bulk(call.arguments[index]) }
        }
    }
}

extension EffectLog {
    /// DEL key, or with a field HDEL key field.
    package mutating func remove(
        _ key: [UInt8], field: [UInt8]?, in database: DatabaseIndex, at now: UnixMillis
    ) {
        removalCount += 1
        guard let field else { return remove(key.span.raw, in: database, at: now) }
        remove(field: field.span.raw, of: key.span.raw, in: database, at: now)
    }

    /// HDEL key field, of a field that has expired.
    mutating func remove(field: RawSpan, of key: RawSpan, in database: DatabaseIndex, at now: UnixMillis) {
        begin(3, in: database, at: now)
        word("HDEL")
        word(key)
        word(field)
    }
}
