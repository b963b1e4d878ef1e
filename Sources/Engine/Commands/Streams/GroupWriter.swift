import Durability
import Keyspace
import Wire

/// Changes one consumer group on behalf of one consumer, and journals each change in a form that does not depend on the clock.
struct GroupWriter {
    var stream: CollectionRef
    var group: StreamGroup
    let name: [UInt8]
    let consumer: [UInt8]
    /// Which argument is the stream's key.
    let keyIndex: Int

    /// Nil if the stream or the group does not exist.
    init?(
        _ stream: CollectionRef, group name: [UInt8], consumer: [UInt8], keyIndex: Int,
        on shard: borrowing Shard
    ) {
        guard let group = shard.view(of: stream).group(name) else { return nil }
        self.stream = stream
        self.group = group
        self.name = name
        self.consumer = consumer
        self.keyIndex = keyIndex
    }

    /// Creates the consumer, or notes that it was seen.
    /// - Parameter isActive: it gets entries.
    mutating func touchConsumer(
        isActive: Bool, _ call: borrowing Call, on shard: inout Shard, journal: inout Records
    )
        throws(CommandError)
    {
        let key = StreamKey.consumer(consumer, of: name)
        let (old, now) = (shard.view(of: stream).times(of: key), call.now.rawValue)
        let new = ConsumerTimes(seenMillis: now, activeMillis: isActive ? now : old?.activeMillis ?? -1)
        guard new != old else { return }
        try shard.put(key, new.bytes, in: &stream)
        guard old == nil || old == .placeholder else { return }
        shard.notify("xgroup-createconsumer", .stream, call, key: keyIndex)
        record("XGROUP", "CREATECONSUMER", adding: 1, call, &journal) { $0.bulk(name: consumer) }
    }

    /// In place of `touchConsumer`, for entries that are given back.
    mutating func addPlaceholder(on shard: inout Shard) throws(CommandError) {
        guard !group.hasUnnamedConsumer else { return }
        let key = StreamKey.consumer(consumer, of: name)
        if !shard.view(of: stream).contains(key) {
            try shard.put(key, ConsumerTimes.placeholder.bytes, in: &stream)
        }
        group.hasUnnamedConsumer = true
        try shard.put(.group(name), group.bytes, in: &stream)
    }

    /// Makes an entry pending for the consumer.
    /// - Parameter old: what is pending under this ID now.
    mutating func assign(
        _ id: StreamID, replacing old: PendingEntry?, deliveredMillis: Int64, deliveries: Int64,
        _ call: borrowing Call, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) {
        var entry = PendingEntry(consumer: consumer, deliveredMillis: deliveredMillis, deliveries: deliveries)
        entry.isIndexed = group.indexesDeliveries
        // The entry and its indexes are written all or not at all.
        guard shard.admit(bytes: 6 * (name.count + consumer.count) + 96, elements: 3, to: &stream) else {
            throw .outOfMemory
        }
        try shard.put(.pending(id, of: name), entry.bytes, in: &stream)
        if let old, old.isIndexed {
            shard.remove(.delivery(of: id, at: old.deliveredMillis, in: name), from: &stream)
        }
        if entry.isIndexed {
            try shard.put(.delivery(of: id, at: deliveredMillis, in: name), ShortBytes(), in: &stream)
        }
        if old?.consumer != consumer {
            if let old { shard.remove(.index(id, of: old.consumer, in: name), from: &stream) }
            try shard.put(.index(id, of: consumer, in: name), ShortBytes(), in: &stream)
        }
        record("XCLAIM", adding: 9, call, &journal) { words in
            words.bulk(name: consumer)
            words.bulk(integer: 0)
            words.bulk(id)
            words.bulk("TIME" as StaticString)
            words.bulk(integer: deliveredMillis)
            words.bulk("RETRYCOUNT" as StaticString)
            words.bulk(integer: deliveries)
            words.bulk("FORCE" as StaticString)
            words.bulk("JUSTID" as StaticString)
        }
    }

    /// Forgets a pending entry that is no longer in the stream.
    mutating func drop(_ id: StreamID, _ call: borrowing Call, on shard: inout Shard, journal: inout Records)
    {
        if shard.acknowledge(id, group: name, in: &stream) {
            record("XACK", adding: 1, call, &journal) { $0.bulk(id) }
        }
    }

    mutating func saveGroup(_ call: borrowing Call, on shard: inout Shard, journal: inout Records)
        throws(CommandError)
    {
        try shard.put(.group(name), group.bytes, in: &stream)
        record("XGROUP", "SETID", adding: 3, call, &journal) { words in
            words.bulk(group.lastID)
            words.bulk("ENTRIESREAD" as StaticString)
            words.bulk(integer: group.entriesRead ?? -1)
        }
    }

    /// Journals `command [subcommand] key group`, and the `count` words that `rest` writes.
    @inline(__always)
    private func record(
        _ command: StaticString, _ subcommand: StaticString? = nil, adding count: Int, _ call: borrowing Call,
        _ journal: inout Records, _ rest: (inout ReplyWriter) -> Void
    ) {
        journal.record((subcommand == nil ? 3 : 4) + count) { words in
            words.bulk(command)
            if let subcommand { words.bulk(subcommand) }
            words.bulk(call.arguments[keyIndex])
            words.bulk(name: name)
            rest(&words)
        }
    }
}

extension Shard {
    /// Removes a pending entry; false if there was none.
    mutating func acknowledge(_ id: StreamID, group: [UInt8], in stream: inout CollectionRef) -> Bool {
        guard let entry = view(of: stream).pendingEntry(id, of: group) else { return false }
        if entry.isIndexed { remove(.delivery(of: id, at: entry.deliveredMillis, in: group), from: &stream) }
        remove(.index(id, of: entry.consumer, in: group), from: &stream)
        return remove(.pending(id, of: group), from: &stream)
    }
}

extension PendingEntry {
    var nextDelivery: Int64 { deliveries < .max ? deliveries + 1 : deliveries }
}
