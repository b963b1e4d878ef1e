import Keyspace
import Memcached
import Wire

/// `get` and `gets` of one key, which need none of the state of an `ItemOperation`.
enum ItemRead {
    /// Whether an MCREAD is `gets` or `get`; nil if it is neither.
    @inline(__always)
    static func showsVersion(_ call: borrowing Call) -> Bool? {
        guard call.command == .mcread, call.arguments.count <= 4 else { return nil }
        let verb = call.arguments[2]
        return verb.spells("get", foldingCase: false)
            ? false : verb.spells("gets", foldingCase: false) ? true : nil
    }

    @inline(__always)
    static func execute(
        _ call: borrowing Call, showsVersion: Bool, on shard: inout Shard, reply: inout ReplyWriter
    )
        throws(CommandError)
    {
        if call.mayBlock, Stampede.intercepts(call, on: &shard, reply: &reply) {
            shard.itemCounts.gets.note(hit: false)
            return reply.noItem()
        }
        guard
            var item = shard.fetchItem(
                call.key, call.hash, in: call.database, at: call.now, touching: call.touches)
        else { return reply.noItem() }
        guard item.isString else { throw .wrongKind }
        var version: UInt64 = 0
        // A replica gives out no versions.
        if showsVersion, !shard.isReplica {
            guard let versioned = shard.version(of: item.id) else { throw .outOfMemory }
            (item.id, version) = versioned
        }
        reply.item(
            item.id, of: &shard, key: call.key, flags: item.clientFlags, version: showsVersion ? version : nil
        )
    }
}

extension Executor {
    /// Reads one more key of a `get`, which has been admitted with an earlier one. False if the key has to run as a call of its own, because
    /// somebody observes it. A pinned value is left in `shard.pins`.
    package static func getLaterItem(
        _ key: RawSpan, _ hash: KeyHash, in database: DatabaseIndex, at now: UnixMillis,
        on shard: inout Shard,
        reply: inout ReplyWriter
    ) -> Bool {
        guard shard.observation.countdown > 1 else { return false }
        shard.observation.countdown &-= 1
        guard let item = shard.fetchItem(key, hash, in: database, at: now, touching: true) else {
            reply.noItem()
            return true
        }
        if item.isString {
            reply.item(item.id, of: &shard, key: key, flags: item.clientFlags, version: nil, opensPins: true)
        } else {
            reply.error(CommandError.wrongKindText)
        }
        return true
    }
}

extension ReplyWriter {
    /// The response to a retrieval that has missed.
    @inline(__always)
    mutating func noItem() {
        // "$0", and CR LF twice
        if framing == .resp { buffer.append(word: 0x0A0D_0A0D_3024, length: 6) } else { framing = .resp }
    }

    /// The response to a retrieval that has found a value.
    /// - Parameter opensPins: the value may be pinned although `shard.pins` is nil.
    @inline(__always)
    mutating func item(
        _ id: EntryID, of shard: inout Shard, key: RawSpan, flags: UInt32, version: UInt64?,
        opensPins: Bool = false
    ) {
        let start = buffer.count
        do {
            let value = shard.value(of: id)
            let isBare = framing != .resp && !shard.prefersPin(for: value.byteCount, behind: start)
            guard !isBare || framing == .memcachedText else {
                BinaryResponse.writeHit(
                    key: key.extracting(first: framing == .memcachedBinaryWithKey ? key.byteCount : 0),
                    flags: flags,
                    value: value, cas: version ?? 0, into: &buffer)
                return framing = .resp
            }
            // "VALUE "
            buffer.append(word: 0x2045_554C_4156, length: 6)
            buffer.append(key)
            buffer.appendField(UInt64(flags))
            buffer.appendField(UInt64(truncatingIfNeeded: value.byteCount))
            if let version { buffer.appendField(min(version, UInt64(Int64.max))) }
            guard !isBare else {
                buffer.append(word: 0x0A0D, length: 2, lineBody: value)
                return framing = .resp
            }
        }
        buffer.append(word: 0x0A0D, length: 2)
        if opensPins { shard.pins = [] }
        endItem(from: start, showing: id, of: &shard)
    }

    /// Lines of the text protocol have been written from `start` on. Adds the value that follows them, and makes all of it one bulk
    /// string unless the client takes it bare.
    mutating func endItem(from start: Int, showing shown: EntryID?, of shard: inout Shard) {
        var length = buffer.count - start
        if let shown { length += shard.value(of: shown).byteCount + 2 }
        guard start + length <= limit else { return exceedLimit() }
        let prefersPin = shard.prefersPin(for: length, behind: start)
        let isBare = framing == .memcachedText && !prefersPin
        if isBare { framing = .resp } else { buffer.insertBulkHeader(length, at: start) }
        if prefersPin, shard.pins != nil, let shown, var pin = shard.pin(shown) {
            pin.trailerBytes = 4
            buffer.appendLine("\r\n")
            return place(pin, of: &shard)
        }
        if let shown { buffer.append(word: 0, length: 0, lineBody: shard.value(of: shown)) }
        if !isBare { buffer.append(word: 0x0A0D, length: 2) }
    }
}

extension ByteBuffer {
    /// A space and a number.
    @inline(__always)
    fileprivate mutating func appendField(_ number: UInt64) {
        guard number < 10_000_000 else {
            append(UInt8(ascii: " "))
            return Decimal.append(number, to: &self)
        }
        let (digits, count) = Decimal.shortText(number)
        append(word: 0x20 | digits << 8, length: count &+ 1)
    }

    /// Inserts `$length CR LF` without a temporary buffer on the heap.
    fileprivate mutating func insertBulkHeader(_ length: Int, at offset: Int) {
        var header = InlineArray<24, UInt8>(repeating: UInt8(ascii: "$"))
        (header[22], header[23]) = (0x0D, 0x0A)
        var (start, rest) = (21, UInt(length))
        repeat {
            header[start] = 48 &+ UInt8(truncatingIfNeeded: rest % 10)
            (start, rest) = (start - 1, rest / 10)
        } while rest > 0
        insert(header.span.raw.from(start), at: offset)
    }
}
