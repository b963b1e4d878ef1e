import Memory

/// What a shard keeps for eviction beside the entries' own clocks. Lives on one core.
struct EvictionState: ~Copyable {
    private(set) var rules = EvictionRules()
    /// What the entries' access clocks hold. It repeats `rules.policy.clock`, because every lookup reads it.
    private(set) var clock = AccessClock.Kind.seconds
    var pool = EvictionPool()
    /// The reused buffer for the entries that an eviction samples.
    private var sample = EntrySample()
    var ranking = SampleRanking()
    /// How many more victims the last pass has sampled for, and when that was.
    private var sampled = (choices: 0, at: UnixMillis(rawValue: 0))
    var history = AccessHistory()
    var timeline = AccessTimeline()
    var lottery = DatabaseLottery()
    /// The entry that was written last, if it is still there.
    var newest = Handle.none
    private(set) var ghosts: GhostTable?
    /// The memory that this state uses outside the arena.
    private(set) var byteCount = 0
    private var dice: UInt64
    /// Where in the hash table the next sample begins. It is drawn in advance, so that those buckets can be prefetched.
    private(set) var nextPlace: UInt64

    init(seed: UInt64) {
        dice = seed | 1
        nextPlace = dice
    }

    /// Switches to new rules. A new policy empties the pool, whose scores are those of the old policy.
    mutating func adopt(_ rules: EvictionRules) {
        if rules.policy != self.rules.policy { pool.removeAll() }
        self.rules = rules
        sampled.choices = 0
        clock = rules.policy.clock
        if clock != .history { forgetGhosts() }
    }

    /// Frees what is remembered of evicted keys.
    mutating func forgetGhosts() {
        ghosts = nil
        byteCount = 0
    }

    /// The number of keys sampled for each eviction. `allkeys-s3fifo` samples three times as many: only a sixteenth of the keys are
    /// newcomers, so a small sample would rarely contain an old one.
    var samples: Int {
        let wanted = min(max(rules.samples, 1), 64)
        return clock == .history ? min(wanted * 3, 64) : wanted
    }

    /// How many keys one pass samples for each victim, and for how many victims. Half of the pool stays for the next pass to compete with, and a small shard
    /// samples for each victim. While most keys are newcomers, `allkeys-s3fifo` needs no more samples than the other policies.
    func pass(keys: Int) -> (each: Int, victims: Int) {
        let each = clock == .history && history.hasMostlyNewcomers ? max(3, samples / 3) : samples
        let victims = max(1, min(EvictionPool.capacity / 2, EntrySample.capacity / each, keys / 128))
        return (each, victims)
    }

    mutating func noteSampled(choices: Int, at now: UnixMillis) { sampled = (choices, now) }

    /// Whether the last pass has sampled for one more victim. After 10 ms other keys may have become worse than those in the pool.
    mutating func takeSampledChoice(at now: UnixMillis) -> Bool {
        guard sampled.choices > 0, (0...10).contains(now.rawValue &- sampled.at.rawValue) else {
            return false
        }
        sampled.choices -= 1
        return true
    }

    /// Fills `ranking` with the scores of a sample.
    mutating func rank(_ sample: EntrySample, _ addresses: AddressMap, at now: UnixMillis) {
        if clock == .history {
            var history = history
            for index in 0..<sample.count {
                let used = Entry(sample[index], addresses).header.clock
                history.sampled(used)
                ranking.set(index, score: history.score(used))
            }
            self.history = history
        } else if clock != .frequency {
            // What `score` gives, with one division for all.
            let seconds = AccessClock.seconds(now)
            for index in 0..<sample.count {
                let used = Entry(sample[index], addresses).header.clock
                ranking.set(index, score: UInt64(AccessClock.idleSeconds(used, atSeconds: seconds)))
            }
        } else {
            for index in 0..<sample.count {
                ranking.set(index, score: score(Entry(sample[index], addresses).header.clock, at: now))
            }
        }
        ranking.begin(count: sample.count)
    }

    /// Returns the empty sample buffer. The caller hands it to `giveBack` afterwards.
    mutating func lendSample() -> EntrySample {
        var lent = EntrySample()
        swap(&lent, &sample)
        lent.removeAll()
        return lent
    }

    mutating func giveBack(_ sample: consuming EntrySample) { self.sample = sample }

    /// Remembers an evicted key. The table is made for twice as many ghosts as there are keys; where there is no memory for
    /// it, nothing is remembered.
    mutating func leaveGhost(_ hash: KeyHash, hits: UInt32, keys: Int) {
        if !(ghosts?.suits(keys: keys) ?? false) {
            ghosts = GhostTable(keys: keys)
            byteCount = ghosts?.byteCount ?? 0
        }
        ghosts?.remember(hash, hits: hits)
    }

    /// Removes the ghost of a key that is being inserted, and returns its hits; nil if it has none.
    mutating func takeGhost(_ hash: KeyHash) -> UInt32? {
        ghosts?.take(hash)
    }

    /// Where a sample begins.
    mutating func takePlace() -> UInt64 {
        defer { nextPlace = random() }
        return nextPlace
    }

    /// A pseudorandom number (xorshift64*). The same seed gives the same sequence.
    @inline(__always) mutating func random() -> UInt64 {
        dice ^= dice << 13
        dice ^= dice >> 7
        dice ^= dice << 17
        return dice &* 0x2545_F491_4F6C_DD1D
    }
}
