import ClusterAdmin
import Synchronization
import Wire

/// How the target is kept from expiring keys by its own clock. The stream lags, so it may still write to a key whose deadline has passed.
enum DeadlineRule: Sendable {
    /// No stream follows the copy, or the target's user may use neither of the others.
    case asTheyAre
    case importMode
    case postponed
}

/// For a target without import mode: every deadline is written about 1,100 years late, and set right by a `DeadlineRestorer`. That keeps their
/// order, for conditions such as GT and for `volatile-ttl`.
final class PostponedDeadlines: Sendable {
    /// Twice this is the latest deadline that Redis takes for a field.
    private static let delayMillis: Int64 = 1 << 45

    /// How many of the source's deadlines have looked like postponed ones.
    let shortenedCount = Atomic(0)
    let areInUse = Atomic(false)

    /// The deadline that the target has in the end. The value alone has to tell whether one is postponed, so a deadline between the
    /// years 3084 and 4199 becomes the last one before those.
    static func shortened(_ deadline: Int64) -> Int64 {
        original(of: deadline) == nil ? deadline : delayMillis - 1
    }

    func postpone(_ deadline: Int64) -> Int64 {
        guard deadline < 2 * Self.delayMillis else { return deadline }
        if deadline >= Self.delayMillis { shortenedCount.add(1, ordering: .relaxed) }
        areInUse.store(true, ordering: .relaxed)
        return max(1, Self.shortened(deadline)) + Self.delayMillis
    }

    /// Nil for a deadline that is not postponed.
    static func original(of time: Int64) -> Int64? {
        (delayMillis..<2 * delayMillis).contains(time) ? time - delayMillis : nil
    }

    /// Why the target's user could not set deadlines right; nil if it can. Changes nothing.
    static func obstacle(on shard: Layout.Shard, _ options: ImportOptions) throws -> String? {
        let pipe = try Pipe(toTarget: shard.primary, options)
        // A server checks permissions before it looks at the slot, and after it knows the command.
        let probes = [
            ["SCAN", "0", "COUNT", "1"], ["TYPE", "key"], ["PEXPIRETIME", "key"],
            ["HSCAN", "key", "0", "COUNT", "1"],
            ["HPEXPIRETIME", "key", "FIELDS", "1", "field"], ["PEXPIREAT", "key", "no time"],
        ]
        for probe in probes { pipe.add(probe) }
        var (left, denied) = (probes[...], [String]())
        try pipe.exchange(probes.count, {}) { reply in
            let name = left.removeFirst()[0]
            guard case .error = reply else { return }
            let isUnknown = reply.text.hasPrefix("ERR unknown") && name != "HPEXPIRETIME"
            if isUnknown || reply.text.hasPrefix("NOPERM") && reply.text.contains("command") {
                denied.append(name)
            }
        }
        return denied.isEmpty ? nil : "the target refuses \(denied.joined(separator: ", "))"
    }
}
