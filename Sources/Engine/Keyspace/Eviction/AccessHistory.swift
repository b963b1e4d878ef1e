/// Ranks keys for `allkeys-s3fifo` by the 24 bits of their access clocks, without linked lists. Lives in one shard.
///
/// S3-FIFO keeps three queues: a small one for new keys (newcomers), a large one for keys that were used again (residents), and one
/// for the hashes of evicted keys (ghosts). Here each key has an age instead, and the oldest key of a sample stands for a queue's head:
///
/// ```
///  clock    | ticks 20 | newcomer 1 | hits 3 |
/// ```
/// - *Time* is counted in insertions, not seconds: a key ages only while other keys compete for its memory. A tick is as many
///   insertions as a 4096th of the keys, or at least one. So the 20 bits wrap when the cache has been filled 256 times.
///   Memcached clients can ask when a key was last used. For them each second takes a tick too (`AccessTimeline`).
/// - A *newcomer* that is used again becomes a resident. As long as newcomers take more than a sixteenth of the samples,
///   the oldest newcomer is evicted. So a scan displaces at most a sixteenth of the cache.
/// - *Hits* count to 7 and are halved whenever twice as many keys as the cache holds have been inserted since the key's last use.
///   Insertions before the first eviction do not count. The resident with the fewest hits is evicted first, and among equals the oldest.
/// - Each evicted key leaves a *ghost* (see `GhostTable`). If the key is inserted again soon, it starts as a resident with its old hits.
/// - With several shards, time, the number of keys and the share of newcomers are the node's (`NodeHistory`).
struct AccessHistory {
    /// Insertions so far, in ticks, and those that do not make a tick yet.
    private(set) var ticks: UInt64 = 0
    private var insertions = 0
    /// The insertions per tick, and the ticks after which hits are halved. `resize` derives both from the number of keys.
    private var insertionsPerTick = 1
    private var halfLife: UInt32 = 2
    /// The tick from which on there may be twice as many keys.
    private var resizeDue: UInt64 = 0
    /// Whether any key has been evicted yet, and the ticks since the first eviction, up to `tickMask`.
    private var isContested = false
    private var contestedTicks: UInt32 = 0
    /// The share of newcomers among the latest samples, in 65536ths.
    private var newcomerShare = 0
    /// Nil on a node with one shard.
    private var node: Membership?

    private struct Membership {
        /// `ticks` after the last exchange.
        var ticks: UInt64 = 0
        var keysElsewhere = 0
        /// Recent ticks: those that this shard has added, and those of the whole node.
        var ownTicks = 0
        var allTicks = 0
    }

    static var newcomer: UInt32 { 8 }
    static var hitsMax: UInt32 { 7 }
    private static var tickMask: UInt32 { 0xF_FFFF }
    /// A sixteenth, in 65536ths.
    private static var newcomerShareMax: Int { 4096 }

    /// Adapts the length of a tick and the half-life of hits to the number of keys in this shard.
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

    /// The number of keys for which the ghost table is sized. A shard that gets more than its share of the new keys also evicts more, so it
    /// needs a larger table to remember them for as long as the other shards do.
    func ghostKeys(ownKeys: Int) -> Int {
        guard let node, node.allTicks > 0 else { return ownKeys }
        return max(ownKeys, (ownKeys + node.keysElsewhere) * node.ownTicks / node.allTicks)
    }

    var hasMostlyNewcomers: Bool { newcomerShare > 32_768 }

    /// Whether the keys may have doubled since `resize`.
    var isOutgrown: Bool { ticks >= resizeDue }

    /// Notes an eviction from a shard that holds `keys` keys. Hits decay only after the first one.
    mutating func evicted(from keys: Int) {
        resize(keys: keys)
        isContested = true
    }

    /// Counts an insertion, and returns the access clock of the new key.
    /// - Parameter ghost: the hits that the ghost table had for the key; nil if it had none.
    mutating func entered(ghostHits ghost: UInt32?) -> UInt32 {
        insertions &+= 1
        if insertions >= insertionsPerTick { tick() }
        guard let ghost else { return stamp | Self.newcomer }
        return stamp | min(ghost + 1, Self.hitsMax)
    }

    @inline(__always) mutating func tick() {
        insertions = 0
        ticks &+= 1
        if isContested, contestedTicks < Self.tickMask { contestedTicks += 1 }
    }

    private var stamp: UInt32 { (UInt32(truncatingIfNeeded: ticks) & Self.tickMask) << 4 }

    /// Ticks since the clock was set.
    func age(_ clock: UInt32) -> UInt32 {
        (UInt32(truncatingIfNeeded: ticks) &- (clock >> 4)) & Self.tickMask
    }

    /// The hits after decay.
    @inline(__always) func hits(_ clock: UInt32) -> UInt32 {
        // Three comparisons cost less than a division, and three halvings leave nothing.
        let (age, life) = (UInt64(min(age(clock), contestedTicks)), UInt64(halfLife))
        let first: UInt32 = age >= life ? 1 : 0
        let second: UInt32 = age >= 2 &* life ? 1 : 0
        let third: UInt32 = age >= 3 &* life ? 1 : 0
        return (clock & 7) &>> (first &+ second &+ third)
    }

    /// The hits on the scale of Redis's LFU counter, for OBJECT FREQ and for files. A newcomer gets that counter's starting value.
    func frequency(_ clock: UInt32) -> UInt32 { AccessClock.counterAtStart + hits(clock) }

    /// The access clock of a key that is restored with this LFU counter.
    func clock(ofFrequency frequency: UInt32) -> UInt32 {
        let start = AccessClock.counterAtStart
        return stamp | (frequency > start ? min(frequency - start, Self.hitsMax) : Self.newcomer)
    }

    /// The clock after a touch: one hit more, as a resident.
    func touched(_ clock: UInt32) -> UInt32 { stamp | min(hits(clock) + 1, Self.hitsMax) }

    /// How good a victim the key is: more is better.
    @inline(__always) func score(_ clock: UInt32) -> UInt64 { score(clock, newcomerShare: newcomerShare) }

    /// The score of a key in a set of keys, such as a key group, that has its own share of newcomers.
    @inline(__always) func score(_ clock: UInt32, newcomerShare: Int) -> UInt64 {
        let rank: UInt64
        if clock & Self.newcomer != 0 {
            rank = newcomerShare > Self.newcomerShareMax ? 16 : 0
        } else {
            rank = UInt64(1 + Self.hitsMax - hits(clock))
        }
        return rank << 32 | UInt64(age(clock))
    }

    /// Updates the share of newcomers with a sampled key. With several shards the survey sets that share instead.
    mutating func sampled(_ clock: UInt32) {
        guard node == nil else { return }
        newcomerShare = Self.share(newcomerShare, after: clock)
    }

    /// The share of newcomers after one more sample: the mean over about the last 512.
    @inline(__always) static func share(_ share: Int, after clock: UInt32) -> Int {
        share &+ ((clock & newcomer != 0 ? 65_536 : 0) &- share) / 512
    }
}
