import Keyspace
import Wire

// HSETEX, HGETEX and HGETDEL. They are journaled as HSET, HDEL, HPEXPIREAT and HPERSIST.
extension Hashes {
    /// HSETEX key [NX | XX] [FNX | FXX] [EX | PX | EXAT | PXAT time | KEEPTTL] FIELDS count field value ...
    static func hsetex(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let options = try FieldOptions(call)
        if let index = options.unknownIndex { return reply.error(unknownArgument(call, at: index)) }
        var hash = try shard.growCollection(.hash, call)
        let fields = Array(stride(from: options.fields.lowerBound, to: options.fields.upperBound, by: 2))
        if let wanted = options.keyExists, (shard.view(of: hash).liveCount > 0) != wanted {
            return reply.integer(0)
        }
        if let wanted = options.fieldsExist {
            for index in fields where shard.view(of: hash).contains(call.arguments[index]) != wanted {
                return reply.integer(0)
            }
        }
        reply.integer(1)
        if let deadline = options.deadline, call.isOver(deadline, on: shard) {
            let removed = fields.filter { shard.remove(call.arguments[$0], from: &hash) }
            guard !removed.isEmpty else { return }
            shard.notify("hset", fields: fields, call)
            shard.notifyRemoved(fields: removed, of: hash, call)
            return journal.record(nil, ofFields: removed, call)
        }
        // Also where room runs out halfway.
        var stored: [Int] = []
        defer { record(stored, of: hash, call, on: shard, journal: &journal) }
        for index in fields {
            let field = call.arguments[index]
            try shard.put(
                field, value: call.arguments[index + 1], in: &hash, keepingDeadline: options.keepsDeadlines
            ).checked()
            stored.append(index)
            if let deadline = options.deadline {
                try shard.setDeadline(of: field, to: deadline, in: &hash).checked()
            }
        }
        shard.notify("hset", fields: fields, call)
        if options.deadline != nil { shard.notify("hexpire", fields: fields, call) }
    }

    /// HGETEX key [EX | PX | EXAT | PXAT time | PERSIST] FIELDS count field ...
    static func hgetex(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        var hash = try shard.writeCollection(.hash, call)
        let options = try FieldOptions(call)
        if let index = options.unknownIndex { return reply.error(unknownArgument(call, at: index)) }
        if let deadline = options.deadline, call.isOver(deadline, on: shard) {
            return take(options.fields, from: &hash, call, on: &shard, reply: &reply, journal: &journal)
        }
        var changed: [Int] = []
        // Also where room runs out halfway.
        defer {
            if !changed.isEmpty {
                shard.notify(options.persists ? "hpersist" : "hexpire", fields: changed, call)
                if options.persists {
                    journal.recordPersist(ofFields: changed, call)
                } else {
                    journal.record(options.deadline, ofFields: changed, call)
                }
            }
        }
        reply.array(options.fields.count)
        for index in options.fields {
            let field = call.arguments[index]
            guard write(field, of: shard.view(of: hash), reply: &reply) else { continue }
            if let deadline = options.deadline {
                try shard.setDeadline(of: field, to: deadline, in: &hash).checked()
                changed.append(index)
            } else if options.persists, shard.clearDeadline(of: field, in: &hash) {
                changed.append(index)
            }
        }
    }

    /// HGETDEL key FIELDS count field ...
    static func hgetdel(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        var hash = try shard.writeCollection(.hash, call)
        take(try fields(call, from: 2), from: &hash, call, on: &shard, reply: &reply, journal: &journal)
    }

    /// Replies with the values of fields and removes them.
    private static func take(
        _ fields: Range<Int>, from hash: inout CollectionRef, _ call: borrowing Call, on shard: inout Shard,
        reply: inout ReplyWriter, journal: inout Records
    ) {
        var removed: [Int] = []
        reply.array(fields.count)
        for index in fields {
            guard write(call.arguments[index], of: shard.view(of: hash), reply: &reply) else { continue }
            if shard.remove(call.arguments[index], from: &hash) { removed.append(index) }
        }
        guard !removed.isEmpty else { return }
        shard.notifyRemoved(fields: removed, of: hash, call)
        journal.record(nil, ofFields: removed, call)
    }

    /// Writes a field's value or a null, and returns whether the field exists.
    private static func write(_ field: RawSpan, of hash: CollectionView, reply: inout ReplyWriter) -> Bool {
        guard let value = hash.value(of: field) else {
            reply.null()
            return false
        }
        reply.bulk(value)
        return true
    }

    /// HSET of the fields at these argument indices, then HPEXPIREAT for each deadline that they have.
    private static func record(
        _ fields: [Int], of hash: CollectionRef, _ call: borrowing Call, on shard: borrowing Shard,
        journal: inout Records
    ) {
        guard journal.isOn, !fields.isEmpty else { return }
        journal.record(2 + 2 * fields.count) { words in
            words.bulk("HSET" as StaticString)
            words.bulk(call.key)
            for index in fields {
                words.bulk(call.arguments[index])
                words.bulk(call.arguments[index + 1])
            }
        }
        var byDeadline: [Int64: [Int]] = [:]
        for index in fields {
            guard let deadline = shard.view(of: hash).deadline(of: call.arguments[index]) else { continue }
            byDeadline[deadline.rawValue, default: []].append(index)
        }
        for (deadline, indices) in byDeadline.sorted(by: { $0.key < $1.key }) {
            journal.record(UnixMillis(rawValue: deadline), ofFields: indices, call)
        }
    }

    private static func unknownArgument(_ call: borrowing Call, at index: Int) -> String {
        "ERR unknown argument: \(call.arguments[index].cString(atMost: 128).text)"
    }
}

/// The arguments of HSETEX and HGETEX, in any order. NX and XX are Valkey's.
struct FieldOptions {
    /// The arguments behind `FIELDS count`.
    private(set) var fields = 0..<0
    private(set) var deadline: UnixMillis?
    private(set) var keepsDeadlines = false
    private(set) var persists = false
    /// The conditions: NX or XX, and FNX or FXX.
    private(set) var keyExists: Bool?
    private(set) var fieldsExist: Bool?
    /// The first argument that is no option.
    private(set) var unknownIndex: Int?

    init(_ call: borrowing Call) throws(CommandError) {
        let sets = call.command == .hsetex
        var index = 2
        while index < call.arguments.count {
            let word = call.arguments[index]
            if word.spells("fields") {
                try readFields(call, at: index, wordsEach: sets ? 2 : 1)
                index = fields.upperBound - 1
            } else if word.spells("ex") || word.spells("px") || word.spells("exat") || word.spells("pxat") {
                try requireNoExpiry(sets: sets)
                index += 1
                guard index < call.arguments.count else { throw .message("ERR missing expire time") }
                deadline = try Hashes.deadline(
                    call, at: index, inSeconds: word.spells("ex") || word.spells("exat"),
                    isRelative: word.byteCount == 2)
            } else if word.spells(sets ? "keepttl" : "persist") {
                try requireNoExpiry(sets: sets)
                (keepsDeadlines, persists) = (sets, !sets)
            } else if sets, word.spells("fnx") || word.spells("fxx") {
                guard fieldsExist == nil else {
                    throw .message("ERR Only one of FXX or FNX arguments can be specified")
                }
                fieldsExist = word.spells("fxx")
            } else if sets, word.spells("nx") || word.spells("xx") {
                guard keyExists == nil else { throw .syntax }
                keyExists = word.spells("xx")
            } else {
                unknownIndex = index
                return
            }
            index += 1
        }
        guard !fields.isEmpty else { throw .message("ERR missing FIELDS argument") }
    }

    private mutating func readFields(_ call: borrowing Call, at index: Int, wordsEach: Int)
        throws(CommandError)
    {
        guard fields.isEmpty else { throw .message("ERR FIELDS keyword specified multiple times") }
        let first = index + 2
        guard first < call.arguments.count else { throw .oddPairs }
        guard let count = Decimal.parse(call.arguments[index + 1]), count > 0, count <= Int32.max else {
            throw .message("ERR invalid number of fields")
        }
        fields = first..<first + wordsEach * Int(count)
        guard fields.upperBound <= call.arguments.count else {
            throw .message("ERR wrong number of arguments")
        }
    }

    private func requireNoExpiry(sets: Bool) throws(CommandError) {
        guard deadline != nil || keepsDeadlines || persists else { return }
        throw .message(
            sets
                ? "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
                : "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified")
    }
}

extension Records {
    /// HPERSIST of the fields at these argument indices.
    fileprivate mutating func recordPersist(ofFields indices: [Int], _ call: borrowing Call) {
        record(4 + indices.count) { words in
            words.bulk("HPERSIST" as StaticString)
            words.bulk(call.key)
            words.bulk("FIELDS" as StaticString)
            words.bulk(integer: Int64(indices.count))
            for index in indices { words.bulk(call.arguments[index]) }
        }
    }
}
