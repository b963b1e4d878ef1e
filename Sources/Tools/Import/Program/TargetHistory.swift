import Reactor
import Wire

/// Notices when the target may have lost writes that it had confirmed: a primary has restarted, or a replica that was behind has replaced it.
struct TargetHistory {
    enum Verdict: Equatable {
        case whole
        /// A former primary has not said yet whether its successor had all of its writes.
        case open
        case broken(reason: String)
    }

    /// How long a former primary may take to follow its successor.
    private static let patienceMillis: UInt64 = 10_000

    private var primaries: [Layout.Shard]
    private var former: [(shard: Layout.Shard, until: Instant)] = []

    init(_ layout: Layout) { primaries = layout.shards }

    /// - Parameter info: the fields of a server's INFO; nil if it does not answer.
    mutating func judge(_ layout: Layout, at now: Instant, info: (NodeAddress) -> [String: String]?)
        -> Verdict
    {
        for old in exchange(&primaries, with: layout.shards) {
            let same = layout.shards.first { $0.primary == old.primary }
            // A server's history gets a new name with its first replica.
            guard
                same?.runID != old.runID || same?.history != old.history && old.number("connected_slaves") > 0
            else { continue }
            former.append((old, now.advanced(byMillis: Self.patienceMillis)))
        }
        var open: [(shard: Layout.Shard, until: Instant)] = []
        for (old, until) in exchange(&former, with: []) {
            let fields = info(old.primary)
            guard let fields, fields["run_id"] == old.runID else {
                return .broken(
                    reason:
                        "the target's primary \(old.primary) has \(fields == nil ? "failed" : "restarted")")
            }
            // It has given its slots away, or it has resumed under its successor, which therefore had all of its history.
            let hasResumed =
                fields["master_replid2"] == old.history
                && (fields["role"] == "master" || fields["master_link_status"] == "up")
            if fields["role"] == "master" && fields["master_replid"] == old.history || hasResumed { continue }
            guard now < until else {
                return .broken(
                    reason: "the target's primary \(old.primary) was replaced, and may have had more writes")
            }
            open.append((old, until))
        }
        former = open
        return open.isEmpty ? .whole : .open
    }
}
