import CacheTables
import Durability
import Keyspace
import Wire

extension Keys {
    /// DUMP key
    static func dump(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter) {
        guard let id = shard.read(call) else { return reply.null() }
        DumpPayload.writeBulk(to: &reply) { payload in
            if shard.kind(of: id) == .string {
                DumpPayload.append(
                    string: shard.value(of: id), tag: shard.tag(of: id), tags: shard.tags(of: id),
                    compressing: true, to: &payload)
            } else {
                DumpPayload.append(shard.view(of: id), in: .redis, compressing: true, to: &payload)
            }
        }
    }

    /// RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds | FREQ frequency]
    static func restore(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) {
        var options = try RestoreOptions(call)
        if shard.write(call) != nil {
            guard options.replaces else { throw .busyKey }
            options.forgetUsage()
        }
        let ttl = try call.integer(at: 2)
        if ttl < 0 { throw .restoreTTL }
        let isWhole =
            call.flags.contains(.replays)
            ? DumpPayload.isWhole(propagated: call.arguments[3]) : DumpPayload.isWhole(call.arguments[3])
        guard isWhole else { throw .payloadFooter }
        var value = ByteBuffer()
        var collection: CollectionImage?
        var large = PartialValue(in: call.database, isLoad: false)
        defer { shard.discard(&large) }
        let plain = DumpPayload.plainString(in: call.arguments[3])
        if let outcome = DumpPayload.build(&large, from: call.arguments[3], in: &shard) {
            try check(outcome)
        } else if let outcome = DumpPayload.buildString(
            &large, from: call.arguments[3], key: call.key, expires: ttl != 0, in: &shard, at: call.now)
        {
            try check(outcome)
        } else if plain == nil, !DumpPayload.unpack(call.arguments[3], into: &value) {
            collection = DumpPayload.collection(in: call.arguments[3])
            guard collection != nil else { throw .payloadFormat }
        }
        let isString = large.isEmpty && collection == nil
        guard let tags = isString ? DumpPayload.tags(of: call.arguments[3]) : TagList() else {
            throw .payloadFormat
        }
        // As Redis: what overflows lies in the past.
        let due = UnixMillis(rawValue: ttl == 0 || options.isAbsolute ? ttl : ttl &+ call.start(ofTTL: ttl))
        if ttl != 0, call.isOver(due, on: shard) {
            if let id = shard.write(call) { shard.remove(id, in: call.database) }
            return reply.ok()
        }
        let expiry: ExpiryChange = ttl == 0 ? .clear : .at(due)
        if !large.isEmpty {
            try check(shard.store(&large, call.key, call.hash, expiry: ttl == 0 ? nil : due, at: call.now))
        } else if let collection {
            try check(
                shard.store(collection, call.key, call.hash, in: call.database, expiry: expiry, at: call.now))
        } else if let plain {
            let text = call.arguments[3].extracting(plain)
            try shard.store(
                text, .natural(for: text), expiry, tag: DumpPayload.tag(of: call.arguments[3]), tags: tags,
                for: call)
        } else {
            try shard.store(
                value.bytes, .natural(for: value.bytes), expiry, tag: DumpPayload.tag(of: call.arguments[3]),
                tags: tags, for: call)
        }
        noteUsage(options, call, on: &shard)
        reply.ok()
    }

    private static func check(_ outcome: LoadOutcome) throws(CommandError) {
        guard outcome == .stored else { throw outcome == .noRoom ? .outOfMemory : .payloadFormat }
    }

    /// What the caller knows of the key's use, as far as the policy in force keeps it.
    private static func noteUsage(_ options: RestoreOptions, _ call: borrowing Call, on shard: inout Shard) {
        guard let id = shard.find(call.key, call.hash, in: call.database, at: call.now, .peek) else { return }
        if let frequency = options.frequency { shard.setFrequency(of: id, frequency, at: call.now) }
        if let idle = options.idleSeconds {
            shard.setIdle(of: id, seconds: Int(clamping: idle), at: call.now)
        }
    }
}

extension CommandID {
    /// What the compressed strings in a request unpack to.
    package func unpackedBytes(in arguments: Arguments) -> Int {
        guard self == .restore || self == .restoreAsking, arguments.count > 3 else { return 0 }
        return DumpPayload.unpackedBytes(in: arguments[3])
    }
}

/// The words after RESTORE's payload.
struct RestoreOptions {
    private(set) var replaces = false
    private(set) var isAbsolute = false
    private(set) var idleSeconds: Int64?
    private(set) var frequency: UInt8?

    /// The key that is there goes, and how often it was used with it.
    mutating func forgetUsage() { frequency = frequency ?? Shard.frequencyOfNew }

    init(_ call: borrowing Call) throws(CommandError) {
        var index = 4
        while index < call.arguments.count {
            let word = call.arguments[index]
            let hasNext = index + 1 < call.arguments.count
            if word.spells("replace") {
                replaces = true
            } else if word.spells("absttl") {
                isAbsolute = true
            } else if word.spells("idletime"), hasNext, frequency == nil {
                index += 1
                let seconds = try call.integer(at: index)
                if seconds < 0 { throw .restoreIdleTime }
                idleSeconds = seconds
            } else if word.spells("freq"), hasNext, idleSeconds == nil {
                index += 1
                guard let value = UInt8(exactly: try call.integer(at: index)) else { throw .restoreFrequency }
                frequency = value
            } else {
                throw .syntax
            }
            index += 1
        }
    }
}
