import Reactor

/// Which position may be confirmed, and how far the cache lags. Pure.
struct Progress {
    /// A position is confirmed this long after the cache has applied it. What a failover or a restart of the cache loses of
    /// that time is repaired by replaying it, without a sweep.
    static let confirmDelayNanos: UInt64 = 5_000_000_000
    private static let samplesMax = 1024

    private typealias Sample = (position: LSN, time: Instant)

    private(set) var confirmed: LSN
    /// The cache has applied every commit before this time.
    private(set) var currentAsOf: Instant?
    private var marked: [Sample] = []
    private var logEnds: [Sample] = []

    init(confirmed: LSN) { self.confirmed = confirmed }

    /// The log ended here at that time.
    mutating func noteLogEnd(_ position: LSN, at time: Instant) {
        if logEnds.count == Self.samplesMax { logEnds.removeLast() }
        logEnds.append((position, time))
    }

    mutating func noteApplied(_ position: LSN) {
        while let first = logEnds.first, first.position <= position {
            currentAsOf = logEnds.removeFirst().time
        }
    }

    /// Every shard's marker has reached this position.
    mutating func noteMarked(_ position: LSN, at now: Instant) {
        marked.append((position, now))
        while let first = marked.first, now.nanoseconds(since: first.time) >= Self.confirmDelayNanos {
            confirmed = max(confirmed, marked.removeFirst().position)
        }
    }
}

/// What the metrics port shows.
struct FollowStatus {
    var isStreaming = false
    var currentAsOf: Instant
    var lagBytes: UInt64 = 0
    var retainedBytes: UInt64 = 0
    /// Kept by a slot of the same name on a standby.
    var abandonedBytes: UInt64 = 0
    var setupProblems = 0
    var cacheGaps = 0
    var unmappedSweeps: UInt64 = 0
    var rows: UInt64 = 0
    var keys: UInt64 = 0
    var tags: UInt64 = 0
    var sweeps: UInt64 = 0
    var errors: UInt64 = 0

    /// In Prometheus's text format.
    func metrics(slot: String, now: Instant) -> String {
        let lag = Double(now.nanoseconds(since: currentAsOf) / 1_000_000) / 1000
        let all: [(name: String, value: any CustomStringConvertible, help: String)] = [
            ("streaming", isStreaming ? 1 : 0, "1 while changes are read and applied."),
            ("lag_seconds", lag, "The cache has applied every commit older than this."),
            ("lag_bytes", lagBytes, "Log that has not been applied."),
            (
                "slot_retained_bytes", max(retainedBytes, abandonedBytes),
                "Log that the slot keeps on the disk of the primary or of a standby."
            ),
            ("setup_problems", setupProblems, "Problems of tables whose rules are invalidated more widely."),
            (
                "cache_gaps", cacheGaps,
                "Failures of cache nodes whose invalidations are still to be repeated."
            ),
            (
                "unmapped_sweeps_total", unmappedSweeps,
                "Sweeps of a rule because the changed rows were unknown."
            ),
            ("rows_total", rows, "Changed rows of the rules' tables."),
            ("keys_invalidated_total", keys, "Keys invalidated for changed rows."),
            ("tags_invalidated_total", tags, "Tags invalidated for changed rows."),
            ("sweeps_total", sweeps, "Times that everything of one or more rules was invalidated."),
            ("errors_total", errors, "Errors after which both sides were connected again."),
        ]
        return all.map { name, value, help in
            let (full, type) = ("coronet_postgres_\(name)", name.hasSuffix("_total") ? "counter" : "gauge")
            return "# HELP \(full) \(help)\n# TYPE \(full) \(type)\n\(full){slot=\"\(slot)\"} \(value)\n"
        }.joined()
    }
}
