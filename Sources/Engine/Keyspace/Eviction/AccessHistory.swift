/// `allkeys-s3fifo`: what a key has been worth, in 24 bits and without links. Lives in one shard.
///
/// S3-FIFO keeps three queues: a small part of the cache for newcomers, the rest for those that were used again, and ghosts
/// of newcomers that were not. Here the queues are ages, and the head of a queue is the oldest of a sample:
///
/// ```
///  clock    | ticks 20 | newcomer 1 | hits 3 |
/// ```
/// - *Time* is counted in insertions, not seconds: what makes a key old is that others want its place. A tick is a
///   4096th of the keys (one insertion in a small shard); 2^20 ticks are 256 times the cache.
/// - A *newcomer* that is used again becomes a resident. As long as newcomers take more than a sixteenth of the samples,
///   the oldest newcomer goes; so a scan passes through a sixteenth of the cache.
/// - *Hits* count to 7 and are halved for each two caches' worth of insertions since the last touch; those before the
///   first eviction took nobody's place, and do not count. Of residents, that with the fewest hits goes, the older first.
/// - A *ghost* (see `GhostTable`) of each evicted key brings it back as a resident with its hits when it is wanted soon.
/// - With several shards, time, the number of keys and the share of newcomers are the node's (`NodeHistory`).
struct AccessHistory {
    /// Insertions so far, in ticks, and those that do not make a tick yet.
    private(set) var ticks: UInt64 = 0
    private var insertions = 0
    /// Insertions to a tick, and ticks to a halving of hits; follow the number of keys.
    private var insertionsPerTick = 1
    private var halfLife: UInt32 = 2
    /// The tick from which on there may be twice as many keys.
    private var resizeDue: UInt64 = 0
    /// Whether a key has been evicted, and ticks since then, as many as a clock counts.
    private var isContested = false
    private var contestedTicks: UInt32 = 0
    /// The share of newcomers among the latest samples, in 65536ths.
    private var newcomerShare = 0
    /// Nil in a shard that is alone.
    private var node: Membership?

    private struct Membership {
        /// `ticks` after the last exchange.
        var ticks: UInt64 = 0
        var keysElsewhere = 0
        /// Ticks lately: this shard's, and all.
        var ownTicks = 0
        var allTicks = 0
    }

    static var newcomer: UInt32 { 8 }
    static var hitsMax: UInt32 { 7 }
    private static var tickMask: UInt32 { 0xF_FFFF }
    /// A sixteenth, in 65536ths.
    private static var newcomerShareMax: Int { 4096 }

    /// The shard holds so many keys now.
    mutating func resize(keys: Int) {
        let keys = keys + (node?.keysElsewhere ?? 0)
        insertionsPerTick = max(1, keys >> 12)
        halfLife = UInt32(clamping: max(2, 2 * keys / insertionsPerTick))
        resizeDue = ticks &+ UInt64(max(1, keys / insertionsPerTick))
    }

    mutating func exchange(with shared: NodeHistory, ownKeys: Int, keysElsewhere: Int) {
        var node = node ?? Membership()
        let own = ticks &- node.ticks
        ticks =
            own > 0
            ? shared.ticks.wrappingAdd(own, ordering: .relaxed).newValue
            : shared.ticks.load(ordering: .relaxed)
        node.ownTicks += Int(clamping: own)
        node.allTicks += Int(clamping: ticks &- node.ticks)
        if node.allTicks > max(64, halfLife / 8) {
            (node.ownTicks, node.allTicks) = (node.ownTicks / 2, node.allTicks / 2)
        }
        (node.ticks, node.keysElsewhere) = (ticks, keysElsewhere)
        self.node = node
        resize(keys: ownKeys)
        newcomerShare = shared.newcomerShare.load(ordering: .relaxed)
        if isContested, shared.contestedSince.load(ordering: .relaxed) == .max {
            shared.contestedSince.store(ticks, ordering: .relaxed)
        }
        let since = shared.contestedSince.load(ordering: .relaxed)
        guard since <= ticks else { return }
        (isContested, contestedTicks) = (true, UInt32(min(ticks - since, UInt64(Self.tickMask))))
    }

    /// The number of keys that the ghost table is made for. A shard that takes in more than its part of the node's new keys evicts
    /// more too, and must remember them for as long as the others do.
    func ghostKeys(ownKeys: Int) -> Int {
        guard let node, node.allTicks > 0 else { return ownKeys }
        return max(ownKeys, (ownKeys + node.keysElsewhere) * node.ownTicks / node.allTicks)
    }

    /// Whether the keys may have doubled since `resize`.
    var isOutgrown: Bool { ticks >= resizeDue }

    /// One of so many keys is evicted: from now on others want its place.
    mutating func evicted(from keys: Int) {
        resize(keys: keys)
        isContested = true
    }

    /// A key came in: time goes on. Answers its clock; `ghost` is what is remembered of it.
    mutating func entered(ghostHits ghost: UInt32?) -> UInt32 {
        insertions &+= 1
        if insertions >= insertionsPerTick {
            insertions = 0
            ticks &+= 1
            if isContested, contestedTicks < Self.tickMask { contestedTicks += 1 }
        }
        guard let ghost else { return stamp | Self.newcomer }
        return stamp | min(ghost + 1, Self.hitsMax)
    }

    private var stamp: UInt32 { (UInt32(truncatingIfNeeded: ticks) & Self.tickMask) << 4 }

    /// Ticks since the clock was set.
    func age(_ clock: UInt32) -> UInt32 {
        (UInt32(truncatingIfNeeded: ticks) &- (clock >> 4)) & Self.tickMask
    }

    /// The hits that still count.
    func hits(_ clock: UInt32) -> UInt32 {
        let halvings = min(age(clock), contestedTicks) / halfLife
        return halvings > 3 ? 0 : (clock & 7) >> halvings
    }

    /// The hits on the scale of the logarithmic counter, which others know: a newcomer has what a new key has there.
    func frequency(_ clock: UInt32) -> UInt32 { AccessClock.counterAtStart + hits(clock) }

    /// The clock of a key that comes with such a frequency.
    func clock(ofFrequency frequency: UInt32) -> UInt32 {
        let start = AccessClock.counterAtStart
        return stamp | (frequency > start ? min(frequency - start, Self.hitsMax) : Self.newcomer)
    }

    /// The clock after a touch: one hit more, as a resident.
    func touched(_ clock: UInt32) -> UInt32 { stamp | min(hits(clock) + 1, Self.hitsMax) }

    /// How good a victim the key is: more is better.
    func score(_ clock: UInt32) -> UInt64 { score(clock, newcomerShare: newcomerShare) }

    /// The same among keys of which another share are newcomers.
    @inline(__always) func score(_ clock: UInt32, newcomerShare: Int) -> UInt64 {
        let rank: UInt64
        if clock & Self.newcomer != 0 {
            rank = newcomerShare > Self.newcomerShareMax ? 16 : 0
        } else {
            rank = UInt64(1 + Self.hitsMax - hits(clock))
        }
        return rank << 32 | UInt64(age(clock))
    }

    /// One of the latest samples was a newcomer or was not.
    mutating func sampled(_ clock: UInt32) {
        guard node == nil else { return }
        newcomerShare = Self.share(newcomerShare, after: clock)
    }

    /// The share of newcomers after one more sample: the mean over about the last 512.
    @inline(__always) static func share(_ share: Int, after clock: UInt32) -> Int {
        share + ((clock & newcomer != 0 ? 65_536 : 0) - share) / 512
    }
}
