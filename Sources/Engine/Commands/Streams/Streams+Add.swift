import Durability
import Keyspace
import Wire

extension Streams {
    /// XADD key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMP producer message | IDMPAUTO producer]
    /// [MAXLEN | MINID [= | ~] threshold [LIMIT count]] * | id field value ...
    static func xadd(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let options = try TrimOptions(call, isAdding: true)
        let first = options.idIndex + 1
        let count = call.arguments.count - first
        if case .exactly(.zero) = options.id {
            throw .message("ERR The ID specified in XADD must be greater than 0-0")
        }
        var stream = try shard.growCollection(.stream, call)
        guard stream.exists || options.createsStream else { return reply.null() }
        var record = record(of: call, options)
        let prior = record == nil ? nil : shard.view(of: stream).prior(to: record)
        if let record, let prior {
            if !call.flags.contains(.replays) {
                if let known = prior.knownID(at: call.now) {
                    try countDuplicate(prior, in: &stream, on: &shard)
                    return reply.bulk(known)
                }
            } else if case .any = options.id {
                // Redis propagates an idempotent XADD with the ID of the new entry, or with `*` if it added none.
                try countDuplicate(prior, in: &stream, on: &shard)
                return reply.null()
            }
            try admit(record, call, to: &stream, on: &shard)
        }
        var header = shard.view(of: stream).header
        let id = try options.id.resolved(after: header.lastID, now: call.now)

        let isNew = !stream.exists
        var fields = StreamFieldsWriter()
        fields.begin(fieldCount: count / 2, reserving: 256)
        for index in stride(from: first, to: first + count, by: 2) { fields.append(call.arguments[index]) }
        fields.endNames(sharing: shard.view(of: stream).sharedNames)
        for index in stride(from: first + 1, to: first + count, by: 2) {
            fields.append(call.arguments[index])
        }
        // An RDB file holds an entry in one string.
        guard fields.buffer.count + 8 * count < 500 << 20 else {
            throw .message("ERR Elements are too large to be stored")
        }
        try shard.append(entry: id, fields: fields.buffer.bytes, to: &stream).checked()
        shard.noteChangedEntries(of: stream)
        header.lastID = id
        if header.entriesAdded < .max { header.entriesAdded += 1 }
        try shard.put(header: header, in: &stream).checked()
        // A stream of one entry would gain nothing.
        if !isNew, let list = fields.newList {
            share(fields.buffer.bytes.extracting(list), in: &stream, on: &shard)
        }
        shard.notify("xadd", .stream, call)
        journal.record(3 + count) {
            $0.bulk("XADD" as StaticString)
            $0.bulk(call.key)
            $0.bulk(id)
            for index in first..<call.arguments.count { $0.bulk(call.arguments[index]) }
        }
        record?.id = id
        if let record, let prior {
            try remember(record, over: prior, in: &stream, call, on: &shard, journal: &journal)
        }
        _ = try trim(&stream, options, call, on: &shard, journal: &journal)
        reply.bulk(id)
    }

    /// Lets later entries refer to a list of field names. Without room for it, they keep their own.
    private static func share(_ list: RawSpan, in stream: inout CollectionRef, on shard: inout Shard) {
        let names = shard.view(of: stream).sharedNames.copied() + list.copied()
        if shard.put(.sharedNames, value: names.span.raw, in: &stream) != .noRoom { shard.joinChanges() }
    }

    /// XTRIM key MAXLEN | MINID [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]
    static func xtrim(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let options = try TrimOptions(call, isAdding: false)
        var stream = try shard.writeCollection(.stream, call)
        reply.integer(try trim(&stream, options, call, on: &shard, journal: &journal))
    }

    /// XDEL key id ...
    static func xdel(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        var stream = try shard.writeCollection(.stream, call)
        guard stream.exists else { return reply.integer(0) }
        var header = shard.view(of: stream).header
        var deleted = 0
        for id in try call.streamIDs(from: 2) where shard.remove(.entries.adding(id), from: &stream) {
            shard.noteChangedEntries(of: stream)
            header.maxDeletedID = max(header.maxDeletedID, id)
            deleted += 1
        }
        if deleted > 0 {
            try shard.put(header: header, in: &stream).checked()
            shard.notify("xdel", .stream, call)
        }
        reply.integer(deleted)
    }

    /// XSETID key last-id [ENTRIESADDED count] [MAXDELETEDID id]
    static func xsetid(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let (id, added, maxDeleted) = try setIDArguments(call)
        var stream = try shard.growCollection(.stream, call)
        guard stream.exists else { throw .noSuchKey }
        var header = shard.view(of: stream).header
        // Redis 7.0 accepts and propagates that.
        if id < header.maxDeletedID, !call.flags.contains(.replays) {
            throw .message("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
        }
        let entries = shard.view(of: stream).entryRanks
        if let last = entries.last, id < shard.view(of: stream).id(at: last) {
            throw .message("ERR The ID specified in XSETID is smaller than the target stream top item")
        }
        if let added, added < entries.count {
            throw .message(
                "ERR The entries_added specified in XSETID is smaller than the target stream length")
        }
        header.lastID = id
        header.entriesAdded = added ?? header.entriesAdded
        if maxDeleted != .zero { header.maxDeletedID = maxDeleted }
        try shard.put(header: header, in: &stream).checked()
        shard.notify("xsetid", .stream, call)
        reply.ok()
    }

    /// The arguments of XSETID.
    static func setIDArguments(_ call: borrowing Call) throws(CommandError) -> (
        id: StreamID, added: Int64?, maxDeleted: StreamID
    ) {
        let id = try call.streamID(at: 2)
        var (added, maxDeleted): (Int64?, StreamID) = (nil, .zero)
        for index in stride(from: 3, to: call.arguments.count, by: 2) {
            guard index + 1 < call.arguments.count else { throw .syntax }
            if call.arguments[index].spells("entriesadded") {
                let count = try call.integer(at: index + 1)
                guard count >= 0 else { throw .message("ERR entries_added must be positive") }
                added = count
            } else if call.arguments[index].spells("maxdeletedid") {
                maxDeleted = try call.streamID(at: index + 1)
                guard id >= maxDeleted else {
                    throw .message(
                        "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
                }
            } else {
                throw .syntax
            }
        }
        return (id, added, maxDeleted)
    }

    /// Returns how many entries it removed. `~` trims exactly too, but within its limit.
    private static func trim(
        _ stream: inout CollectionRef, _ options: TrimOptions, _ call: borrowing Call, on shard: inout Shard,
        journal: inout Records
    ) throws(CommandError) -> Int {
        guard let threshold = options.threshold else { return 0 }
        let entries = shard.view(of: stream).entryRanks
        let excess =
            switch threshold {
            case .length(let length): max(0, entries.count - length)
            case .id(let id): shard.view(of: stream).rank(of: .entries.adding(id)) - entries.lowerBound
            }
        var count = min(excess, options.limit)
        guard count > 0 else { return 0 }
        var total = count
        if let policy = options.policy, policy != .keep {
            var removal = EntryRemoval(policy, from: shard.view(of: stream), isJournaled: journal.isOn)
            if policy == .delete {
                removal.acknowledge(ranks: entries.prefix(count), in: &stream, on: &shard)
            } else {
                // Entries that stay do not count, so MAXLEN looks beyond the excess.
                let candidates = if case .length = threshold { entries } else { entries.prefix(excess) }
                let (leading, others) = removable(
                    count, among: candidates, of: shard.view(of: stream), removal)
                for id in others { _ = removal.remove(id, from: &stream, on: &shard) }
                count = leading
            }
            try removal.finish(&stream, call, on: &shard, journal: &journal)
            total = count + removal.removed.count
        }
        if total > 0 { shard.notify("xtrim", .stream, call) }
        guard count > 0 else { return total }
        shard.remove(ranks: entries.prefix(count), from: &stream)
        if count > 0 { shard.noteChangedEntries(of: stream) }
        journal.record(4) {
            $0.bulk("XTRIM" as StaticString)
            $0.bulk(call.key)
            $0.bulk("MAXLEN" as StaticString)
            $0.bulk(integer: Int64(entries.count - total))
        }
        return total
    }

    /// The oldest entries that ACKED may remove: how many lie at the start, and the IDs of those behind one that stays.
    private static func removable(
        _ countMax: Int, among ranks: Range<Int>, of stream: CollectionView, _ removal: EntryRemoval
    ) -> (leading: Int, others: [StreamID]) {
        var (leading, others): (Int, [StreamID]) = (0, [])
        for rank in ranks {
            let id = stream.id(at: rank)
            guard leading + others.count < countMax, id <= removal.readByAll else { break }
            if removal.keeps(id, in: stream) { continue }
            if rank == ranks.lowerBound + leading { leading += 1 } else { others.append(id) }
        }
        return (leading, others)
    }
}

/// The ID that XADD was asked for.
enum RequestedID {
    case any
    case at(millis: UInt64)
    case exactly(StreamID)

    init(_ text: RawSpan) throws(CommandError) {
        let count = text.byteCount
        if text.spells("*") {
            self = .any
        } else if count > 2, text.from(count - 2).spells("-*") {
            guard let millis = StreamID.number(text.extracting(0..<count - 2)) else {
                throw Streams.invalidID
            }
            self = .at(millis: millis)
        } else {
            guard let id = StreamID(parsing: text) else { throw Streams.invalidID }
            self = .exactly(id)
        }
    }

    func resolved(after last: StreamID, now: UnixMillis) throws(CommandError) -> StreamID {
        guard let next = last.next else {
            throw .message("ERR The stream has exhausted the last possible ID, unable to add more items")
        }
        let id =
            switch self {
            case .any: max(next, StreamID(UInt64(clamping: now.rawValue), 0))
            case .at(let millis): millis == next.millis ? next : StreamID(millis, 0)
            case .exactly(let id): id
            }
        guard id > last else {
            throw .message("ERR The ID specified in XADD is equal or smaller than the target stream top item")
        }
        return id
    }
}

/// The options that XADD and XTRIM share.
struct TrimOptions {
    enum Threshold {
        case length(Int)
        case id(StreamID)
    }

    /// Entries that `~` removes at most without a LIMIT, as with Redis's default settings.
    static let approximateLimit = 10_000

    var threshold: Threshold?
    var limit = Int.max
    var createsStream = true
    var id = RequestedID.any
    var idIndex = 2
    var policy: ReferencePolicy?
    /// Which argument is the producer of IDMP or IDMPAUTO, and whether the message's name follows it.
    private(set) var producerIndex: Int?
    private(set) var namesMessage = false

    init(_ call: borrowing Call, isAdding: Bool) throws(CommandError) {
        var (isApproximate, given): (Bool, Int?) = (false, nil)
        while idIndex < call.arguments.count {
            let word = call.arguments[idIndex]
            let remaining = call.arguments.count - idIndex - 1
            if word.spells("maxlen") || word.spells("minid"), remaining > 0 {
                guard threshold == nil else {
                    throw .message(
                        "ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
                }
                isApproximate = remaining > 1 && call.arguments[idIndex + 1].spells("~")
                if isApproximate || (remaining > 1 && call.arguments[idIndex + 1].spells("=")) {
                    idIndex += 1
                }
                threshold =
                    word.spells("minid")
                    ? .id(try call.streamID(at: idIndex + 1))
                    : .length(
                        try Self.count(call, idIndex + 1, else: "ERR The MAXLEN argument must be >= 0."))
                idIndex += 2
            } else if word.spells("limit"), remaining > 0 {
                given = try Self.count(call, idIndex + 1, else: "ERR The LIMIT argument must be >= 0.")
                idIndex += 2
            } else if isAdding, word.spells("nomkstream") {
                createsStream = false
                idIndex += 1
            } else if policy == nil, let named = ReferencePolicy(word) {
                policy = named
                idIndex += 1
            } else if isAdding,
                word.spells("idmp") && remaining > 1 || word.spells("idmpauto") && remaining > 0
            {
                try readProducer(call, namesMessage: word.spells("idmp"))
            } else {
                guard isAdding else { throw .syntax }
                id = try RequestedID(word)
                break
            }
        }
        if let given, given > 0, threshold == nil {
            throw .message("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
        }
        guard isAdding || threshold != nil else {
            throw .message("ERR syntax error, XTRIM must be called with a trimming strategy")
        }
        // A Redis primary sends `=` and leaves the LIMIT in, having turned the threshold into the exact result.
        if !call.flags.contains(.replays) {
            guard given == nil || isApproximate else {
                throw .message("ERR syntax error, LIMIT cannot be used without the special ~ option")
            }
            if isApproximate, given != 0 { limit = given ?? Self.approximateLimit }
        }
        if producerIndex != nil, !call.flags.contains(.replays) {
            guard case .any = id else {
                throw .message("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs")
            }
        }
        let wordCount = call.arguments.count - idIndex - 1
        guard !isAdding || wordCount >= 2 && wordCount % 2 == 0 else { throw .oddPairs }
    }

    /// - Parameter namesMessage: IDMP, not IDMPAUTO.
    private mutating func readProducer(_ call: borrowing Call, namesMessage: Bool) throws(CommandError) {
        guard producerIndex == nil else {
            throw .message("ERR syntax error, IDMP/IDMPAUTO specified multiple times")
        }
        guard !call.arguments[idIndex + 1].isEmpty else {
            throw .message(
                namesMessage
                    ? "ERR syntax error, IDMP requires a non-empty producer ID"
                    : "ERR syntax error, IDMPAUTO requires a non-empty producer ID")
        }
        if namesMessage, call.arguments[idIndex + 2].isEmpty {
            throw .message("ERR syntax error, IDMP requires a non-empty idempotent ID")
        }
        (producerIndex, self.namesMessage) = (idIndex + 1, namesMessage)
        idIndex += namesMessage ? 3 : 2
    }

    private static func count(_ call: borrowing Call, _ index: Int, else text: StaticString)
        throws(CommandError) -> Int
    {
        let value = try call.integer(at: index)
        guard value >= 0 else { throw .message(text) }
        return Int(value)
    }
}
