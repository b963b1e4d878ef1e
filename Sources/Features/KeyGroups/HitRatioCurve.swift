import Keyspace

/// Why there is no curve. The raw value is what INFO says.
enum CurveStatus: String, Error, Sendable {
    case off
    case replica
    case noLimit = "no_maxmemory"
    case noEviction = "no_eviction"
    case tooLittleTraffic = "too_little_traffic"

    var explanation: String {
        switch self {
        case .off: "the hit-ratio curve is off: set hit-ratio-curve to yes"
        case .replica: "a replica has no hit-ratio curve: ask its primary"
        case .noLimit: "the hit-ratio curve needs maxmemory to be set"
        case .noEviction: "the hit-ratio curve needs a maxmemory-policy that evicts"
        case .tooLittleTraffic:
            "too little traffic so far for a hit-ratio curve: a full cache must first evict three times the keys that it holds"
        }
    }
}

/// The node's hit ratio at each of the `CurveSizes`, from what its shards have simulated. Pure.
///
/// Hits are never estimated: a hot key that happens to be in the sample, or not, would move them by many points. Misses are spread
/// over many keys, so they are estimated, and compared with the exact number of reads. The sample also estimates the real cache's
/// misses, which are known, and the simulated ones are corrected by as much as that estimate is off.
struct HitRatioCurve {
    let hitRatios: [Double]
    let readsPerSecond: Double

    /// The reads that must have gone through the simulation, on average.
    private static var sampledReadsMin: Double { 1000 }
    /// Chance makes a sample too large or too small by less than this. A greater difference comes from a few keys that are often
    /// missed and never stored, which no size would hold.
    private static var scaleErrorMax: Double { 0.15 }

    /// Nil with too little traffic.
    init?(_ shards: [CurveSample], groups: Range<Int>) {
        var (reads, sampledReads) = (0.0, 0.0)
        var misses = Array(repeating: 0.0, count: CurveSizes.count)
        for shard in shards {
            // Each shard forgets at its own pace, so their rates are added, and not their counts.
            for traffic in shard.groups[groups] {
                reads += traffic.reads / shard.seconds
                sampledReads += traffic.reads / Double(shard.keysPerSample)
                let prior = 32 * Double(shard.keysPerSample)
                let ratio = (traffic.misses + prior) / (traffic.sampledMisses + prior)
                let scale = min(max(ratio, 1 - Self.scaleErrorMax), 1 + Self.scaleErrorMax)
                let rest = traffic.misses - scale * traffic.sampledMisses
                for size in misses.indices {
                    misses[size] += (scale * traffic.simulatedMisses[size] + rest) / shard.seconds
                }
            }
        }
        guard sampledReads >= Self.sampledReadsMin, !shards.contains(where: \.isWarmingUp) else { return nil }
        var ratios = misses.map { min(max(1 - $0 / reads, 0), 1) }
        // Where more memory seems to do harm, that is the sample's noise.
        for size in CurveSizes.present + 1..<ratios.count {
            ratios[size] = max(ratios[size], ratios[size - 1])
        }
        for size in (0..<CurveSizes.present).reversed() { ratios[size] = min(ratios[size], ratios[size + 1]) }
        (hitRatios, readsPerSecond) = (ratios, reads)
    }
}
