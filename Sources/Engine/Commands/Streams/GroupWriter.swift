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
    mutating func touchConsumer(_ call: borrowing Call, on shard: inout Shard, journal: inout Records)
        throws(CommandError)
    {
        let key = StreamKey.consumers(of: name).adding(consumer)
        let rank = shard.view(of: stream).find(key)
        if let rank, shard.view(of: stream).seenMillis(at: rank) == call.now.rawValue { return }
        try shard.put(key, call.now.rawValue.bigEndianBytes, in: &stream)
        guard rank == nil else { return }
        shard.notify("xgroup-createconsumer", .stream, call, key: keyIndex)
        record("XGROUP CREATECONSUMER", [consumer], call, &journal)
    }

    /// Makes an entry pending for the consumer, taking it from whoever had it.
    mutating func assign(
        _ id: StreamID, deliveredMillis: Int64, deliveries: Int64, _ call: borrowing Call,
        on shard: inout Shard,
        journal: inout Records
    ) throws(CommandError) {
        let entry = PendingEntry(consumer: consumer, deliveredMillis: deliveredMillis, deliveries: deliveries)
        // The entry and its index are written both or not at all.
        guard shard.admit(bytes: 4 * (name.count + consumer.count) + 64, elements: 2, to: &stream) else {
            throw .outOfMemory
        }
        if let old = shard.view(of: stream).pendingEntry(id, of: name), old.consumer != consumer {
            shard.remove(.indexes(of: name).adding(old.consumer).adding(id), from: &stream)
        }
        try shard.put(.pending(of: name).adding(id), entry.bytes, in: &stream)
        try shard.put(.indexes(of: name).adding(consumer).adding(id), [], in: &stream)
        guard journal.isOn else { return }
        let words = "0 \(id) TIME \(deliveredMillis) RETRYCOUNT \(deliveries) FORCE JUSTID"
        record("XCLAIM", [consumer] + Self.split(words), call, &journal)
    }

    /// Forgets a pending entry that is no longer in the stream.
    mutating func drop(_ id: StreamID, _ call: borrowing Call, on shard: inout Shard, journal: inout Records)
    {
        if shard.acknowledge(id, group: name, in: &stream) {
            record("XACK", Self.split("\(id)"), call, &journal)
        }
    }

    mutating func saveGroup(_ call: borrowing Call, on shard: inout Shard, journal: inout Records)
        throws(CommandError)
    {
        try shard.put(.groups.adding(name), group.bytes, in: &stream)
        guard journal.isOn else { return }
        record(
            "XGROUP SETID", Self.split("\(group.lastID) ENTRIESREAD \(group.entriesRead ?? -1)"), call,
            &journal)
    }

    /// Journals `command key group words...`.
    private func record(
        _ command: String, _ words: [[UInt8]], _ call: borrowing Call, _ journal: inout Records
    ) {
        let command = Self.split(command)
        journal.record(command.count + 2 + words.count) {
            for word in command { $0.bulk(name: word) }
            $0.bulk(call.arguments[keyIndex])
            for word in [name] + words { $0.bulk(name: word) }
        }
    }

    private static func split(_ words: String) -> [[UInt8]] {
        words.utf8.split(separator: 0x20).map(Array.init)
    }
}

extension Shard {
    /// Removes a pending entry; false if there was none.
    mutating func acknowledge(_ id: StreamID, group: [UInt8], in stream: inout CollectionRef) -> Bool {
        guard let entry = view(of: stream).pendingEntry(id, of: group) else { return false }
        remove(.indexes(of: group).adding(entry.consumer).adding(id), from: &stream)
        return remove(.pending(of: group).adding(id), from: &stream)
    }
}

extension PendingEntry {
    var nextDelivery: Int64 { deliveries < .max ? deliveries + 1 : deliveries }
}
