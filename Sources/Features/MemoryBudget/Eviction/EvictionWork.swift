import Keyspace
import Reactor

/// What one core has to do and has done to keep the node below `maxmemory`. Lives on one core.
struct EvictionWork {
    /// Bytes that this core has yet to deal out for its writes; below 0, what it has freed beyond its debts, since a key goes
    /// as a whole.
    var pending = 0
    /// Bytes of the shard at the end of the last turn: what is more now has come in since.
    var usedBytesBefore = 0
    /// Bytes that the writes of earlier turns have added above the limit, and that have not been freed since.
    var unpaid = 0
    /// A write has been let in above the limit in this turn.
    var hasAdmitted = false
    /// Bytes evicted since the last turn, and the time that took.
    var freedThisTurn = 0
    var cyclesThisTurn: UInt64 = 0
    /// Work is left over: the next turn must not sleep.
    var isBehind = false
    var surveyed = SurveyStamp()
    var sizes = VictimSizes()
    /// Kept for its memory.
    var sample: [SurveyedKey] = []
    /// Where among the shares the last portion went.
    var place: UInt32 = 0
    /// Above the limit: when sleeping debtors may be woken again.
    var nextWakeUp = Instant.past
    /// Since when a write has waited for other cores to evict.
    var waitingSince: Instant?
    /// When a write last found no room under the present limit and policy.
    var lackedRoomAt: Instant?
    /// The time before that, which holds again if that write's key group finds room for it.
    var lackedRoomBefore: Instant?

    /// While the node is above the limit: how near to it the node has come, and when.
    private var leastExcess = Int.max
    private var leastAt = Instant(nanoseconds: 0)

    /// Since when the node has been above the limit, as this core saw it, and for how long it was before.
    var exceededSince: Instant?
    var exceededNanos: UInt64 = 0

    /// What writes may spend on eviction in one turn, before those that follow wait for the next.
    static let microsPerTurn: Int64 = 1000
    /// How long a write waits for the cores with worse keys, before its own core evicts what it has.
    static let patienceNanos: UInt64 = 100_000_000
    /// How long writes wait at most for other cores that evict nothing.
    static let waitMillisMax: UInt64 = 5000
    /// Above the limit a core looks at least so often whether there is something to deal out.
    static let lookMillis: UInt64 = 20
    /// One part in so many of a core's address space is kept free.
    static let spareShare = 8
    /// Keys evicted between two looks at the clock.
    static let keysPerLook = 8
    /// A run of eviction ends after it has skipped so many keys.
    static let skippedMax = 32

    /// Steps of the golden ratio cover the shares more evenly than random numbers do.
    mutating func nextPlace() -> UInt32 {
        place &+= 0x9E37_79B9
        return place
    }

    mutating func note(excess: Int, at now: Instant) {
        if excess < leastExcess { (leastExcess, leastAt) = (excess, now) }
    }

    /// Milliseconds since the node came nearer to the limit.
    func stalledMillis(at now: Instant) -> UInt64 {
        leastExcess == .max ? 0 : (now.nanoseconds &- leastAt.nanoseconds) / 1_000_000
    }

    /// The limit has changed or is met, or eviction has been paused.
    mutating func forgetWaits() { (leastExcess, waitingSince) = (.max, nil) }

    /// Keeps the time that the node spends above the limit.
    mutating func noteExceeding(_ isOver: Bool, at now: Instant) {
        if !isOver { forgetWaits() }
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
