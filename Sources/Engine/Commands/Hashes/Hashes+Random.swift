import Keyspace
import Wire

extension Hashes {
    /// HRANDFIELD key [count [WITHVALUES]]
    static func hrandfield(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let (count, withValues) = try randomOptions(call)
        var hash = try shard.readCollection(.hash, call)
        var passed = 0
        try pickFields(
            of: shard.view(of: hash), count: count, withValues: withValues, call, reply: &reply,
            passed: &passed)
        shard.expireFields(of: &hash, afterPassing: passed)
    }

    /// - Parameter passed: the expired fields that it has stepped over. One that is drawn counts as eight, which take as long.
    private static func pickFields(
        of view: CollectionView, count: Int?, withValues: Bool, _ call: borrowing Call,
        reply: inout ReplyWriter,
        passed: inout Int
    ) throws(CommandError) {
        let size = view.liveCount
        guard size > 0 else { return count == nil ? reply.null() : reply.emptyArray() }
        var (total, isPaired) = (1, false)
        if let count {
            // Repetitions can make a reply of any length out of one field.
            guard count >= -call.stringLengthMax / (view.byteCount / view.count + 8) else { throw outOfRange }
            (total, isPaired) = (count < 0 ? -count : min(count, size), withValues && reply.version == .v3)
            reply.array(withValues && !isPaired ? 2 * total : total)
        }
        // An expired field is drawn again. Where that would take longer, the others are listed first.
        var live: [(field: [UInt8], value: [UInt8])] = []
        if size < view.count / 16, total > size / 8 || size < 1024 && view.passedCount == 0 {
            passed = view.passedCount
            view.forEachLive {
                live.append(($0.key.copied(), withValues ? $0.value.copied() : []))
                return true
            }
        }
        func write(_ field: RawSpan, _ value: RawSpan) {
            if isPaired { reply.array(2) }
            reply.bulk(field)
            if withValues { reply.bulk(value) }
            total -= 1
        }
        let (places, repeats, takesAll) = (
            live.isEmpty ? view.count : size, count ?? -1 < 0, count ?? 0 >= size
        )
        var random = Picks(state: call.random)
        // A shuffle that stops early and remembers only the places that it has changed.
        var (moved, drawn) = ([Int: Int](), 0)
        while total > 0, !reply.isOverLimit {
            var pick = takesAll ? drawn : random.next(below: places - (repeats ? 0 : drawn))
            if !takesAll, !repeats {
                let last = places - 1 - drawn
                pick = moved.updateValue(moved[last] ?? last, forKey: pick) ?? pick
            }
            drawn += 1
            if !live.isEmpty {
                let (field, value) = live[pick]
                write(field.span.raw, value.span.raw)
            } else if case let element = view[pick], !view.isExpired(element) {
                write(element.key, element.value)
            } else {
                passed += 8
            }
        }
    }

    private static var outOfRange: CommandError { .message("ERR value is out of range") }

    private static func randomOptions(_ call: borrowing Call) throws(CommandError) -> (
        count: Int?, withValues: Bool
    ) {
        guard call.arguments.count > 2 else { return (nil, false) }
        let count = try call.signedCount(at: 2)
        guard call.arguments.count > 3 else { return (count, false) }
        guard call.arguments.count == 4, call.arguments[3].spells("withvalues") else { throw .syntax }
        guard abs(count) <= .max / 2 else { throw outOfRange }
        return (count, true)
    }

    /// SplitMix64.
    private struct Picks {
        var state: UInt64

        mutating func next(below bound: Int) -> Int {
            state &+= 0x9E37_79B9_7F4A_7C15
            var mixed = (state ^ state >> 30) &* 0xBF58_476D_1CE4_E5B9
            mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
            return Int((mixed ^ mixed >> 31).multipliedFullWidth(by: UInt64(bound)).high)
        }
    }
}
