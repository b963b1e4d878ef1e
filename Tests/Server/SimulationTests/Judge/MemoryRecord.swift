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
        /// The generation of the key groups under which the shard has counted all of its keys.
        var counted: Int?
    }

    /// 0 for none.
    var (limit, groupLimit) = (0, 0)
    /// The same after the run has lowered them.
    var lowered: (limit: Int, groupLimit: Int)?
    var (evictsNothing, hasOnlyGroupLimit) = (false, false)
    /// By core: the most that its clients have taken.
    private var clientBytes: [Int: Int] = [:]
    /// By core: the most that all keys have taken since the end of its last turn.
    private var turnPeaks: [Int: Int] = [:]
    /// Until when a limit was passed by a 16th.
    private var farOverUntil = Instant.past
    private static let still = Instant(nanoseconds: .max / 2)
    var groupKeys: Set<Int> = []
    /// The limits have been lifted.
    var isOver = false
    private var samples: [Int: Sample] = [:]
    private var (bytes, groupBytes) = (0, 0)
    private var (peak, groupPeak) = (0, 0)
    private(set) var growthMax = 0
    /// What scripts have added above a limit with nothing left to evict, after a write that needs no memory under it. Redis lets those go on too.
    private var unrefusable = 0
    /// What writes have added before all cores had counted their keys. Until then a group's size is unknown, and it can exceed its limit.
    private var addedDuringRecount = 0
    /// The requests that have most recently made a shard grow, now and at each peak.
    private var (growers, peakGrowers, groupPeakGrowers) = ([Request](), [Request](), [Request]())
    /// A renamed value is on two shards for a moment. These are the unanswered requests that have stored one, and their bytes at each peak.
    private var movers: [Request] = []
    private var (peakMoving, groupPeakMoving) = (0, 0)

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
            removable: request?.removableKeyCount ?? 0,
            counted: shard.isRecountingGroups ? nil : shard.keyGroupGeneration)
        if let last = old.request, new.bytes > old.bytes {
            last.growth += new.bytes - old.bytes
            growthMax = max(growthMax, last.growth)
            if samples.values.contains(where: { $0.counted == nil || $0.counted != old.counted }) {
                addedDuringRecount += new.bytes - old.bytes
            }
            let isFull = (1..<max(1, bytes)).contains(lowered?.limit ?? limit) && shard.evictableCount == 0
            let isGroupFull =
                (1..<max(1, groupBytes)).contains(lowered?.groupLimit ?? groupLimit)
                && shard.evictableCount(of: .group(1)) == 0
            if isFull && last.isUnrefusableScript(on: nil)
                || isGroupFull && last.isUnrefusableScript(on: groupKeys)
            {
                unrefusable += new.bytes - old.bytes
            }
            growers = growers.filter { $0 !== last }.suffix(7) + [last]
            movers.removeAll { $0 === last || $0.answeredAt != .max }
            if last.renames { movers.append(last) }
        }
        samples[core] = new
        (bytes, groupBytes) = (bytes + new.bytes - old.bytes, groupBytes + new.groupBytes - old.groupBytes)
        let moving = movers.reduce(0) { $0 + $1.growth }
        if bytes > peak { (peak, peakGrowers, peakMoving) = (bytes, growers, moving) }
        if groupBytes > groupPeak {
            (groupPeak, groupPeakGrowers, groupPeakMoving) = (groupBytes, growers, moving)
        }
        turnPeaks = turnPeaks.mapValues { max($0, bytes) }
        let least = lowered ?? (limit, groupLimit)
        let isFarOver = [(least.limit, clientBytes.values.reduce(bytes, +)), (least.groupLimit, groupBytes)]
            .contains {
                (most: Int, used: Int) in most > 0 && used > most + most / 16
            }
        farOverUntil = isFarOver ? Self.still : min(farOverUntil, now)
        return old.bytes == 0 ? 0 : new.bytes - old.bytes
    }

    /// At the end of a turn. The core may have counted its clients at any point of it, and evicted for them since.
    func noteClientBytes(_ count: Int, of core: Int, at now: Instant) {
        let keyBytes = turnPeaks.updateValue(0, forKey: core) ?? 0
        guard count > clientBytes[core] ?? 0 else { return }
        clientBytes[core] = count
        let most = lowered?.limit ?? limit
        if most > 0, clientBytes.values.reduce(keyBytes, +) > most + most / 16 {
            farOverUntil = max(farOverUntil, now)
        }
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
    /// sends while a limit is far behind.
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
        guard !evictsNothing, !isEmpty, !request.mayOutgrow || farOverUntil < since else { return }
        throw Finding(.refusal, "\(request)")
    }

    /// Each core may add one request's growth to a limit, and to the 64th of it that a write does not wait for.
    /// - Parameter waitingBytes: the most that unanswered requests have carried. What has been admitted is stored.
    func judge(cores: Int, waitingBytes: Int) throws(Finding) {
        let limits = [
            ("the node", limit, peak, peakGrowers, peakMoving, 0),
            ("the key group", groupLimit, groupPeak, groupPeakGrowers, groupPeakMoving, addedDuringRecount),
        ]
        for (name, most, peak, growers, moving, uncounted) in limits where most > 0 {
            let lastMoved = growers.last(where: \.renames)?.growth ?? 0
            // Their owners evict only from a 16th above the limit on, and refuse only after another. A core notes its size after the
            // request that has passed the first.
            let mayOutgrow = growers.contains(where: \.mayOutgrow)
            let excused =
                waitingBytes + unrefusable + uncounted + max(moving, lastMoved)
                + (mayOutgrow ? most / 8 + cores * growthMax : 0)
            guard peak > most + most / 64 + cores * growthMax + excused else { continue }
            throw Finding(
                .limit,
                "\(name) has held \(peak) bytes under a limit of \(most), though no request added more than \(growthMax)"
                    + growers.map { "\n  \($0.growth) bytes by \($0)" }.joined()
            )
        }
    }
}

extension Request {
    fileprivate var renames: Bool { operations.contains(where: \.template.command.isRename) }

    fileprivate var removableKeyCount: Int {
        operations.filter(\.template.writes).map { $0.template.isForWholeShards ? .max : $0.keys.count }.max()
            ?? 0
    }

    fileprivate var mayOutgrow: Bool {
        if case .script = form { return true }
        return operations.contains { $0.template.command.mayOutgrowRequest || $0.template.command == .append }
    }

    /// - Parameter keys: those under the limit; nil for all.
    fileprivate func isUnrefusableScript(on keys: Set<Int>?) -> Bool {
        guard case .script = form else { return false }
        return operations.dropLast().contains {
            $0.template.writes
                && (!CommandTable.profile(of: $0.template.command).flags.contains(.denyOOM)
                    || keys?.isDisjoint(with: $0.keys) == true)
        }
    }
}
