import Bounds
import Keyspace

/// A sample of each core's keys, and what follows from them: which cores hold the keys that one cache would evict. Pure.
///
/// A cache with a single shard evicts the worst key of each sample. With five keys in a sample, its victims come about evenly from the
/// worst fifth of all keys. The survey finds that fifth, and gives each core a share of the evictions in proportion to its keys in it.
///
///     score    better victims ◀────────────────────────────────────────────────
///     core 0   ██████████│███│██████                 share: what lies left of the first mark
///     core 1            █│█  │██████████████████     bar: no core evicts right of the second
///
/// Comparing only each core's next victim is not enough. Under LFU or S3-FIFO, a core that has only new keys would then always have the
/// best victim, and would evict its keys before they could be used again, while the other cores keep their new keys.
struct EvictionSurvey: Sendable {
    /// The terms on which the cores evict.
    struct Terms: Equatable {
        /// Keys that score below this one stay; nil if any may go.
        var bar: EvictionMark?
        /// The bytes of debt that are assigned to a core at a time. A larger key counts as only this size, both in the shares and when it is
        /// evicted. Otherwise a core with one huge key would get a huge share, and evict that key at once.
        var portion = 1
    }

    private struct Entry {
        let score: UInt64
        let mark: EvictionMark
        /// The number of its core's keys that this sampled key represents.
        let keys: Double
        let bytes: Int32
        let core: Int32
    }

    private var parts: [(keys: Int, sample: [SurveyedKey])]
    private var entries: [Entry] = []
    /// By core; they add up to 1, or are all 0 if nothing can be evicted.
    private(set) var shares: [Double]
    /// The time of the newest sample. No mark is later.
    private(set) var latest = UnixMillis(rawValue: 0)

    /// Keys that each core samples.
    static func sampleCount(coreCount: Int) -> Int { min(64, max(16, 256 / coreCount)) }

    init(coreCount: Int) {
        parts = Array(repeating: (0, []), count: coreCount)
        shares = Array(repeating: 0, count: coreCount)
    }

    /// - Parameter keys: how many keys the sample was drawn from.
    mutating func replace(core: Int, keys: Int, sample: [SurveyedKey], at now: UnixMillis) {
        parts[core].keys = sample.isEmpty ? 0 : keys
        parts[core].sample.removeAll(keepingCapacity: true)
        parts[core].sample += sample
        // A core may lag a little. If the clock has been set back, the survey must rank keys as the cores now do, or none reaches the bar.
        latest = now.rawValue < latest.rawValue - 20 ? now : max(latest, now)
    }

    /// How many of the node's keys are newcomers, and how many there are.
    var newcomers: (count: Int, all: Int) {
        var (count, all) = (0, 0)
        for part in parts where part.keys > 0 {
            count += part.keys * part.sample.count { Shard.isNewcomer($0.mark) } / part.sample.count
            all += part.keys
        }
        return (count, all)
    }

    /// Sets `shares`.
    mutating func divide(keysPerVictim: Int, portionMax: Int, score: (EvictionMark) -> UInt64) -> Terms {
        entries.removeAll(keepingCapacity: true)
        var (all, bytes) = (0.0, 0.0)
        for (core, part) in parts.enumerated() {
            shares[core] = 0
            guard part.keys > 0 else { continue }
            let keys = Double(part.keys) / Double(part.sample.count)
            for key in part.sample {
                let size = Int32(min(key.bytes, portionMax))
                entries.append(
                    Entry(score: score(key.mark), mark: key.mark, keys: keys, bytes: size, core: Int32(core)))
                bytes += keys * Double(size)
            }
            all += Double(part.keys)
        }
        guard !entries.isEmpty else { return Terms() }
        let portion = Int32(min(Double(portionMax), max(1, Self.keysPerPortion * bytes / all)))
        let worst = all / Double(keysPerVictim)
        let cut = select(keys: worst)
        // Keys whose score equals the cut count only in part, so that the total is `worst` keys.
        let tie = min(1, (worst - cut.keysBefore) / cut.keysAt)
        var sum = 0.0
        for entry in entries where entry.score >= cut.entry.score {
            let weight =
                entry.keys * Double(min(entry.bytes, portion)) * (entry.score == cut.entry.score ? tie : 1)
            shares[Int(entry.core)] += weight
            sum += weight
        }
        for core in shares.indices { shares[core] /= sum }
        // The bar admits twice as many keys as the cut, so that a core can find victims for its share in a few samples.
        let bar = 2 * worst < all ? select(keys: 2 * worst).entry.mark : nil
        return Terms(bar: bar, portion: Int(portion))
    }

    private static var keysPerPortion: Double { Double(Bound.varied(16, atLeast: 1)) }

    /// The entry at which so many keys are reached, from the highest score down; the keys before its score, and those with it.
    /// Quickselect: a sort would cost three times as much, and allocate.
    private mutating func select(keys wanted: Double) -> (entry: Entry, keysBefore: Double, keysAt: Double) {
        var (range, before) = (entries.indices, 0.0)
        while true {
            let pivot = entries[range.lowerBound + range.count / 2]
            var (higherEnd, index, lowerStart) = (range.lowerBound, range.lowerBound, range.upperBound)
            var (higher, equal) = (0.0, 0.0)
            while index < lowerStart {
                let entry = entries[index]
                if entry.score < pivot.score {
                    lowerStart -= 1
                    entries.swapAt(index, lowerStart)
                    continue
                }
                if entry.score > pivot.score {
                    entries.swapAt(index, higherEnd)
                    (higherEnd, higher) = (higherEnd + 1, higher + entry.keys)
                } else {
                    equal += entry.keys
                }
                index += 1
            }
            if higherEnd > range.lowerBound, before + higher >= wanted {
                range = range.lowerBound..<higherEnd
            } else if lowerStart < range.upperBound, before + higher + equal < wanted {
                (range, before) = (lowerStart..<range.upperBound, before + higher + equal)
            } else {
                return (pivot, before + higher, equal)
            }
        }
    }
}
