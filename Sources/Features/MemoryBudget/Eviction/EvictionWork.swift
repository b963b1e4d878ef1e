import Bounds
import Keyspace
import Reactor

/// What one core has to do and has done to keep the node below `maxmemory`. Lives on one core.
struct EvictionWork {
    /// The debt for this core's writes that has not been assigned to a core yet. It is negative if this core has freed more than it owed,
    /// which happens because keys are evicted whole.
    var pending = 0
    /// `Shard.netStoredBytes` at the end of the last turn, from which growth is measured.
    var usedBytesBefore = 0
    /// `Shard.changes` at the same moment.
    var changesBefore: UInt64 = 0
    /// Bytes that have come from other cores since then. They are new to this shard, but not to the node.
    var movedInThisTurn = 0
    /// `Shard.netStoredBytes` at the last `Evictor.book`.
    var bookedBytes = 0
    /// See `Evictor.keepSize`.
    var ceiling: Int?
    /// The last attempt to pay the debt has met only locked keys.
    var isStuck = false
    /// Bytes evicted since the last turn, and the time that took.
    var freedThisTurn = 0
    var cyclesThisTurn: UInt64 = 0
    /// Work is left over: the next turn must not sleep.
    var isBehind = false
    var surveyed = SurveyStamp()
    var sizes = VictimSizes()
    /// The reused buffer for this core's part of the survey.
    var sample: [SurveyedKey] = []
    /// The number by which `NodeEviction.drawCore` chose the core for the last portion.
    var place: UInt32 = 0
    /// Above the limit: when sleeping debtors may be woken again.
    var nextWakeUp = Instant.past
    /// Since when writes have waited while `NodeEviction.paid` had this value.
    var stall: (paid: Int, since: Instant)?
    /// When a write last found no room under the present limit and policy.
    var lackedRoomAt: Instant?

    /// Since when this core has seen the node above the limit, and the total length of earlier such periods.
    var exceededSince: Instant?
    var exceededNanos: UInt64 = 0

    /// What writes may spend on eviction in one turn, so that its replies can be sent.
    static var microsPerTurn: Int64 { Bound.varied(1000, atLeast: 20) }
    /// What is evicted without a look at the clock: some milliseconds of small keys.
    static var untimedBytesMax: Int { Bound.varied(1 << 20, atLeast: 128) }
    /// After so long without progress, as behind a core that stands still, a waiting write evicts any of its own core's keys.
    static var stallMillis: UInt64 { Bound.varied(100, atLeast: 2) }
    /// How long writes wait at most for other cores that evict nothing.
    static var waitMillisMax: UInt64 { Bound.fixed(5000, .promised) }
    /// So many times an owner searches for `microsPerTurn` for a group's rare keys, before it refuses a write.
    static var searchesMax: Int { Bound.fixed(100, .promised) }
    /// Above the limit, a core checks at least this often for an excess that no core owes.
    static var lookMillis: UInt64 { Bound.varied(20, atLeast: 1) }
    /// Keys evicted between two looks at the clock.
    static var keysPerLook: Int { Bound.varied(8, atLeast: 1) }
    /// A run of eviction ends after it has skipped so many keys.
    static var skippedMax: Int { Bound.varied(32, atLeast: 1) }

    /// Steps of the golden ratio cover the shares more evenly than random numbers do.
    mutating func nextPlace() -> UInt32 {
        place &+= 0x9E37_79B9
        return place
    }

    func stalledMillis(paid: Int, at now: Instant) -> UInt64 {
        stall.map { $0.paid == paid ? now.nanoseconds(since: $0.since) / 1_000_000 : 0 } ?? 0
    }

    /// The limit has changed or is met, or eviction has been paused.
    mutating func forgetWaits() { (stall, ceiling) = (nil, nil) }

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
