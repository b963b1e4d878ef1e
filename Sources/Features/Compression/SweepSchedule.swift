import Hooks
import Keyspace
import Reactor

/// What has happened to a shard, as counters whose differences matter.
struct ShardActivity {
    var keys = 0
    var writes: UInt64 = 0
    var reads: UInt64 = 0

    init() {}

    init(_ shard: borrowing Shard) {
        (keys, reads) = (shard.keyCount, shard.hits)
        // A load changes only the number of keys. A key that goes by itself must not make up for one that has come.
        writes = shard.changes &+ UInt64(keys) &+ shard.evicted &+ shard.expired
    }

    /// CONFIG RESETSTAT and a reload turn the counters back, which counts as activity too.
    func writes(since old: ShardActivity) -> UInt64 { max(writes, old.writes) - min(writes, old.writes) }

    func requests(since old: ShardActivity) -> UInt64 {
        writes(since: old) &+ (max(reads, old.reads) - min(reads, old.reads))
    }
}

/// When a shard is swept next, and for what. Pure.
///
/// A sweep looks at every key. Under pressure it is therefore due after a number of requests that grows with the keys, which
/// keeps its cost for each request constant.
struct SweepSchedule {
    enum Urgency: Comparable {
        /// Values are compressed when they have been idle.
        case calm
        /// So are new ones, and those that are used much less often than the average key.
        case pressed
        /// All are.
        case total
    }

    private(set) var urgency = Urgency.calm
    /// There is a new dictionary, which some values should be tried with.
    var wantsRetry = false
    private var wantsSweep = false
    private var wantsAging = false
    /// The activity when the last sweep began, and the time when it ended. The same of the last aging one.
    private var swept = (activity: ShardActivity(), at: Instant.past)
    private var aged: (activity: ShardActivity, at: Instant)?
    /// The last aging sweep has left no plain value to wait for.
    private var isSettled = false

    /// Under pressure, aging comes after so many requests for each key.
    private static var requestsPerKey: Int { 4 }

    /// The reads between two aging sweeps that make a value hot. It becomes cold only with none, and compressing costs about
    /// three reads. Under pressure the average key must not qualify.
    func readsOfHot(hasMemoryToSpare: Bool) -> Int? {
        urgency == .total ? nil : hasMemoryToSpare ? 3 : 3 * Self.requestsPerKey
    }

    mutating func follow(_ new: Urgency) {
        if new > urgency { (wantsSweep, wantsAging) = (true, true) }
        urgency = new
    }

    /// A value has become plain, or the settings have changed.
    mutating func unsettle() { isSettled = false }

    /// Whether a sweep would find values that have to be compressed without waiting.
    func hasBacklog(_ activity: ShardActivity) -> Bool {
        urgency != .calm && (wantsSweep || activity.writes(since: swept.activity) > 0)
    }

    func due(_ activity: ShardActivity, idleSeconds: Int) -> Instant? {
        if wantsRetry { return .past }
        return earlier(backlogDue(activity), agingDue(activity, idleSeconds: idleSeconds))
    }

    mutating func begin(_ activity: ShardActivity, idleSeconds: Int, at instant: Instant) -> StringSweep.Goals
    {
        var goals: StringSweep.Goals = urgency == .calm ? [] : urgency == .pressed ? .fresh : [.fresh, .warm]
        if wantsRetry { goals.formUnion([.rejected, .compressed]) }
        if let due = agingDue(activity, idleSeconds: idleSeconds), due <= instant {
            goals.insert(.aging)
            (aged, wantsAging) = ((activity, instant), false)
        }
        (swept.activity, wantsSweep, wantsRetry) = (activity, false, false)
        return goals
    }

    mutating func end(_ sweep: StringSweep, at instant: Instant) {
        swept.at = instant
        guard sweep.goals.contains(.aging) else { return }
        aged?.at = instant
        isSettled = sweep.markedCount == 0
    }

    private func backlogDue(_ activity: ShardActivity) -> Instant? {
        guard hasBacklog(activity) else { return nil }
        let writesMax = activity.keys / (urgency == .total ? 128 : 32)
        if wantsSweep || activity.writes(since: swept.activity) > writesMax { return .past }
        // A few writes get a sweep after about fifty times as long as one takes.
        return swept.at.advanced(byNanoseconds: max(10_000_000, UInt64(activity.keys) * 2000))
    }

    private func agingDue(_ activity: ShardActivity, idleSeconds: Int) -> Instant? {
        guard urgency != .total else { return nil }
        guard let aged else { return .past }
        let requests = activity.requests(since: aged.activity)
        if isSettled, requests == 0 { return nil }
        if urgency == .pressed, requests >= Self.requestsPerKey * max(activity.keys, 1024) { return .past }
        let seconds = urgency == .pressed && wantsAging ? 1 : idleSeconds
        return aged.at.advanced(byNanoseconds: UInt64(seconds) * 1_000_000_000)
    }
}
