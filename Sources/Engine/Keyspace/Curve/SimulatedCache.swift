import Memory

/// A key of the curve's sample. It has no name and no value.
struct SampledKey {
    /// Its hash, mixed with its database's heap.
    var id: UInt64 = 0
    /// The deadline that it last had in the real cache, and how far away that was when it was set.
    var deadline = Int64.max
    var lifetime: Int64 = 0
    var bytes = 0
    /// By size: where it is among the residents.
    var places = [8 of UInt16](repeating: 0)
    /// The next key of its hash chain, or the next free one.
    var next = SampledKey.none
    var group: UInt16 = 0
    var heap: UInt16 = 0
    /// A bit for each size that holds it. With none it leaves the sample.
    var holders: UInt8 = 0
    /// The sizes that had it when the real cache last missed. Their client would not store it again.
    var neededNoRefill: UInt8 = 0

    static var none: UInt16 { .max }
    static var countMax: Int { 16384 }
}

/// A cache of one size that holds only the sampled keys, and evicts by the same code and clocks as the shard. Lives in one shard.
struct SimulatedCache: ~Copyable {
    struct Resident {
        var deadline = Int64.max
        var clock: UInt32 = 0
        var key: UInt16 = 0
        var group: UInt16 = 0
    }

    var eviction: EvictionState
    let residents = Cells<Resident>(count: SampledKey.countMax) { _ in Resident() }
    var count = 0
    var expiringCount = 0
    /// Under `allkeys-s3fifo`. The shard estimates their share from its last few hundred samples, which would lag by a large part of so
    /// small a cache.
    private var newcomerCount = 0
    var bytes = 0
    let groupBytes: Cells<Int>
    /// For all keys of the shard, not only the sampled ones.
    var capacity = Int.max
    /// The resident that is next looked at for its deadline.
    var sweep = 0

    init(rules: EvictionRules, groups: Int, seed: UInt64) {
        eviction = EvictionState(seed: seed)
        eviction.adopt(rules)
        groupBytes = Cells(count: groups) { _ in 0 }
    }

    mutating func setDeadline(_ deadline: Int64, at place: Int) {
        expiringCount += (deadline == .max ? 0 : 1) - (residents[place].deadline == .max ? 0 : 1)
        residents[place].deadline = deadline
    }

    /// A resident with this clock comes (1) or goes (-1).
    @inline(__always) mutating func tally(_ change: Int, withClock clock: UInt32) {
        count += change
        if eviction.clock == .history, clock & AccessHistory.newcomer != 0 { newcomerCount += change }
    }

    mutating func add(bytes change: Int, to group: UInt16) {
        bytes += change
        groupBytes[Int(group)] += change
    }

    @inline(__always) mutating func touch(_ place: Int, at now: UnixMillis, isWrite: Bool) {
        if eviction.clock == .history, residents[place].clock & AccessHistory.newcomer != 0 {
            newcomerCount -= 1
        }
        residents[place].clock =
            eviction.clock == .seconds
            ? AccessClock.seconds(now) : eviction.usedClock(residents[place].clock, at: now, isWrite: isWrite)
    }

    @inline(__always) mutating func randomPlace() -> Int {
        Int(truncatingIfNeeded: ((eviction.random() >> 32) &* UInt64(truncatingIfNeeded: count)) >> 32)
    }

    /// More is a better victim.
    @inline(__always) func score(_ resident: Resident, at now: UnixMillis) -> UInt64 {
        switch eviction.rules.policy {
        case .volatileTTL: UInt64(clamping: Int64.max - max(0, resident.deadline))
        case .allKeysRandom, .volatileRandom: 0
        case .allKeysS3FIFO:
            eviction.history.score(resident.clock, newcomerShare: newcomerCount << 16 / count)
        default: eviction.score(resident.clock, at: now)
        }
    }
}
