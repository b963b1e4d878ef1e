import Commands
import Keyspace
import Reactor
import Wire

/// The most that the keys have taken, of the node and of its limited key group, measured before each command and after each turn.
final class MemoryRecord {
    private struct Sample {
        var (bytes, groupBytes) = (0, 0)
        var request: Request?
        /// The keys that the shard can evict, of all and in the group, and until when it had none.
        var evictable = [1, 1]
        var emptyUntil = [Instant.past, .past]
        /// How many keys the command that has begun since can remove. Its core may stall before the next sample.
        var removable = 0
    }

    /// 0 for none.
    var (limit, groupLimit) = (0, 0)
    var (evictsNothing, hasOnlyGroupLimit) = (false, false)
    /// Set under `largeLimits`. A small limit is no larger than what the requests under way may add, so its peak says nothing.
    var excessPercentMax: Int?
    /// A new limit takes what a group holds as an older excess, to which a burst may add its part again.
    var isGroupLimitReplaced = false
    /// Every core has many keys that the policy lets go.
    var canAlwaysEvict = false
    private static let still = Instant(nanoseconds: .max / 2)
    /// The limits have been lifted.
    var isOver = false
    private var samples: [Int: Sample] = [:]
    private var (bytes, groupBytes) = (0, 0)
    private var (peak, groupPeak) = (0, 0)
    private(set) var growthMax = 0

    /// - Parameter request: the one that runs next on this shard.
    /// - Returns: the change of the shard's size.
    func sample(_ shard: borrowing Shard, of core: Int, before request: Request?, at now: Instant) -> Int {
        guard limit > 0 || groupLimit > 0, !isOver else { return 0 }
        let old = samples[core] ?? Sample()
        let evictable = [
            limit > 0 ? shard.evictableCount : 1, groupLimit > 0 ? shard.evictableCount(of: .group(1)) : 1,
        ]
        let new = Sample(
            bytes: shard.usedBytes, groupBytes: groupLimit > 0 ? shard.footprint(ofGroup: 1).bytes : 0,
            request: request ?? old.request, evictable: evictable,
            emptyUntil: zip(evictable, old.emptyUntil).map { $0 == 0 ? Self.still : min($1, now) },
            removable: request?.removableKeyCount ?? 0)
        if let last = old.request, new.bytes > old.bytes {
            last.growth += new.bytes - old.bytes
            growthMax = max(growthMax, last.growth)
            noteSituation(
                "a shard grows while it counts the keys of its groups", if: shard.isRecountingGroups)
        }
        samples[core] = new
        (bytes, groupBytes) = (bytes + new.bytes - old.bytes, groupBytes + new.groupBytes - old.groupBytes)
        (peak, groupPeak) = (max(peak, bytes), max(groupPeak, groupBytes))
        return old.bytes == 0 ? 0 : new.bytes - old.bytes
    }

    /// Other cores learn within a turn that a core's last key has gone, and it may stall before its next sample.
    func noteVictim(_ name: [UInt8], on core: Int) {
        let counts = [limit > 0, groupLimit > 0 && name.starts(with: "s".utf8)]
        for scope in counts.indices where counts[scope] {
            samples[core]?.evictable[scope] -= 1
            if samples[core]?.evictable[scope] == 0 { samples[core]?.emptyUntil[scope] = Self.still }
        }
    }

    func judge(victim name: [UInt8]) throws(Finding) {
        guard evictsNothing || hasOnlyGroupLimit && !name.starts(with: "s".utf8) else { return }
        throw Finding(.victim, name.summary)
    }

    /// OOM needs a value that cannot fit, a limit under which no core has a key to evict, or a request that can store far more than it
    /// sends, on a core that may have none.
    func judge(refusalOf request: Request) throws(Finding) {
        let errors = request.replies.flatMap { $0.elements ?? [$0] }.filter { $0.errorCode != nil }
            .compactMap(\.text)
        guard !isOver, errors.contains(where: { $0.contains("OOM command") }), request.byteCount < 64 << 10
        else { return }
        // A core that stalls tells the others late.
        let since = Instant(nanoseconds: request.sent.instant.nanoseconds - 30_000_000)
        let isEmpty = (0..<2).contains { scope in
            samples.values.allSatisfy {
                $0.emptyUntil[scope] >= since
                    || [limit, groupLimit][scope] > 0 && $0.evictable[scope] <= $0.removable
            }
        }
        noteSituation("a write is refused because no key is left to evict", if: isEmpty && !evictsNothing)
        guard canAlwaysEvict || !evictsNothing && !isEmpty && !request.mayOutgrow else { return }
        throw Finding(.refusal, "\(request)")
    }

    func judgePeaks() throws(Finding) {
        guard let excessPercentMax else { return }
        let limits = [
            ("the node", limit, peak, 1),
            ("the key group", groupLimit, groupPeak, isGroupLimitReplaced ? 2 : 1),
        ]
        for (name, most, peak, times) in limits
        where most > 0 && peak * 100 > most * (100 + times * excessPercentMax) {
            throw Finding(.limit, "\(name) has held \(peak) bytes under a limit of \(most)")
        }
    }

    /// Whether the keys are above one of these limits, although some of them could go.
    func hasExcess(over limits: (node: Int, group: Int)) -> Bool {
        [(0, limits.node, bytes), (1, limits.group, groupBytes)].contains {
            (scope: Int, most: Int, used: Int) in
            !evictsNothing && most > 0 && used > most + most / 64
                && samples.values.contains { $0.evictable[scope] > 0 }
        }
    }
}

extension Request {
    fileprivate var removableKeyCount: Int {
        operations.filter(\.template.writes).map { $0.template.isForWholeShards ? .max : $0.keys.count }.max()
            ?? 0
    }

    fileprivate var mayOutgrow: Bool {
        if case .script = form { return true }
        if isGrowingBurst { return true }
        return operations.contains { $0.template.command.mayOutgrowRequest || $0.template.command == .append }
    }
}
