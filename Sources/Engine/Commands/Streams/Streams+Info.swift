import Durability
import Keyspace
import Wire

extension Streams {
    /// XINFO STREAM key [FULL [COUNT count]] | GROUPS key | CONSUMERS key group | HELP
    static func xinfo(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard
            case .subcommand(_, let verb) = CommandTable.resolve(
                call.arguments, of: call.command, reply: &reply)
        else {
            return
        }
        if verb == .xinfoHelp { return CommandReply.help(of: .xinfo, reply: &reply) }
        let found = try shard.readCollection(.stream, call, key: 2)
        guard found.exists else { throw .noSuchKey }
        let stream = shard.view(of: found)
        let arguments = call.arguments
        switch verb {
        case .xinfoGroups: describeGroups(of: stream, limit: nil, reply: &reply)
        case .xinfoConsumers:
            let group = arguments[3].copied()
            let consumers = stream.consumers(of: group)
            guard !consumers.isEmpty || stream.group(group) != nil else {
                return reply.error(noNamedGroup(call))
            }
            listConsumers(at: consumers, of: group, in: stream, now: call.now, reply: &reply)
        default:
            if arguments.count == 3 { return describe(stream, limit: nil, now: call.now, reply: &reply) }
            guard arguments[3].spells("full"),
                arguments.count == 4 || (arguments.count == 6 && arguments[4].spells("count"))
            else { return reply.subcommandSyntaxError(call) }
            let count = arguments.count == 6 ? Int(try call.integer(at: 5)) : -1
            describe(stream, limit: count < 0 ? 10 : count == 0 ? .max : count, now: call.now, reply: &reply)
        }
    }

    /// With a limit on its lists, this is the FULL form.
    ///
    /// Some clients refuse fields that they do not know. So those that Redis 7.4 lacks appear only once their feature is used.
    private static func describe(
        _ stream: CollectionView, limit: Int?, now: UnixMillis, reply: inout ReplyWriter
    ) {
        let summary = stream.streamSummary
        let entries = stream.entryRanks
        let producers = stream.producerSettings
        reply.map((limit == nil ? 10 : 9) + (producers == nil ? 0 : 6))
        reply.field("length", entries.count)
        // There is no radix tree, but clients expect these fields.
        reply.field("radix-tree-keys", 0)
        reply.field("radix-tree-nodes", 0)
        reply.field("last-generated-id", summary.header.lastID)
        reply.field("max-deleted-entry-id", summary.header.maxDeletedID)
        reply.field("entries-added", summary.header.entriesAdded)
        reply.field("recorded-first-entry-id", summary.firstID)
        if let producers {
            let known = stream.knownCounts(producers.limits, at: now)
            reply.field("idmp-duration", producers.limits.seconds)
            reply.field("idmp-maxsize", producers.limits.count)
            reply.field("pids-tracked", known.producers)
            reply.field("iids-tracked", known.messages)
            reply.field("iids-added", producers.added)
            reply.field("iids-duplicates", producers.duplicates)
        }
        if let limit {
            reply.label("entries")
            reply.streamEntries(at: entries.prefix(limit), of: stream)
            reply.label("groups")
            return describeGroups(of: stream, limit: limit, reply: &reply)
        }
        reply.field("groups", stream.ranks(under: .groups).count)
        reply.label("first-entry")
        if let rank = entries.first { reply.streamEntry(at: rank, of: stream) } else { reply.null() }
        reply.label("last-entry")
        if let rank = entries.last { reply.streamEntry(at: rank, of: stream) } else { reply.null() }
    }

    private static func describeGroups(of stream: CollectionView, limit: Int?, reply: inout ReplyWriter) {
        let summary = stream.streamSummary
        let groups = stream.ranks(under: .groups)
        reply.array(groups.count)
        for rank in groups {
            let (name, group) = (stream.name(at: rank, under: .groups), stream.group(at: rank))
            let pending = stream.ranks(under: .pending(of: name))
            let consumers = stream.consumers(of: name)
            let returned =
                limit != nil && stream.hasPlaceholder(in: name)
                ? stream.ranks(under: .indexes(of: name).adding([])).count : 0
            reply.map(limit == nil ? 6 : returned > 0 ? 8 : 7)
            reply.label("name")
            reply.bulk(name: name)
            if limit == nil {
                reply.field("consumers", consumers.count)
                reply.field("pending", pending.count)
            }
            reply.field("last-delivered-id", group.lastID)
            reply.field("entries-read", group.entriesRead)
            reply.field("lag", summary.lag(of: group))
            guard let limit else { continue }
            reply.field("pel-count", pending.count)
            if returned > 0 { reply.field("nacked-count", returned) }
            listPending(at: pending, of: name, in: stream, limit: limit, namesConsumers: true, reply: &reply)
            reply.label("consumers")
            reply.array(consumers.count)
            for rank in consumers {
                let consumer = stream.name(at: rank, under: .consumers(of: name))
                reply.map(5)
                reply.label("name")
                reply.bulk(name: consumer)
                reply.field("seen-time", stream.consumerTimes(at: rank).seenMillis)
                reply.field("active-time", stream.consumerTimes(at: rank).activeMillis)
                let index = stream.ranks(under: .indexes(of: name).adding(consumer))
                reply.field("pel-count", index.count)
                listPending(
                    at: index, of: name, in: stream, limit: limit, namesConsumers: false, reply: &reply)
            }
        }
    }

    /// The field `pending`.
    private static func listPending(
        at ranks: Range<Int>, of group: [UInt8], in stream: CollectionView, limit: Int, namesConsumers: Bool,
        reply: inout ReplyWriter
    ) {
        reply.label("pending")
        reply.array(min(limit, ranks.count))
        for rank in ranks.prefix(limit) {
            let id = stream.id(at: rank)
            guard let entry = stream.pendingEntry(id, of: group) else {
                preconditionFailure("A consumer's index names only pending entries.")
            }
            reply.array(namesConsumers ? 4 : 3)
            reply.bulk(id)
            if namesConsumers { reply.bulk(name: entry.consumer) }
            reply.integer(entry.deliveredMillis)
            reply.integer(entry.deliveries)
        }
    }

    private static func listConsumers(
        at consumers: Range<Int>, of group: [UInt8], in stream: CollectionView, now: UnixMillis,
        reply: inout ReplyWriter
    ) {
        reply.array(consumers.count)
        let prefix = StreamKey.consumers(of: group)
        stream.forEach(in: consumers) { element in
            let (name, times) = (prefix.name(in: element.key), ConsumerTimes(element.value))
            reply.map(4)
            reply.label("name")
            reply.bulk(name: name)
            reply.field("pending", stream.ranks(under: .indexes(of: group).adding(name)).count)
            reply.field("idle", max(0, now.rawValue &- times.seenMillis))
            reply.field("inactive", times.activeMillis < 0 ? -1 : max(0, now.rawValue &- times.activeMillis))
            return true
        }
    }
}

extension ReplyWriter {
    fileprivate mutating func label(_ name: StaticString) { bulk(name) }

    fileprivate mutating func field(_ name: StaticString, _ value: (some BinaryInteger)?) {
        bulk(name)
        if let value { integer(Int(value)) } else { null() }
    }

    fileprivate mutating func field(_ name: StaticString, _ id: StreamID) {
        bulk(name)
        bulk(id)
    }
}
