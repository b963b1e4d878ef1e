import Keyspace
import Wire

// Comparing a string before it is changed. A removal is journaled as DEL.
extension Strings {
    /// DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]
    static func delex(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard call.arguments.count == 2 || call.arguments.count == 4 else { throw .oddPairs }
        guard let id = shard.write(call) else { return reply.integer(0) }
        if call.arguments.count == 4 {
            guard shard.kind(of: id) == .string else {
                throw .message("ERR Key should be of string type if conditions are specified")
            }
            guard let comparison = ValueComparison(call.arguments[2]) else {
                throw .message("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
            }
            guard try comparison.holds(for: shard.value(of: id), call.arguments[3]) else {
                return reply.integer(0)
            }
        }
        shard.remove(id, in: call.database)
        shard.notify("del", .generic, call)
        reply.integer(1)
    }

    /// DELIFEQ key value
    static func delifeq(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard let id = try shard.writeString(call), shard.value(of: id).isEqual(to: call.arguments[2]) else {
            return reply.integer(0)
        }
        shard.remove(id, in: call.database)
        shard.notify("del", .generic, call)
        reply.integer(1)
    }

    /// DIGEST key
    static func digest(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard let id = try shard.readString(call) else { return reply.null() }
        let digits = hexadecimalDigest(of: shard.value(of: id))
        reply.bulk(digits.span.raw)
    }
}

extension ValueComparison {
    /// It holds for a key that does not exist.
    var isNegated: Bool { self == .unequal || self == .unequalDigest }

    func holds(for value: RawSpan, _ argument: RawSpan) throws(CommandError) -> Bool {
        if self == .equal || self == .unequal { return value.isEqual(to: argument) != isNegated }
        guard argument.byteCount == 16 else {
            throw .message("ERR must be exactly 16 hexadecimal characters")
        }
        let digits = hexadecimalDigest(of: value)
        for place in digits.indices {
            let byte = argument.byte(at: place)
            if (byte &- UInt8(ascii: "A") < 26 ? byte | 0x20 : byte) != digits[place] { return isNegated }
        }
        return !isNegated
    }
}

/// A value's XXH3 hash as 16 digits in lower case, which DIGEST, IFDEQ and IFDNE use.
private func hexadecimalDigest(of value: RawSpan) -> [16 of UInt8] {
    let hash = Kernels.xxh3(value)
    return [16 of UInt8] { place in
        let digit = UInt8(hash >> UInt64(60 - 4 * place) & 15)
        return digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
    }
}
