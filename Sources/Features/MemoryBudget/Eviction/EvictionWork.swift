import Reactor

/// What one core has to do and has done to keep the node below `maxmemory`. Lives on one core.
struct EvictionWork {
    /// Bytes this core still has to free; below 0, what it has freed beyond its part, since a key goes as a whole. If that were
    /// forgotten, the core that is asked most often would give up more than others, until it has nothing.
    var debt = 0
    /// Bytes of the shard at the end of the last turn: what is more now has come in since.
    var usedBytesBefore = 0
    /// Bytes evicted since then, and the time that took.
    var freedThisTurn = 0
    var cyclesThisTurn: UInt64 = 0
    /// When the debt last grew.
    var owedAt = Instant(nanoseconds: 0)
    /// Work is left over: the next turn must not sleep.
    var isBehind = false
    var rotation = DebtRotation()

    /// While the node is above the limit: what this core may keep of what it could evict, and how near to the limit the node has
    /// come, and when.
    private var floor: Int?
    private var leastExcess = Int.max
    private var leastAt = Instant(nanoseconds: 0)
    private var dealtAt = Instant(nanoseconds: 0)

    /// Since when the node has been above the limit, as this core saw it, and for how long it was before.
    var exceededSince: Instant?
    var exceededNanos: UInt64 = 0

    /// How long a debt counts when nothing more comes in.
    static let debtNanos: UInt64 = 10_000_000
    /// What writes may spend on eviction in one turn, before those that follow wait for the next.
    static let microsPerTurn: Int64 = 1000
    /// How long writes wait at most for other cores that evict nothing.
    static let waitMillisMax: UInt64 = 5000
    /// When the cores have come no nearer to the limit for so long, their parts are dealt out anew.
    static let dealNanos: UInt64 = 20_000_000
    /// One part in so many of a core's address space is kept free.
    static let spareShare = 8
    /// Keys evicted between two looks at the clock.
    static let keysPerLook = 8
    /// A run of eviction ends after it has skipped so many keys.
    static let skippedMax = 32

    /// What this core has to free of the bytes above the limit: the part that it had when it began, however much faster it is than
    /// the others. Otherwise it would take over their parts as well, one after the other.
    mutating func part(of excess: Int, evictable: Int, of all: Int, at now: Instant) -> Int {
        if excess < leastExcess { (leastExcess, leastAt, dealtAt) = (excess, now, now) }
        if now.nanoseconds(since: dealtAt) > Self.dealNanos { (floor, dealtAt) = (nil, now) }
        let floor = floor ?? evictable - MemoryPressure.share(of: excess, evictable, of: all)
        self.floor = floor
        return max(0, min(excess, evictable - floor))
    }

    /// When the parts may be dealt out anew; nil while the node is below the limit.
    var nextDeal: Instant? {
        leastExcess == .max ? nil : dealtAt.advanced(byNanoseconds: Self.dealNanos + 1)
    }

    /// Milliseconds since the node came nearer to the limit.
    func stalledMillis(at now: Instant) -> UInt64 {
        leastExcess == .max ? 0 : (now.nanoseconds &- leastAt.nanoseconds) / 1_000_000
    }

    /// Drops the debt, and keeps what was freed beyond it.
    mutating func forgetDebt() { debt = min(debt, 0) }

    /// The limit has changed or is met, or eviction has been paused.
    mutating func forgetParts() { (floor, leastExcess) = (nil, .max) }

    /// Keeps the time that the node spends above the limit.
    mutating func noteExceeding(_ isOver: Bool, at now: Instant) {
        if !isOver { forgetParts() }
        if isOver, exceededSince == nil { exceededSince = now }
        if !isOver, let since = exceededSince {
            exceededNanos &+= now.nanoseconds &- since.nanoseconds
            exceededSince = nil
        }
    }

    /// Milliseconds above the limit without interruption until now.
    func exceededMillisNow(at now: Instant) -> UInt64 {
        guard let since = exceededSince else { return 0 }
        return (now.nanoseconds &- since.nanoseconds) / 1_000_000
    }

    /// All milliseconds above the limit.
    func exceededMillis(at now: Instant) -> UInt64 { exceededNanos / 1_000_000 + exceededMillisNow(at: now) }
}
