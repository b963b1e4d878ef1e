import Durability
import Keyspace
import Wire

/// XREAD [COUNT count] [BLOCK ms] STREAMS key ... id ...
/// XREADGROUP GROUP group consumer [COUNT count] [BLOCK ms] [CLAIM min-idle-time] [NOACK] STREAMS key ... id ...
///
/// XREADGROUP of several streams takes two phases, so that nothing is delivered from one if another lacks the group.
struct StreamRead: SpanningCommand {
    struct Piece: Sendable {
        /// The stream's part of the reply; nil if it is left out.
        var entries: ReplyPart?
        var lastID = StreamID.zero
        var hasGroup = true
        var isPrepared = true
    }

    private enum Start: Sendable {
        case after(StreamID)
        /// `$` and `>`.
        case new
        /// `+`.
        case last
    }

    /// What one stream adds to the reply.
    private enum Selection {
        case entries(ranks: Range<Int>)
        /// Some of them may have been deleted.
        case pending([StreamID])
        /// With CLAIM: idle entries, then new ones. Each has its idle time and its earlier deliveries.
        case claimed([ClaimedEntry], new: Range<Int>)
    }

    private let version: RESPVersion
    private var count = Int.max
    private var timeoutMillis: Int64?
    private var claimMillis: Int64?
    private var group: (name: [UInt8], consumer: [UInt8])?
    private var groupIndex: Int?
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

    /// Whether a call has the BLOCK option, or CLAIM, which may take several steps.
    static func blocks(_ arguments: Arguments) -> Bool {
        var index = 1
        while index < arguments.count, !arguments[index].spells("streams") {
            if arguments[index].spells("block") || arguments[index].spells("claim") { return true }
            index += arguments[index].spells("group") ? 3 : arguments[index].spells("count") ? 2 : 1
        }
        return false
    }

    /// With all keys on one shard.
    static func run(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let request = try StreamRead(call, version: reply.version)
        if let group = request.group, !request.delivers {
            for key in request.keys {
                let stream = try shard.readCollection(.stream, call, key: key)
                guard shard.view(of: stream).group(group.name) == nil else { continue }
                return request.refuse(call, key: key, reply: &reply)
            }
        }
        for key in request.keys where request.claimMillis != nil {
            guard try request.prepareClaim(call, key: key, on: &shard, journal: &journal) else {
                return reply.block(request.wait(isPreparing: true))
            }
        }
        let (place, isSingle) = (reply.place(), request.keys.count == 1)
        var (found, lastIDs) = (0, [StreamID]())
        for key in request.keys {
            var stream = try shard.readCollection(.stream, call, key: key)
            var writer = request.writer(of: stream, key: key, on: shard)
            if request.group != nil, writer == nil {
                return request.refuse(call, key: key, reply: &reply)
            }
            guard
                let selection = try request.select(
                    in: &stream, by: &writer, call, key: key, on: &shard, journal: &journal)
            else {
                if request.group == nil, call.mayBlock {
                    lastIDs.append(shard.view(of: stream).header.lastID)
                }
                continue
            }
            if isSingle { request.beginReply(streamCount: 1, &reply) }
            request.beginStream(call.arguments[key], &reply)
            write(selection, of: shard.view(of: stream), reply: &reply)
            found += 1
        }
        guard found > 0 else { return request.replyEmpty(call, lastIDs: lastIDs, reply: &reply) }
        guard !isSingle else { return }
        if reply.version == .v2 {
            reply.makeArray(of: found, from: place)
        } else {
            reply.makeMap(of: found, from: place)
        }
    }

    func read(_ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records)
        throws(CommandError)
        -> Piece
    {
        let isPrepared = try prepareClaim(call, key: index, on: &shard, journal: &journal)
        var stream = try shard.readCollection(.stream, call, key: index)
        var writer = writer(of: stream, key: index, on: shard)
        var piece = Piece(
            lastID: shard.view(of: stream).header.lastID, hasGroup: writer != nil, isPrepared: isPrepared)
        guard delivers, isPrepared, group == nil || piece.hasGroup,
            let selection = try select(
                in: &stream, by: &writer, call, key: index, on: &shard, journal: &journal)
        else { return piece }
        var part = ReplyWriter(version: version, room: replyRoom)
        Self.write(selection, of: shard.view(of: stream), reply: &part)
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
        var (lastIDs, isPrepared) = ([StreamID](), true)
        for (position, key) in keys.enumerated() {
            let piece = try pieces[position]
            if group != nil, !piece.hasGroup {
                refuse(call, key: key, reply: &reply)
                return .done
            }
            if let entries = piece.entries { found.append((key, entries)) }
            lastIDs.append(piece.lastID)
            isPrepared = isPrepared && piece.isPrepared
        }
        guard isPrepared || !found.isEmpty else {
            reply.block(wait(isPreparing: true))
            return .done
        }
        guard delivers else {
            delivers = true
            return .readAgain
        }
        guard !found.isEmpty else {
            replyEmpty(call, lastIDs: lastIDs, reply: &reply)
            return .done
        }
        beginReply(streamCount: found.count, &reply)
        for (key, entries) in found {
            beginStream(call.arguments[key], &reply)
            reply.append(entries)
        }
        return .done
    }

    // MARK: Replying

    private func beginReply(streamCount: Int, _ reply: inout ReplyWriter) {
        if version == .v2 { reply.array(streamCount) } else { reply.map(streamCount) }
    }

    private func beginStream(_ key: RawSpan, _ reply: inout ReplyWriter) {
        if version == .v2 { reply.array(2) }
        reply.bulk(key)
    }

    private static func write(_ selection: Selection, of stream: CollectionView, reply: inout ReplyWriter) {
        switch selection {
        case .entries(let ranks): reply.streamEntries(at: ranks, of: stream)
        case .pending(let ids): Streams.write(ids, asIDs: false, of: stream, reply: &reply)
        case .claimed(let claimed, let ranks):
            reply.array(claimed.count + ranks.count)
            let shared = stream.sharedNames
            for entry in claimed
                + ranks.map({ ClaimedEntry(id: stream.id(at: $0), idleMillis: 0, deliveries: 0) })
            where !reply.isOverLimit {
                reply.array(4)
                reply.bulk(entry.id)
                _ = stream.readEntry(entry.id) { fields in
                    reply.array(2 * StreamFields.count(in: fields, sharing: shared))
                    reply.streamFields(fields, sharing: shared)
                }
                reply.integer(entry.idleMillis)
                reply.integer(entry.deliveries)
            }
        }
    }

    /// A stream lacks the group.
    private func refuse(_ call: borrowing Call, key: Int, reply: inout ReplyWriter) {
        reply.error(
            Streams.noGroup(
                key: call.arguments[key], group: group?.name ?? [], suffix: " in XREADGROUP with GROUP option"
            ))
    }

    /// - Parameter lastIDs: of each stream, for an XREAD that may block: what `$` stands for from now on.
    private func replyEmpty(_ call: borrowing Call, lastIDs: [StreamID], reply: inout ReplyWriter) {
        guard timeoutMillis != nil, call.mayBlock else { return reply.nullArray() }
        var fixedStarts: [Int: [UInt8]] = [:]
        for (position, key) in keys.enumerated() where group == nil {
            guard case .new = starts[position] else { continue }
            fixedStarts[key + keys.count] = Array(lastIDs[position].description.utf8)
        }
        reply.block(wait(replacing: fixedStarts))
    }

    private func wait(replacing fixedStarts: [Int: [UInt8]] = [:], isPreparing: Bool = false) -> Wait {
        Wait(
            for: .stream, keys: keys, timeoutMillis: timeoutMillis ?? 0, replacing: fixedStarts,
            needsAllKeys: group != nil && keys.count > 1, groupIndex: groupIndex, claimMillis: claimMillis,
            isPreparing: isPreparing, onlyPrepares: timeoutMillis == nil)
    }

    // MARK: Selecting entries

    /// False if a stream that is read with CLAIM needs another step first. Nothing has been delivered then.
    private func prepareClaim(_ call: borrowing Call, key: Int, on shard: inout Shard, journal: inout Records)
        throws(CommandError) -> Bool
    {
        guard let claimMillis, case .new = starts[key - keys.lowerBound] else { return true }
        let name = call.arguments[key]
        guard
            let stream = shard.collection(
                .stream, name, shard.hash(name), in: call.database, at: call.now, .peek),
            var writer = writer(of: stream, key: key, on: shard)
        else { return true }
        return try writer.prepareClaim(idleFor: claimMillis, call, on: &shard, journal: &journal)
    }

    /// Nil for XREAD, and if the stream lacks the group.
    private func writer(of stream: CollectionRef, key: Int, on shard: borrowing Shard) -> GroupWriter? {
        guard let group else { return nil }
        return GroupWriter(stream, group: group.name, consumer: group.consumer, keyIndex: key, on: shard)
    }

    /// Nil if the stream is left out of the reply. With a writer, the entries are delivered to its consumer.
    private func select(
        in stream: inout CollectionRef, by writer: inout GroupWriter?, _ call: borrowing Call, key: Int,
        on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Selection? {
        let start = starts[key - keys.lowerBound]
        guard var writer = writer.take() else {
            if case .last = start {
                let entries = shard.view(of: stream).entryRanks
                return entries.isEmpty ? nil : .entries(ranks: entries.suffix(1))
            }
            guard case .after(let id) = start else { return nil }
            let ranks = ranks(under: .entries, after: id, in: shard.view(of: stream))
            return ranks.isEmpty ? nil : .entries(ranks: ranks)
        }
        defer { stream = writer.stream }
        guard case .after(let id) = start else {
            return try deliverNew(by: &writer, call, on: &shard, journal: &journal)
        }
        let index = StreamKey.indexes(of: writer.name).adding(writer.consumer)
        let ids = ranks(under: index, after: id, in: shard.view(of: stream)).map {
            shard.view(of: writer.stream).id(at: $0)
        }
        try writer.touchConsumer(isActive: false, call, on: &shard, journal: &journal)
        for id in ids where shard.view(of: writer.stream).contains(.entries.adding(id)) {
            let old = shard.view(of: writer.stream).pendingEntry(id, of: writer.name)
            try writer.assign(
                id, replacing: old, deliveredMillis: call.now.rawValue, deliveries: old?.nextDelivery ?? 1,
                call,
                on: &shard, journal: &journal)
        }
        return .pending(ids)
    }

    /// Entries sort before everything that a group writes, so their ranks hold throughout.
    private func deliverNew(
        by writer: inout GroupWriter, _ call: borrowing Call, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Selection? {
        var claimed: [ClaimedEntry] = []
        if let claimMillis {
            claimed = try writer.claim(
                idleFor: claimMillis, atMost: count, call, on: &shard, journal: &journal)
        }
        let ranks = ranks(under: .entries, after: writer.group.lastID, in: shard.view(of: writer.stream))
            .prefix(count - claimed.count)
        if ranks.isEmpty, !claimed.isEmpty { return .claimed(claimed, new: ranks) }
        // A consumer is not seen while it waits.
        if ranks.isEmpty, call.isRetry { return nil }
        // As in Redis, only entries that become pending count as activity.
        try writer.touchConsumer(
            isActive: !ranks.isEmpty && needsAcknowledgement, call, on: &shard, journal: &journal)
        guard !ranks.isEmpty else { return nil }
        let summary = shard.view(of: writer.stream).streamSummary
        for rank in ranks {
            let id = shard.view(of: writer.stream).id(at: rank)
            summary.advance(&writer.group, to: id)
            guard needsAcknowledgement else { continue }
            let old = shard.view(of: writer.stream).pendingEntry(id, of: writer.name)
            try writer.assign(
                id, replacing: old, deliveredMillis: call.now.rawValue, deliveries: 1, call, on: &shard,
                journal: &journal)
        }
        try writer.saveGroup(call, on: &shard, journal: &journal)
        return claimMillis == nil ? .entries(ranks: ranks) : .claimed(claimed, new: ranks)
    }

    private func ranks(under prefix: StreamKey, after id: StreamID, in stream: CollectionView) -> Range<Int> {
        id.next.map { stream.ranks(under: prefix, from: $0).prefix(count) } ?? 0..<0
    }

    // MARK: Parsing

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
                            : "ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified."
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
            } else if word.spells("claim"), remaining > 0 {
                guard isGroupRead else {
                    throw .message(
                        "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.")
                }
                let millis = try call.integer(
                    at: index + 1, else: "ERR min-idle-time is not an integer or out of range")
                guard millis >= 0 else { throw .message("ERR min-idle-time must be a positive integer") }
                claimMillis = millis
                index += 2
            } else if word.spells("group"), remaining >= 2 {
                guard isGroupRead else {
                    throw .message(
                        "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
                }
                group = (call.arguments[index + 1].copied(), call.arguments[index + 2].copied())
                groupIndex = index + 1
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
                throw .message(
                    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."
                )
            }
            return .new
        }
        if call.arguments[index].spells("+") {
            guard group == nil else {
                throw .message(
                    "ERR The + ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The + ID would just return an empty result set."
                )
            }
            return .last
        }
        if call.arguments[index].spells(">") {
            guard group != nil else {
                throw .message(
                    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."
                )
            }
            return .new
        }
        let id = try call.streamID(at: index)
        // Redis writes `>` as the greatest ID.
        return group != nil && id == .max ? .new : .after(id)
    }
}
