import Keyspace
import Wire

// What the commands on lists, sets and sorted sets share.

/// One end of a list or a sorted set.
enum End {
    case front, back

    /// By its name in a request.
    @inline(__always)
    init(_ word: RawSpan, front: StaticString = "left", back: StaticString = "right") throws(CommandError) {
        self = word.spells(front) ? .front : .back
        guard self == .front || word.spells(back) else { throw .syntax }
    }

    /// The ranks of up to `count` elements at this end.
    func ranks(_ count: Int, of total: Int) -> Range<Int> {
        self == .front ? 0..<min(count, total) : total - min(count, total)..<total
    }
}

/// The ranks that two indices include; negative ones count from the end.
func rankRange(from start: Int64, through stop: Int64, of count: Int) -> Range<Int> {
    let first = max(start < 0 ? count + Int(start) : Int(start), 0)
    let last = min(stop < 0 ? count + Int(stop) : Int(stop), count - 1)
    return first <= last ? first..<last + 1 : 0..<0
}

extension Call {
    /// An argument that must be an integer of at least `least`.
    func count(
        at index: Int, atLeast least: Int64 = 0,
        else error: StaticString = "ERR value is out of range, must be positive"
    ) throws(CommandError) -> Int {
        guard let count = Decimal.parse(arguments[index]), count >= least else { throw .message(error) }
        return Int(count)
    }

    /// An argument that must be an integer whose sign is an option.
    func signedCount(at index: Int) throws(CommandError) -> Int {
        let count = try integer(at: index)
        guard count != .min else {
            throw .message(
                "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")
        }
        return Int(count)
    }
}

extension CollectionView {
    /// Writes elements as bulk strings, without a header.
    func writeMembers(in ranks: Range<Int>, reversed: Bool = false, to reply: inout ReplyWriter) {
        forEach(in: ranks, reversed: reversed) { element in
            reply.bulk(element.key)
            return !reply.isOverLimit
        }
    }
}

extension Shard {
    /// The event of a removal, and `del` if it has left nothing.
    @inline(__always)
    mutating func notifyRemoval(
        _ name: StaticString, _ kind: KeyEventClasses, from collection: CollectionRef, _ call: borrowing Call,
        key: Int = 1
    ) {
        notify(name, kind, call, key: key)
        if !collection.exists { notify("del", .generic, call, key: key) }
    }
}

extension KeyWrite {
    /// Replaces a key with a command's result; an empty result removes it.
    static func storing(
        _ image: CollectionImage, at keyIndex: Int, of call: borrowing Call, event: StaticString,
        _ kind: KeyEventClasses
    ) -> KeyWrite {
        replacing(keyIndex, of: call) { call, shard throws(CommandError) in
            guard image.count > 0 else {
                guard let id = shard.find(call, key: keyIndex, .peek) else { return }
                shard.remove(id, in: call.database)
                return shard.notify("del", .generic, call, key: keyIndex)
            }
            let key = call.arguments[keyIndex]
            let outcome = shard.store(
                image, key, shard.hash(key), in: call.database, expiry: .clear, at: call.now)
            guard outcome == .stored else { throw .outOfMemory }
            shard.notify(event, kind, call, key: keyIndex)
        }
    }
}
