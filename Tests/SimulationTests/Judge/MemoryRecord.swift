import Commands
import Keyspace

/// The most that the keys have taken, of the node and of its limited key group, measured before each command and after each turn.
final class MemoryRecord {
    private struct Sample {
        var (bytes, groupBytes) = (0, 0)
        var request: Request?
    }

    /// 0 for none.
    var (limit, groupLimit) = (0, 0)
    var groupKeys: Set<Int> = []
    /// The limits have been lifted.
    var isOver = false
    private var samples: [Int: Sample] = [:]
    private var (bytes, groupBytes) = (0, 0)
    private var (peak, groupPeak) = (0, 0)
    private var growthMax = 0
    /// What scripts have added above a limit with nothing left to evict, after a write that needs no memory under it. Redis lets those go on too.
    private var unrefusable = 0
    /// The requests that have most recently made a shard grow, now and at each peak.
    private var (growers, peakGrowers, groupPeakGrowers) = ([Request](), [Request](), [Request]())

    /// - Parameter request: the one that runs next on this shard.
    func sample(_ shard: borrowing Shard, of core: Int, before request: Request?) {
        guard limit > 0 || groupLimit > 0, !isOver else { return }
        let old = samples[core] ?? Sample()
        let new = Sample(
            bytes: shard.usedBytes, groupBytes: groupLimit > 0 ? shard.footprint(ofGroup: 1).bytes : 0,
            request: request ?? old.request)
        if let last = old.request, new.bytes > old.bytes {
            last.growth += new.bytes - old.bytes
            growthMax = max(growthMax, last.growth)
            let isFull = (1..<max(1, bytes)).contains(limit) && shard.evictableCount == 0
            let isGroupFull =
                (1..<max(1, groupBytes)).contains(groupLimit) && shard.evictableCount(of: .group(1)) == 0
            if isFull && last.isUnrefusableScript(on: nil)
                || isGroupFull && last.isUnrefusableScript(on: groupKeys)
            {
                unrefusable += new.bytes - old.bytes
            }
            growers = growers.filter { $0 !== last }.suffix(7) + [last]
        }
        samples[core] = new
        (bytes, groupBytes) = (bytes + new.bytes - old.bytes, groupBytes + new.groupBytes - old.groupBytes)
        if bytes > peak { (peak, peakGrowers) = (bytes, growers) }
        if groupBytes > groupPeak { (groupPeak, groupPeakGrowers) = (groupBytes, growers) }
    }

    func notePause() { for request in growers { request.hasMetPause = true } }

    /// Each core may add one request's growth to a limit, and to the 64th of it that a write does not wait for.
    /// - Parameter waitingBytes: the most that unanswered requests have carried. What has been admitted is stored.
    func judge(cores: Int, waitingBytes: Int) throws(Finding) {
        let limits = [
            ("the node", limit, peak, peakGrowers),
            ("the key group", groupLimit, groupPeak, groupPeakGrowers),
        ]
        for (name, most, peak, growers) in limits where most > 0 {
            // A value that moves between two shards is on both for a moment.
            let moving =
                growers.filter { $0.operations.contains(where: \.template.command.isRename) }.last?.growth
                ?? 0
            // Writes that have waited for their keys cannot wait again, and those keys may be all that their core could evict.
            // During a pause no other core evicts for them.
            let cannotWait = growers.contains {
                $0.hasMetPause || $0.hasMetLock || $0.operations.contains { $0.time?.lateMillis ?? 0 > 0 }
            }
            let excused = waitingBytes + unrefusable + moving + (cannotWait ? most / 8 : 0)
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
