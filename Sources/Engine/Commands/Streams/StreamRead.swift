import Durability
import Keyspace
import Wire

/// XREAD [COUNT count] [BLOCK ms] STREAMS key ... id ...
/// XREADGROUP GROUP group consumer [COUNT count] [BLOCK ms] [NOACK] STREAMS key ... id ...
///
/// XREADGROUP of several streams takes two rounds, so that nothing is delivered from one if another lacks the group.
struct StreamRead: SpanningCommand {
    struct Piece: Sendable {
        /// The stream's part of the reply; nil if it is left out.
        var entries: ReplyPart?
        var lastID = StreamID.zero
        var exists = true
        var hasGroup = true
    }

    private enum Start: Sendable {
        case after(StreamID)
        /// `$` and `>`.
        case new
    }

    private let version: RESPVersion
    private var count = Int.max
    private var timeoutMillis: Int64?
    private var group: (name: [UInt8], consumer: [UInt8])?
    private var needsAcknowledgement = true
    private var keys = 0..<0
    private var starts: [Start] = []
    private var delivers = true
    var replyRoom = Int.max

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        self.version = version
        try readOptions(call)
        if call.command == .xreadgroup, group == nil {
            throw .message("ERR Missing GROUP option for XREADGROUP")
        }
        // Only the keys that were routed, locked and checked against the ACL may be read.
        guard call.keyIndices.elementsEqual(keys) else { throw .syntax }
        for index in keys { starts.append(try start(call, at: index + keys.count)) }
        delivers = group == nil || keys.count == 1
    }

    /// Whether a call has the BLOCK option.
    static func blocks(_ arguments: Arguments) -> Bool {
        var index = 1
        while index < arguments.count, !arguments[index].spells("streams") {
            if arguments[index].spells("block") { return true }
            index += arguments[index].spells("group") ? 3 : arguments[index].spells("count") ? 2 : 1
        }
        return false
    }

    func read(_ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records)
        throws(CommandError)
        -> Piece
    {
        let found = try shard.readCollection(.stream, call, key: index)
        var piece = Piece(lastID: shard.view(of: found).header.lastID, exists: found.exists)
        var part = ReplyWriter(version: version, room: replyRoom)
        let start = starts[index - keys.lowerBound]
        if let group {
            guard
                var writer = GroupWriter(
                    found, group: group.name, consumer: group.consumer, keyIndex: index, on: shard)
            else { return Piece(exists: found.exists, hasGroup: false) }
            guard delivers,
                let ids = try deliver(from: start, by: &writer, call, on: &shard, journal: &journal)
            else {
                return piece
            }
            Streams.write(ids, asIDs: false, of: shard.view(of: writer.stream), reply: &part)
        } else {
            guard case .after(let id) = start, let first = id.next else { return piece }
            let ranks = shard.view(of: found).ranks(under: .entries, from: first).prefix(count)
            guard !ranks.isEmpty else { return piece }
            part.streamEntries(at: ranks, of: shard.view(of: found))
        }
        piece.entries = ReplyPart(part)
        return piece
    }

    func replyBytes(in piece: Piece) -> Int {
        piece.entries.map { $0.isCut ? replyRoom : $0.bytes.count } ?? 0
    }

    mutating func decide(_ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter)
        throws(CommandError)
        -> Decision
    {
        var found: [(key: Int, entries: ReplyPart)] = []
        var fixedStarts: [Int: [UInt8]] = [:]
        for (position, key) in keys.enumerated() {
            let piece = try pieces[position]
            if let group, !piece.hasGroup {
                if call.isRetry {
                    throw .message(
                        piece.exists
                            ? "NOGROUP the consumer group this client was blocked on no longer exists"
                            : "UNBLOCKED the stream key no longer exists")
                }
                reply.error(
                    Streams.noGroup(
                        key: call.arguments[key], group: group.name,
                        suffix: " in XREADGROUP with GROUP option"))
                return .done
            }
            if let entries = piece.entries { found.append((key, entries)) }
            if group == nil, case .new = starts[position] {
                fixedStarts[key + keys.count] = Array(piece.lastID.description.utf8)
            }
        }
        guard delivers else {
            delivers = true
            return .readAgain
        }
        if !found.isEmpty {
            if version == .v2 { reply.array(found.count) } else { reply.map(found.count) }
            for (key, entries) in found {
                if version == .v2 { reply.array(2) }
                reply.bulk(call.arguments[key])
                reply.append(entries)
            }
        } else if let timeoutMillis, call.mayBlock {
            reply.block(
                Wait(
                    for: .stream, keys: keys, timeoutMillis: timeoutMillis, replacing: fixedStarts,
                    needsAllKeys: group != nil && keys.count > 1, endsWithKey: group != nil))
        } else {
            reply.nullArray()
        }
        return .done
    }

    /// New entries, or the consumer's pending ones. Nil if there is nothing new.
    private func deliver(
        from start: Start, by writer: inout GroupWriter, _ call: borrowing Call, on shard: inout Shard,
        journal: inout Records
    ) throws(CommandError) -> [StreamID]? {
        var (prefix, last, isNew) = (StreamKey.entries, writer.group.lastID, true)
        if case .after(let id) = start {
            (prefix, last, isNew) = (.indexes(of: writer.name).adding(writer.consumer), id, false)
        }
        let ranks = last.next.map { shard.view(of: writer.stream).ranks(under: prefix, from: $0) } ?? 0..<0
        let ids = ranks.prefix(count).map { shard.view(of: writer.stream).id(at: $0) }
        // A write would wake the waiters again.
        if ids.isEmpty, call.isRetry { return nil }
        try writer.touchConsumer(call, on: &shard, journal: &journal)
        let now = call.now.rawValue
        guard isNew else {
            for id in ids where shard.view(of: writer.stream).find(.entries.adding(id)) != nil {
                let deliveries =
                    shard.view(of: writer.stream).pendingEntry(id, of: writer.name)?.nextDelivery ?? 1
                try writer.assign(
                    id, deliveredMillis: now, deliveries: deliveries, call, on: &shard, journal: &journal)
            }
            return ids
        }
        guard !ids.isEmpty else { return nil }
        let summary = shard.view(of: writer.stream).streamSummary
        for id in ids {
            summary.advance(&writer.group, to: id)
            guard needsAcknowledgement else { continue }
            try writer.assign(id, deliveredMillis: now, deliveries: 1, call, on: &shard, journal: &journal)
        }
        try writer.saveGroup(call, on: &shard, journal: &journal)
        return ids
    }

    private mutating func readOptions(_ call: borrowing Call) throws(CommandError) {
        let isGroupRead = call.command == .xreadgroup
        var index = 1
        while index < call.arguments.count {
            let word = call.arguments[index]
            let remaining = call.arguments.count - index - 1
            if word.spells("streams"), remaining > 0 {
                guard remaining % 2 == 0 else {
                    throw .message(
                        isGroupRead
                            ? "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
                            : "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified."
                    )
                }
                return keys = index + 1..<index + 1 + remaining / 2
            } else if word.spells("block"), remaining > 0 {
                let millis = try call.integer(
                    at: index + 1, else: "ERR timeout is not an integer or out of range")
                guard millis >= 0 else { throw .message("ERR timeout is negative") }
                guard millis <= .max - max(0, call.now.rawValue) else {
                    throw .message("ERR timeout is out of range")
                }
                timeoutMillis = millis
                index += 2
            } else if word.spells("count"), remaining > 0 {
                let given = try call.integer(at: index + 1)
                count = given > 0 ? Int(given) : .max
                index += 2
            } else if word.spells("group"), remaining >= 2 {
                guard isGroupRead else {
                    throw .message(
                        "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
                }
                group = (call.arguments[index + 1].copied(), call.arguments[index + 2].copied())
                index += 3
            } else {
                guard word.spells("noack") else { throw .syntax }
                guard isGroupRead else {
                    throw .message(
                        "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
                }
                needsAcknowledgement = false
                index += 1
            }
        }
        throw .syntax
    }

    private func start(_ call: borrowing Call, at index: Int) throws(CommandError) -> Start {
        if call.arguments[index].spells("$") {
            guard group == nil else {
                throw .message("ERR The $ ID cannot be used with XREADGROUP: use > for new entries")
            }
            return .new
        }
        if call.arguments[index].spells(">") {
            guard group != nil else { throw .message("ERR The > ID can only be used with XREADGROUP") }
            return .new
        }
        let id = try call.streamID(at: index)
        // Redis writes `>` as the greatest ID.
        return group != nil && id == .max ? .new : .after(id)
    }
}
