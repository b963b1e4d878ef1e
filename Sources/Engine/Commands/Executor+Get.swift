import Keyspace
import Wire

extension Call {
    /// A GET, GETS or LEASE.GET outside a transaction that waits for nothing. It leaves nothing in the journal.
    @inlinable package var isPlainGet: Bool {
        switch command {
        case .get, .gets, .leaseGet:
            flags.rawValue & (CallFlags.mayBlock.rawValue | CallFlags.holdsKeys.rawValue) == 0
        default: false
        }
    }

    /// Whether the call may pin its values through `Shard.pins`: an MGET, a Memcached retrieval, or a GET that is not plain.
    @inlinable package var pinsValues: Bool {
        switch command {
        case .get, .mget, .mcread, .mcalter: true
        // Without a data block it is an `mg` that may store a placeholder.
        case .mcstore: arguments.count == 4
        default: false
        }
    }
}

extension Executor {
    /// Runs a call that `isPlainGet`, for a caller that can send a large value from the shard.
    ///
    /// If a pin is returned, the reply lacks the value's bytes, which belong before its trailer. The caller must end the pin.
    package static func get(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) -> ValuePin? {
        shard.observe(call)
        do throws(CommandError) {
            guard case .get = call.command else { return try getWithNumber(call, on: &shard, reply: &reply) }
            var other: EntryID?
            if reply.shortString(call.key, call.hash, of: call, in: &shard, other: &other) { return nil }
            guard let id = other else {
                reply.null()
                return nil
            }
            guard shard.kind(of: id) == .string else { throw .wrongKind }
            return reply.value(of: id, in: &shard, mayPin: true)
        } catch {
            error.write(for: call, reply: &reply)
        }
        return nil
    }

    /// Runs one shard's keys of an MGET. Writes the values without an array header, and notes the length of each.
    package static func getEach(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter,
        lengths: inout MutableSpan<Int>
    ) {
        shard.observe(call)
        call.forEachHash(step: 1, in: &shard) { shard, index, hash in
            let start = reply.buffer.count
            reply.stringOrNull(at: index, hash, of: call, in: &shard)
            lengths[index &- 1] = reply.buffer.count &- start
            return true
        }
    }

    @inline(never)
    private static func getWithNumber(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) -> ValuePin? {
        if call.command == .gets { return try Versions.gets(call, on: &shard, reply: &reply, mayPin: true) }
        return try Leases.read(call, on: &shard, reply: &reply, mayPin: true)
    }
}

extension ReplyWriter {
    /// Writes one value of an MGET, or that of a GET in a transaction.
    @inline(__always)
    mutating func stringOrNull(_ found: EntryID?, in shard: inout Shard) {
        guard let id = found, shard.kind(of: id) == .string else { return null() }
        if let pin = value(of: id, in: &shard, mayPin: shard.pins != nil) { place(pin, of: &shard) }
    }

    /// Looks up one key of an MGET, and writes its value.
    @inline(__always)
    mutating func stringOrNull(at index: Int, _ hash: KeyHash, of call: borrowing Call, in shard: inout Shard)
    {
        var other: EntryID?
        if !shortString(call.arguments[index], hash, of: call, in: &shard, other: &other) {
            stringOrNull(other, in: &shard)
        }
    }

    /// Looks a key up and writes the usual value, or returns false: see `Shard.findShortString`.
    @inline(__always)
    fileprivate mutating func shortString(
        _ key: RawSpan, _ hash: KeyHash, of call: borrowing Call, in shard: inout Shard, other: inout EntryID?
    ) -> Bool {
        guard
            let value = shard.findShortString(
                key, hash, in: call.database, at: call.now, call.reading, other: &other)
        else { return false }
        bulk(value)
        return true
    }

    /// Notes a pin whose frame has just been written. Its bytes count against the limit, unless pins are free.
    mutating func place(_ pin: ValuePin, of shard: inout Shard) {
        shard.pins?.append(PlacedPin(pin, frameEnd: buffer.count))
        if limit != .max, !shard.arePinsFree { limit -= pin.byteCount }
    }

    /// Writes a string, or only its frame if a pin is returned.
    @inline(__always)
    fileprivate mutating func value(of id: EntryID, in shard: inout Shard, mayPin: Bool) -> ValuePin? {
        do {
            let value = shard.value(of: id)
            guard shard.prefersPin(for: value.byteCount, behind: buffer.count), mayPin,
                buffer.count &+ (shard.arePinsFree ? 0 : value.byteCount) <= limit
            else {
                bulk(value)
                return nil
            }
        }
        let pin = shard.pin(id)
        if let pin { bulkFrame(byteCount: pin.byteCount) } else { bulk(shard.value(of: id)) }
        return pin
    }

    /// The same, followed by a number or null that ends the reply.
    mutating func value(of id: EntryID, in shard: inout Shard, mayPin: Bool, then number: Int64?)
        -> ValuePin?
    {
        var pin = value(of: id, in: &shard, mayPin: mayPin)
        let frameEnd = buffer.count
        if let number { integer(number) } else { null() }
        pin?.trailerBytes += UInt8(buffer.count - frameEnd)
        return pin
    }
}
