import Keyspace
import Wire

/// What a blocking command waits for. It takes the place of the command's reply, so it returns to the client's core by
/// whichever way that reply would have, and never reaches the client.
///
///     | 0 | kind | needsAllKeys | endsWithKey | first key | end of keys | timeout | index, length, bytes ...
package struct Wait: Sendable {
    /// The command is retried when one of the keys has been written and is of this kind.
    package let kind: ValueKind
    /// Argument indices.
    package let keys: Range<Int>
    /// 0: for ever.
    package let timeoutMillis: Int64
    /// Arguments that a retry has in place of the original ones.
    package let replacements: [Int: [UInt8]]
    /// A retry needs the keys of all cores, not only those beside the one that was written.
    package let needsAllKeys: Bool
    /// It is also retried when a key is gone or of another kind.
    package let endsWithKey: Bool

    init(
        for kind: ValueKind, keys: Range<Int>, timeoutMillis: Int64, replacing: [Int: [UInt8]] = [:],
        needsAllKeys: Bool = false, endsWithKey: Bool = false
    ) {
        (self.kind, self.keys, self.timeoutMillis, replacements) = (kind, keys, timeoutMillis, replacing)
        (self.needsAllKeys, self.endsWithKey) = (needsAllKeys, endsWithKey)
    }

    /// Nil for an ordinary reply: none begins with a zero byte.
    package init?(reply: RawSpan) {
        guard reply.byteCount >= 28, reply.byte(at: 0) == 0, let kind = ValueKind(rawValue: reply.byte(at: 1))
        else { return nil }
        var (replacements, offset) = ([Int: [UInt8]](), 28)
        while offset < reply.byteCount {
            let end = offset + 16 + Int(reply.word(at: offset + 8))
            replacements[Int(reply.word(at: offset))] = reply.extracting(offset + 16..<end).copied()
            offset = end
        }
        self.init(
            for: kind, keys: Int(reply.word(at: 4))..<Int(reply.word(at: 12)),
            timeoutMillis: Int64(reply.word(at: 20)), replacing: replacements,
            needsAllKeys: reply.byte(at: 2) != 0, endsWithKey: reply.byte(at: 3) != 0)
    }
}

extension ReplyWriter {
    /// In place of a reply; only if the call `mayBlock`.
    mutating func block(_ wait: Wait) {
        buffer.append(
            [0, wait.kind.rawValue, wait.needsAllKeys ? 1 : 0, wait.endsWithKey ? 1 : 0] as [UInt8])
        for number in [wait.keys.lowerBound, wait.keys.upperBound, Int(wait.timeoutMillis)] {
            buffer.append(word: UInt64(number), length: 8)
        }
        for (index, bytes) in wait.replacements {
            buffer.append(word: UInt64(index), length: 8)
            buffer.append(word: UInt64(bytes.count), length: 8)
            buffer.append(bytes)
        }
    }
}

extension CallFlags {
    /// Whoever runs the call understands a `Wait` in place of the reply.
    package static var mayBlock: CallFlags { CallFlags(rawValue: 1 << 4) }
    /// The call has blocked before.
    package static var retries: CallFlags { CallFlags(rawValue: 1 << 5) }
}

extension Call {
    var mayBlock: Bool { flags.contains(.mayBlock) }
    var isRetry: Bool { flags.contains(.retries) }

    /// An argument that must be a time-out in seconds, as milliseconds; 0 is for ever.
    func timeoutMillis(at index: Int) throws(CommandError) -> Int64 {
        guard let seconds = FloatText.parse(arguments[index]) else {
            throw .message("ERR timeout is not a float or out of range")
        }
        let millis = (seconds * 1000).rounded(.up)
        guard millis >= 0 else { throw .message("ERR timeout is negative") }
        guard let whole = Int64(exactly: millis), whole <= .max - now.rawValue else {
            throw .message("ERR timeout is out of range")
        }
        return whole
    }
}

extension CommandID {
    /// Whether this request, of a command with the flag `blocking`, may wait for a key.
    package func blocks(_ arguments: borrowing Arguments) -> Bool {
        guard let body = CommandBody.all[Int(rawValue)] else { return false }
        return body.blocks?(arguments) ?? true
    }
}

extension Shard {
    /// The call has written: clients that are blocked on its keys get another try.
    @inline(__always)
    mutating func wakeWaiters(of call: borrowing Call) {
        if !awaited.isEmpty { noteWrites(of: call) }
    }

    @inline(never)
    private mutating func noteWrites(of call: borrowing Call) {
        let keys = call.keyIndices
        if keys.isEmpty { awaited.noteWriteToAll() }
        for index in keys { awaited.noteWrite(hash(call.arguments[index])) }
    }
}
