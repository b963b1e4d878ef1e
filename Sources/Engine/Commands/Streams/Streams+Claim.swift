import Durability
import Keyspace
import Wire

extension Streams {
    /// XACK key group id ...
    static func xack(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        var stream = try shard.writeCollection(.stream, call)
        let group = call.arguments[2].copied()
        guard shard.view(of: stream).group(group) != nil else {
            if call.flags.contains(.replays), stream.exists, let note = ProducerNote(call.arguments[2]) {
                // The call itself is journaled.
                var unread = Records()
                try apply(
                    note, over: shard.view(of: stream).prior(to: note.record), to: &stream, call, on: &shard,
                    journal: &unread)
            }
            return reply.integer(0)
        }
        var count = 0
        for id in try call.streamIDs(from: 3) where shard.acknowledge(id, group: group, in: &stream) {
            count += 1
        }
        reply.integer(count)
    }

    /// XCLAIM key group consumer min-idle-time id ... [IDLE ms] [TIME ms] [RETRYCOUNT n] [FORCE] [JUSTID] [LASTID id]
    static func xclaim(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        guard var writer = try groupWriter(call, on: &shard, reply: &reply) else { return }
        let options = try ClaimOptions(call)
        if let index = options.unknownIndex {
            return reply.error("ERR Unrecognized XCLAIM option '\(call.arguments[index].text)'")
        }
        if options.lastID > writer.group.lastID {
            writer.group.lastID = options.lastID
            try writer.saveGroup(call, on: &shard, journal: &journal)
        }
        // That is how the journal states XNACK.
        let givesBack =
            writer.consumer.isEmpty && options.deliveredMillis == 0 && call.flags.contains(.replays)
        if givesBack {
            try writer.addPlaceholder(on: &shard)
        } else {
            try writer.touchConsumer(isActive: false, call, on: &shard, journal: &journal)
        }
        var claimed: [StreamID] = []
        for id in options.ids {
            guard shard.view(of: writer.stream).contains(.entries.adding(id)) else {
                writer.drop(id, call, on: &shard, journal: &journal)
                continue
            }
            let old = shard.view(of: writer.stream).pendingEntry(id, of: writer.name)
            guard old.map({ $0.idleMillis(at: call.now) >= options.idleMillisMin }) ?? options.forces else {
                continue
            }
            let counted = options.wantsIDs ? old?.deliveries ?? 1 : old?.nextDelivery ?? 2
            try writer.assign(
                id, replacing: old, deliveredMillis: options.deliveredMillis,
                deliveries: options.deliveries ?? counted, call,
                on: &shard, journal: &journal)
            claimed.append(id)
        }
        if !claimed.isEmpty, !givesBack {
            try writer.touchConsumer(isActive: true, call, on: &shard, journal: &journal)
        }
        write(claimed, asIDs: options.wantsIDs, of: shard.view(of: writer.stream), reply: &reply)
    }

    /// XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID]
    static func xautoclaim(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let (idleMillisMin, first, count, wantsIDs) = try autoclaimArguments(call)
        guard var writer = try groupWriter(call, on: &shard, reply: &reply) else { return }
        try writer.touchConsumer(isActive: false, call, on: &shard, journal: &journal)

        var (claimed, deleted, cursor): ([StreamID], [StreamID], StreamID) = ([], [], .zero)
        var attempts = 10 * count
        // Consumers and their indexes sort behind the pending entries, so only a drop changes these ranks.
        var ranks = shard.view(of: writer.stream).ranks(under: .pending(of: writer.name), from: first)
        while let rank = ranks.first {
            let id = shard.view(of: writer.stream).id(at: rank)
            guard attempts > 0, claimed.count + deleted.count < count else {
                cursor = id
                break
            }
            attempts -= 1
            let entry = shard.view(of: writer.stream).pendingEntry(at: rank)
            guard shard.view(of: writer.stream).contains(.entries.adding(id)) else {
                writer.drop(id, call, on: &shard, journal: &journal)
                deleted.append(id)
                ranks.removeLast()
                continue
            }
            ranks.removeFirst()
            if entry.idleMillis(at: call.now) >= idleMillisMin {
                try writer.assign(
                    id, replacing: entry, deliveredMillis: call.now.rawValue,
                    deliveries: wantsIDs ? entry.deliveries : entry.nextDelivery,
                    call, on: &shard, journal: &journal)
                claimed.append(id)
            }
        }
        if !claimed.isEmpty { try writer.touchConsumer(isActive: true, call, on: &shard, journal: &journal) }
        reply.array(3)
        reply.bulk(cursor)
        write(claimed, asIDs: wantsIDs, of: shard.view(of: writer.stream), reply: &reply)
        write(deleted, asIDs: true, of: shard.view(of: writer.stream), reply: &reply)
    }

    /// The arguments of XAUTOCLAIM.
    static func autoclaimArguments(_ call: borrowing Call) throws(CommandError) -> (
        idleMillisMin: Int64, start: StreamID, count: Int, wantsIDs: Bool
    ) {
        let idleMillisMin = try call.integer(at: 4, else: "ERR Invalid min-idle-time argument for XAUTOCLAIM")
        let start = try call.streamBound(at: 5, isEnd: false)
        var (count, wantsIDs, index) = (100, false, 6)
        while index < call.arguments.count {
            if call.arguments[index].spells("count"), index + 1 < call.arguments.count {
                index += 1
                count = Int(Decimal.parse(call.arguments[index]) ?? 0)
                guard (1...Int.max / 16).contains(count) else { throw .message("ERR COUNT must be > 0") }
            } else {
                guard call.arguments[index].spells("justid") else { throw .syntax }
                wantsIDs = true
            }
            index += 1
        }
        return (idleMillisMin, start, count, wantsIDs)
    }

    /// For `command key group consumer`. Nil after replying that there is no such group.
    private static func groupWriter(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) -> GroupWriter? {
        let stream = try shard.writeCollection(.stream, call)
        let group = call.arguments[2].copied()
        let writer = GroupWriter(
            stream, group: group, consumer: call.arguments[3].copied(), keyIndex: 1, on: shard)
        if writer == nil { reply.error(noGroup(key: call.key, group: group)) }
        return writer
    }

    /// An entry that was deleted has a null in place of its fields.
    static func write(_ ids: [StreamID], asIDs: Bool, of stream: CollectionView, reply: inout ReplyWriter) {
        reply.array(ids.count)
        let shared = stream.sharedNames
        for id in ids where !reply.isOverLimit {
            if asIDs {
                reply.bulk(id)
            } else if !stream.readEntry(id, { reply.streamEntry(id, $0, sharing: shared) }) {
                reply.array(2)
                reply.bulk(id)
                reply.nullArray()
            }
        }
    }
}

struct ClaimOptions {
    var idleMillisMin: Int64
    var ids: [StreamID] = []
    var deliveredMillis: Int64
    var deliveries: Int64?
    var forces = false
    var wantsIDs = false
    var lastID = StreamID.zero
    /// The first argument that is no option.
    var unknownIndex: Int?

    init(_ call: borrowing Call) throws(CommandError) {
        idleMillisMin = try call.integer(at: 4, else: "ERR Invalid min-idle-time argument for XCLAIM")
        let now = call.now.rawValue
        deliveredMillis = now
        var index = 5
        while index < call.arguments.count, let id = StreamID(parsing: call.arguments[index]) {
            ids.append(id)
            index += 1
        }
        while index < call.arguments.count, unknownIndex == nil {
            let word = call.arguments[index]
            index += 1
            if word.spells("force") {
                forces = true
            } else if word.spells("justid") {
                wantsIDs = true
            } else if index < call.arguments.count, try takeOption(word, at: index, call) {
                index += 1
            } else {
                unknownIndex = index - 1
            }
        }
        // A replica's clock may be behind its primary's.
        if deliveredMillis < 0 || (deliveredMillis > now && !call.flags.contains(.replays)) {
            deliveredMillis = now
        }
    }

    private mutating func takeOption(_ word: RawSpan, at index: Int, _ call: borrowing Call)
        throws(CommandError) -> Bool
    {
        if word.spells("idle") {
            let idle = try call.integer(at: index, else: "ERR Invalid IDLE option argument for XCLAIM")
            deliveredMillis = call.now.rawValue &- idle
        } else if word.spells("time") {
            deliveredMillis = try call.integer(at: index, else: "ERR Invalid TIME option argument for XCLAIM")
        } else if word.spells("retrycount") {
            let count = try call.integer(at: index, else: "ERR Invalid RETRYCOUNT option argument for XCLAIM")
            deliveries = count < 0 ? nil : count
        } else if word.spells("lastid") {
            lastID = try call.streamID(at: index)
        } else {
            return false
        }
        return true
    }
}
