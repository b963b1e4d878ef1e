/// The sizes at which the hit ratio is estimated.
package enum CurveSizes {
    /// In quarters of `maxmemory`.
    package static let quarters = [1, 2, 3, 4, 6, 8, 12, 16]
    package static var count: Int { 8 }
    /// Where `maxmemory` itself is among them.
    package static var present: Int { 3 }

    package static func bytes(at index: Int, limit: Int) -> Int {
        limit / 4 * quarters[index] + limit % 4 * quarters[index] / 4
    }
}

/// What one shard has seen of one group's recent reads.
package struct CurveTraffic: Sendable {
    /// Exact, as the real cache has answered them.
    package var reads = 0.0
    package var misses = 0.0
    /// The real cache's misses once more, but estimated from the sample. The difference shows how far the sample is off.
    package var sampledMisses = 0.0
    /// By size, estimated from the sample.
    package var simulatedMisses = [8 of Double](repeating: 0)

    package init() {}
}

/// One shard's part of the curve.
package struct CurveSample: Sendable {
    /// By group.
    package var groups: [CurveTraffic]
    /// The time in which that many reads have come.
    package var seconds: Double
    /// One key in so many is followed.
    package var keysPerSample: Int
    /// It is too early to say what more memory would gain.
    package var isWarmingUp = false

    package init(groups: [CurveTraffic], seconds: Double, keysPerSample: Int) {
        (self.groups, self.seconds, self.keysPerSample) = (groups, seconds, keysPerSample)
    }
}

/// The larger caches begin with the keys of the real one, and gain only what that evicts. Until they have filled, they miss too often.
struct CurveWarmUp {
    /// At the present size since the curve began, scaled up from the sample.
    var (reads, evictions) = (0, 0)
    /// The largest cache has had the chance to fill.
    var isOver = false

    /// More memory saves at most one miss for each eviction. So below one in fifty reads, the curve is off by less than two points.
    var matters: Bool { !isOver && evictions * 50 > reads }
}

/// The reads that the curve rests on. They fade: again and again all counts are halved, and so is the time that they stand for.
struct CurveCounts {
    /// By group. `reads` and `misses` hold what has faded of the group's events, so that counting a read costs nothing more.
    private var groups: [CurveTraffic] = []
    private var since = 0.0
    private var halvedAt = UnixMillis(rawValue: 0)
    private var readsSinceHalving = 0

    private static var halfLifeMillisMax: Int64 { 600_000 }

    mutating func restart(_ accounts: borrowing Cells<GroupLedger.Account>, at now: UnixMillis) {
        groups = Array(repeating: CurveTraffic(), count: accounts.count)
        for group in groups.indices {
            let events = accounts[group].events
            groups[group].reads = Double(events.hits + events.misses)
            groups[group].misses = Double(events.misses)
        }
        (since, halvedAt, readsSinceHalving) = (Double(now.rawValue), now, 0)
    }

    /// - Parameter missed: a bit for each size.
    mutating func noteRead(of group: Int, missed: UInt8, isRealMiss: Bool, weight: Double) {
        readsSinceHalving += 1
        if isRealMiss { groups[group].sampledMisses += weight }
        var left = missed
        while left != 0 {
            groups[group].simulatedMisses[left.trailingZeroBitCount] += weight
            left &= left - 1
        }
    }

    /// Halves the counts after so many sampled reads, or after ten minutes.
    mutating func fade(
        after reads: Int, _ accounts: borrowing Cells<GroupLedger.Account>, at now: UnixMillis
    ) {
        guard readsSinceHalving >= reads || abs(now.rawValue - halvedAt.rawValue) >= Self.halfLifeMillisMax
        else { return }
        for group in groups.indices {
            let recent = traffic(of: group, accounts[group].events)
            groups[group].reads += recent.reads / 2
            groups[group].misses += recent.misses / 2
            groups[group].sampledMisses /= 2
            for size in 0..<CurveSizes.count { groups[group].simulatedMisses[size] /= 2 }
        }
        (since, halvedAt, readsSinceHalving) = ((since + Double(now.rawValue)) / 2, now, 0)
    }

    func traffic(of group: Int, _ events: GroupEvents) -> CurveTraffic {
        var traffic = groups[group]
        traffic.reads = Double(events.hits + events.misses) - traffic.reads
        traffic.misses = Double(events.misses) - traffic.misses
        return traffic
    }

    func seconds(at now: UnixMillis) -> Double { max(1, Double(now.rawValue) - since) / 1000 }
}
