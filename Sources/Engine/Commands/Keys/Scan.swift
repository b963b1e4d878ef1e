import Keyspace
import Wire

extension Keys {
    /// SCAN cursor [MATCH pattern] [COUNT count] [TYPE type] on one shard: a step from the shard's own cursor.
    static func scan(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let request = try ScanRequest(checking: call.arguments)
        var keys = ReplyWriter(version: reply.version)
        keys.limit = reply.limit - reply.buffer.count
        var found = 0
        let next = request.step(call, from: request.cursor, on: &shard, keys: &keys, found: &found)
        if keys.isOverLimit { return reply.exceedLimit() }
        ScanRequest.finish(cursor: next, keys: keys.buffer.bytes, found: found, reply: &reply)
    }
}

/// What a SCAN asks for, and the form of its answer.
///
/// A node of several shards takes the shard from the cursor in a coding of its own, sends that shard the same SCAN with
/// the shard's own cursor, and when that answers 0 goes on with the next shard's cursor 0. What they found together is one
/// reply.
package struct ScanRequest: BitwiseCopyable {
    /// Where to go on, as the client sent it; 0 starts a walk.
    package let cursor: UInt64
    /// How many keys to look at, about.
    package private(set) var count: Int64 = 10
    private var patternIndex = 0
    private var typeIndex = 0

    /// Reads a request that has been found good before.
    package init?(_ arguments: borrowing Arguments) {
        do throws(CommandError) { try self.init(checking: arguments) } catch { return nil }
    }

    /// Reads the request, or answers what is wrong with it.
    package init?(_ call: borrowing Call, reply: inout ReplyWriter) {
        do throws(CommandError) {
            try self.init(checking: call.arguments)
        } catch {
            error.write(for: call, reply: &reply)
            return nil
        }
    }

    init(checking arguments: borrowing Arguments) throws(CommandError) {
        guard let cursor = Self.cursor(arguments[1]) else { throw .invalidCursor }
        self.cursor = cursor
        var index = 2
        while index < arguments.count {
            let word = arguments[index]
            if word.spells("novalues") { throw .misplacedNoValues }
            guard index + 1 < arguments.count else { throw .syntax }
            if word.spells("count") {
                guard let count = Decimal.parse(arguments[index + 1]) else { throw .notInteger }
                guard count >= 1 else { throw .syntax }
                self.count = count
            } else if word.spells("match") {
                patternIndex = index + 1
            } else if word.spells("type") {
                typeIndex = index + 1
            } else {
                throw .syntax
            }
            index += 2
        }
    }

    /// Looks at about `count` keys, appends those that match to `keys` as bulks and their number to `found`.
    /// - Returns: the cursor to go on with, 0 when the shard has been walked through.
    func step(
        _ call: borrowing Call, from cursor: UInt64, on shard: inout Shard, keys: inout ReplyWriter,
        found: inout Int
    ) -> UInt64 {
        let pattern = KeyPattern(at: patternIndex, of: call.arguments)
        let (arguments, typeIndex) = (call.arguments, typeIndex)
        return shard.scan(in: call.database, from: cursor, count: Int(count), at: call.now) { key, kind in
            guard pattern.matches(key), typeIndex == 0 || arguments[typeIndex].spells(kind.name) else {
                return true
            }
            keys.bulk(key)
            found += 1
            return !keys.isOverLimit
        }
    }

    /// Writes the reply: the cursor to go on with, and the keys, `found` bulks.
    package static func finish(cursor: UInt64, keys: RawSpan, found: Int, reply: inout ReplyWriter) {
        reply.array(2)
        if let small = Int64(exactly: cursor) {
            reply.bulk(integer: small)
        } else {
            reply.bulk(String(cursor))
        }
        reply.array(found)
        reply.raw(keys)
    }

    /// A cursor as C reads it: a sign and leading zeros are allowed, and nothing at all is zero.
    static func cursor(_ text: RawSpan) -> UInt64? {
        let text = text.cString(atMost: text.byteCount)
        guard !text.isEmpty else { return 0 }
        let isNegative = text.byte(at: 0) == UInt8(ascii: "-")
        let start = isNegative || text.byte(at: 0) == UInt8(ascii: "+") ? 1 : 0
        guard start < text.byteCount else { return nil }
        var value: UInt64 = 0
        for index in start..<text.byteCount {
            let digit = text.byte(at: index) &- UInt8(ascii: "0")
            let (tens, overflows) = value.multipliedReportingOverflow(by: 10)
            let (sum, overflowsToo) = tens.addingReportingOverflow(UInt64(digit))
            guard digit < 10, !overflows, !overflowsToo else { return nil }
            value = sum
        }
        return isNegative ? 0 &- value : value
    }
}
