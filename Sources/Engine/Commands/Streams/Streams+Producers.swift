import Durability
import Keyspace
import Wire

// Idempotent XADD. A stream remembers each producer's latest messages, and all changes to that are journaled as `ProducerNote`s.
extension Streams {
    /// Expired records that adding one record removes at most.
    private static var purgedMax: Int { 16 }

    /// XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]
    static func xcfgset(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        var stream = try shard.growCollection(.stream, call)
        guard stream.exists else { throw .noSuchKey }
        let (seconds, count) = try producerLimits(call)
        let old = shard.view(of: stream).prior(to: nil)
        var settings = old.settings ?? ProducerSettings(limits: shard.idempotenceLimits)
        settings.limits = IdempotenceLimits(
            seconds: seconds ?? settings.limits.seconds, count: count ?? settings.limits.count)
        if settings != old.settings {
            try apply(
                ProducerNote(settings, nil), over: old, to: &stream, call, on: &shard, journal: &journal)
        }
        reply.ok()
    }

    /// The arguments of XCFGSET.
    static func producerLimits(_ call: borrowing Call) throws(CommandError) -> (seconds: Int?, count: Int?) {
        var (seconds, count): (Int?, Int?) = (nil, nil)
        for index in stride(from: 2, to: call.arguments.count, by: 2) {
            guard index + 1 < call.arguments.count else { throw .syntax }
            if call.arguments[index].spells("idmp-duration") {
                guard seconds == nil else { throw .message("ERR IDMP-DURATION specified multiple times") }
                let given = Int(try call.integer(at: index + 1))
                guard 1...IdempotenceLimits.secondsMax ~= given else {
                    throw .message("ERR IDMP-DURATION must be between 1 and 86400 seconds")
                }
                seconds = given
            } else {
                guard call.arguments[index].spells("idmp-maxsize") else { throw .syntax }
                guard count == nil else { throw .message("ERR IDMP-MAXSIZE specified multiple times") }
                let given = Int(try call.integer(at: index + 1))
                guard 1...IdempotenceLimits.countMax ~= given else {
                    throw .message("ERR IDMP-MAXSIZE must be between 1 and 10000 entries")
                }
                count = given
            }
        }
        guard seconds != nil || count != nil else {
            throw .message("ERR At least one parameter must be specified")
        }
        return (seconds, count)
    }

    /// XIDMPRECORD key producer message id
    static func xidmprecord(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let record = ProducerRecord(
            producer: call.arguments[2].copied(), message: call.arguments[3].copied(),
            id: try call.streamID(at: 4))
        guard !record.producer.isEmpty else { throw .message("ERR producer ID must be non-empty") }
        guard !record.message.isEmpty else { throw .message("ERR idempotent ID must be non-empty") }
        var stream = try shard.growCollection(.stream, call)
        guard stream.exists else { throw .noSuchKey }
        guard shard.view(of: stream).contains(.entries.adding(record.id)) else {
            throw .message("ERR No such message in stream")
        }
        let prior = shard.view(of: stream).prior(to: record)
        if let known = prior.knownID(at: call.now), !call.flags.contains(.replays) {
            guard known == record.id else {
                throw .message("ERR IID already exists for this producer with a different stream ID")
            }
        } else {
            try remember(record, over: prior, in: &stream, call, on: &shard, journal: &journal)
        }
        reply.ok()
    }

    /// The record of an idempotent XADD, still without its ID. IDMPAUTO names a message by 128 bits of hash over its pairs,
    /// in any order.
    static func record(of call: borrowing Call, _ options: TrimOptions) -> ProducerRecord? {
        guard let index = options.producerIndex else { return nil }
        let producer = call.arguments[index].copied()
        if options.namesMessage {
            return ProducerRecord(producer: producer, message: call.arguments[index + 1].copied(), id: .zero)
        }
        var sums: [UInt64] = [0, 0]
        var pair = ByteBuffer()
        for field in stride(from: options.idIndex + 1, to: call.arguments.count, by: 2) {
            for half in sums.indices {
                pair.removeAll()
                pair.append(word: UInt64(2 * call.arguments[field].byteCount + half), length: 8)
                pair.append(call.arguments[field])
                pair.append(call.arguments[field + 1])
                sums[half] &+= Kernels.xxh3(pair.bytes)
            }
        }
        pair.removeAll()
        for sum in sums { pair.append(word: sum, length: 8) }
        return ProducerRecord(producer: producer, message: pair.bytes.copied(), id: .zero)
    }

    /// Replicas learn the count with the next record.
    static func countDuplicate(_ prior: ProducerPrior, in stream: inout CollectionRef, on shard: inout Shard)
        throws(CommandError)
    {
        guard var settings = prior.settings, settings.duplicates < .max else { return }
        settings.duplicates += 1
        try shard.put(.producerSettings, settings.bytes, in: &stream)
    }

    /// Call before adding the entry, so that no entry is added without its record.
    static func admit(
        _ record: ProducerRecord, _ call: borrowing Call, to stream: inout CollectionRef,
        on shard: inout Shard
    ) throws(CommandError) {
        var bytes = 6 * (record.producer.count + record.message.count) + 128
        for index in 1..<call.arguments.count { bytes += call.arguments[index].byteCount }
        guard shard.admit(bytes: bytes, elements: call.arguments.count + 4, to: &stream) else {
            throw .outOfMemory
        }
    }

    static func remember(
        _ record: ProducerRecord, over old: ProducerPrior, in stream: inout CollectionRef,
        _ call: borrowing Call,
        on shard: inout Shard, journal: inout Records
    ) throws(CommandError) {
        var settings = old.settings ?? ProducerSettings(limits: shard.idempotenceLimits)
        if settings.added < .max { settings.added += 1 }
        try apply(ProducerNote(settings, record), over: old, to: &stream, call, on: &shard, journal: &journal)
    }

    /// Other limits than before make the stream forget all messages, as in Redis.
    static func apply(
        _ note: ProducerNote, over old: ProducerPrior, to stream: inout CollectionRef,
        _ call: borrowing Call,
        on shard: inout Shard, journal: inout Records
    ) throws(CommandError) {
        let limits = note.settings.limits
        var known = old.id
        if old.settings?.limits != limits {
            known = nil
            for prefix in [StreamKey.messages, .messagesByProducer, .messagesByAge] {
                shard.removeAll(under: prefix, from: &stream)
            }
        }
        try shard.put(.producerSettings, note.settings.bytes, in: &stream)
        journal.record(4) {
            $0.bulk("XACK" as StaticString)
            $0.bulk(call.key)
            $0.bulk(name: note.bytes)
            $0.bulk(StreamID.zero)
        }
        guard let record = note.record else { return }
        if let known, known != record.id {
            shard.forget(
                ProducerRecord(producer: record.producer, message: record.message, id: known), in: &stream)
        }
        // By the entry's time, so that a replica or a reload removes the same records.
        let time = UnixMillis(rawValue: min(call.now.rawValue, Int64(clamping: record.id.millis)))
        for _ in 0..<purgedMax {
            guard let rank = shard.view(of: stream).firstRank(under: .messagesByAge),
                shard.view(of: stream).id(ofRecordAt: rank) < limits.firstKnownID(at: time)
            else { break }
            shard.forget(shard.view(of: stream).producerRecord(at: rank), in: &stream)
        }
        // A record that is repeated stays where it is.
        guard known != record.id else { return }
        let own = shard.view(of: stream).ranks(under: .messagesByProducer.adding(record.producer))
        if own.count >= limits.count {
            shard.forget(shard.view(of: stream).producerRecord(at: own.lowerBound), in: &stream)
        }
        var outcome = PutOutcome.added
        record.forEachElement { key, value in
            if outcome != .noRoom { outcome = shard.put(key, bytes: value, in: &stream) }
        }
        try outcome.checked()
    }
}

extension IdempotenceLimits {
    /// Records of earlier entries have expired.
    fileprivate func firstKnownID(at now: UnixMillis) -> StreamID {
        StreamID(UInt64(clamping: now.rawValue - 1000 * Int64(seconds) + 1), 0)
    }
}

/// What a stream has when a message arrives.
struct ProducerPrior {
    let settings: ProducerSettings?
    /// The entry that the same message of the same producer became.
    let id: StreamID?

    /// `id`, unless that is too long ago.
    func knownID(at now: UnixMillis) -> StreamID? {
        guard let id, let limits = settings?.limits else { return nil }
        return id >= limits.firstKnownID(at: now) ? id : nil
    }
}

extension CollectionView {
    func prior(to record: ProducerRecord?) -> ProducerPrior {
        guard let record else { return ProducerPrior(settings: producerSettings, id: nil) }
        return ProducerPrior(
            settings: producerSettings, id: id(ofMessage: record.message, from: record.producer))
    }

    /// How many producers and messages have records that have not expired.
    func knownCounts(_ limits: IdempotenceLimits, at now: UnixMillis) -> (producers: Int, messages: Int) {
        var (rest, producers, messages) = (ranks(under: .messagesByProducer), 0, 0)
        while let first = rest.first {
            let prefix = StreamKey.messagesByProducer.adding(producerRecord(at: first).producer)
            let end = ranks(under: prefix).upperBound
            let known = end - rank(of: prefix.adding(limits.firstKnownID(at: now)))
            (rest, producers, messages) = (end..<rest.upperBound, producers + min(known, 1), messages + known)
        }
        return (producers, messages)
    }
}

extension Shard {
    fileprivate mutating func forget(_ record: ProducerRecord, in stream: inout CollectionRef) {
        record.forEachElement { key, _ in remove(key, from: &stream) }
    }
}
