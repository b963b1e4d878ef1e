import Keyspace

/// The most that the keys have taken, of the node and of its limited key group, measured before each command and after each turn.
final class MemoryRecord {
    private struct Sample {
        var (bytes, groupBytes) = (0, 0)
        var request: Request?
    }

    /// 0 for none.
    var (limit, groupLimit) = (0, 0)
    /// The limits have been lifted.
    var isOver = false
    private var samples: [Int: Sample] = [:]
    private var (bytes, groupBytes) = (0, 0)
    private var (peak, groupPeak) = (0, 0)
    private var growthMax = 0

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
        }
        samples[core] = new
        (bytes, groupBytes) = (bytes + new.bytes - old.bytes, groupBytes + new.groupBytes - old.groupBytes)
        (peak, groupPeak) = (max(peak, bytes), max(groupPeak, groupBytes))
    }

    /// Each core may add one request's growth to a limit, and to the 64th of it that a write does not wait for.
    /// - Parameter waitingBytes: the most that unanswered requests have carried. What has been admitted is stored.
    func judge(cores: Int, waitingBytes: Int) throws(Finding) {
        for (name, most, peak) in [("the node", limit, peak), ("the key group", groupLimit, groupPeak)]
        where most > 0 {
            guard peak > most + most / 64 + cores * growthMax + waitingBytes else { continue }
            throw Finding(
                .limit,
                "\(name) has held \(peak) bytes under a limit of \(most), though no request added more than \(growthMax)"
            )
        }
    }
}
