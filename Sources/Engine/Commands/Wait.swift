import Durability
import Keyspace
import Wire

/// What a blocking command waits for. The command leaves it in its `ReplyWriter` instead of a reply.
@usableFromInline
package final class Wait: Sendable {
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
    /// The argument index of XREADGROUP's group.
    let groupIndex: Int?
    /// The idle time of XREADGROUP CLAIM.
    let claimMillis: Int64?
    /// The command cannot tell its answer yet. It is retried at once, and its time-out has to wait.
    package let isPreparing: Bool
    /// The command has no BLOCK, so it is answered also if its client has closed its side.
    package let onlyPrepares: Bool

    /// It is also retried when a key is gone or of another kind.
    package var endsWithKey: Bool { groupIndex != nil }

    init(
        for kind: ValueKind, keys: Range<Int>, timeoutMillis: Int64, replacing: [Int: [UInt8]] = [:],
        needsAllKeys: Bool = false, groupIndex: Int? = nil, claimMillis: Int64? = nil,
        isPreparing: Bool = false, onlyPrepares: Bool = false
    ) {
        (self.isPreparing, self.onlyPrepares) = (isPreparing, onlyPrepares)
        (self.kind, self.keys, self.timeoutMillis, replacements) = (kind, keys, timeoutMillis, replacing)
        (self.needsAllKeys, self.groupIndex, self.claimMillis) = (needsAllKeys, groupIndex, claimMillis)
    }

    /// Whether one of the keys gives a reason to retry the command. Much cheaper than the retry.
    /// - Parameters:
    ///   - entry: what the key holds.
    ///   - arguments: with the replacements.
    package func isMet(by entry: EntryID?, key: Int, of arguments: Arguments, on shard: borrowing Shard)
        -> Bool
    {
        guard let entry, shard.kind(of: entry) == kind else { return endsWithKey }
        guard kind == .stream else { return true }
        let stream = shard.view(of: entry)
        let last =
            if let groupIndex { stream.group(arguments[groupIndex].copied())?.lastID } else {
                StreamID(parsing: arguments[key + keys.count])
            }
        // Without its group, the retry ends the wait with an error. With `+`, it takes any entry.
        guard let last else { return true }
        guard last < stream.header.lastID, let first = last.next else { return false }
        return !stream.ranks(under: .entries, from: first).isEmpty
    }
}

extension ReplyWriter {
    /// In place of a reply; only if the call `mayBlock`.
    mutating func block(_ wait: Wait) { deferral = wait }

    /// What the command that has just run waits for; nil if it has replied.
    @inlinable package mutating func takeWait() -> Wait? { deferral.take() as? Wait }
}

extension CallFlags {
    /// Whoever runs the call understands a `Wait` in place of the reply.
    @inlinable package static var mayBlock: CallFlags { CallFlags(rawValue: 1 << 4) }
    /// The call may come more than once: it has blocked before, or is a shard's part of RANDOMKEY.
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

    /// False for frequent writes that give no waiter anything to take: they neither add elements, nor move a group back, nor
    /// remove a stream or a group.
    package var mayEndWaits: Bool {
        switch self {
        case .blpop, .brpop, .blmpop, .lmpop, .lpop, .rpop, .bzpopmin, .bzpopmax, .bzmpop, .zmpop, .zpopmin,
            .zpopmax,
            .xreadgroup, .xack, .xackdel, .xautoclaim, .xdel, .xdelex, .xtrim:
            false
        default: true
        }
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
        guard call.command.mayEndWaits else { return }
        let keys = call.keyIndices
        if keys.isEmpty { awaited.noteWriteToAll() }
        for index in keys { awaited.noteWrite(hash(call.arguments[index])) }
    }
}
