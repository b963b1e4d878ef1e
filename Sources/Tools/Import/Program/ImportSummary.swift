import ClusterAdmin
import Configuration
import Synchronization
import Wire

/// Puts what the copiers have done into words and JSON fields.
struct ImportSummary {
    let plan: ImportPlan
    let context: ImportContext
    let workers: [Worker]

    func copying(forSeconds elapsed: Double) -> ImportEvent {
        let keys = total(\.keyCount)
        let done = total { $0.keyCount + $0.expiredCount + $0.keptCount }
        let seconds = done == 0 ? nil : Int(elapsed * Double(max(0, plan.keyCount - done)) / Double(done))
        return ImportEvent(
            "progress",
            "Copying: \(min(99, done * 100 / max(1, plan.keyCount)))%, \(counted(keys, "key"))"
                + (seconds.map { ", about \($0) s left" } ?? ""),
            [("keys", .integer(keys)), ("seconds_left", seconds.map(JSON.integer) ?? .null)])
    }

    func following(lagSeconds: Double) -> ImportEvent {
        ImportEvent(
            "progress",
            "Following: \(counted(total(\.writeCount), "write")), \(rounded(lagSeconds)) s behind",
            fields(lagSeconds: lagSeconds))
    }

    func caughtUp(lagSeconds: Double, evictedCount: Int) -> ImportEvent {
        let text =
            plan.mustKeepAllKeys && evictedCount > 0
            ? "Caught up, but the target lacks keys. Do not switch the clients: the import will end with status 1."
            : "Caught up. To finish, stop the writes to the source and press Ctrl-C."
        return ImportEvent(
            "caught-up", text, fields(lagSeconds: lagSeconds) + [("evicted", .integer(evictedCount))])
    }

    private func fields(lagSeconds: Double) -> [(String, JSON)] {
        [
            ("keys", .integer(total(\.keyCount))), ("writes", .integer(total(\.writeCount))),
            ("lag_seconds", .number(rounded(lagSeconds))),
        ]
    }

    private func rounded(_ seconds: Double) -> Double { (seconds * 10).rounded() / 10 }

    /// - Parameter loss: why the target may not keep all keys.
    func done(evictedCount: Int, loss: String?) -> ImportEvent {
        var lines: [String] = []
        let layout = context.source.withLock { $0 }
        let offsets = workers.compactMap { worker in
            worker.status.position.flatMap { position in
                layout?.shard(with: worker.slots).map { ($0.primary, position) }
            }
        }
        if plan.options.follows {
            lines = offsets.map { "The target has all writes of \($0) up to its offset \($1.offset)." }
            lines.append(
                "Nothing is outstanding, and the source has had no write for \(Importer.quietMillis / 1000) s."
            )
        }
        let (keys, expired, kept, others) = (
            total(\.keyCount), total(\.expiredCount), total(\.keptCount), total(\.otherDatabaseCount)
        )
        if let loss { lines.append("Warning: \(loss).") }
        let givenTTL = total(\.defaultTTLCount)
        if givenTTL > 0 {
            lines.append(
                "The source has \(counted(givenTTL, "key")) without a TTL. A copy may be stale, so each got one of 30 to 60 minutes; --max-ttl chooses another."
            )
        }
        let (conflicts, unreadable) = (context.listings.conflictCount, total(\.unreadableCount))
        if conflicts > 0 {
            lines.append(
                "Warning: the servers disagree about \(counted(conflicts, "key")), which were left out. So the pool has changed, and a key "
                    + "that only one server has may be a leftover too; --max-ttl bounds how long it stays.")
        }
        if unreadable > 0 {
            lines.append(
                "Warning: memcached cannot be asked for \(counted(unreadable, "key")) with spaces and more than 186 bytes, which were left out."
            )
        }
        if let wayBack = plan.options.wayBack { lines.append("The way back: \(wayBack)") }
        let details = [
            (total(\.writeCount), total(\.writeCount) == 1 ? "write followed" : "writes followed"),
            (expired, "had expired"),
            (kept, "were on the target already"),
            (others, "of other databases left out"),
        ]
        lines.append(
            (["Imported \(counted(keys, "key"))"] + details.filter { $0.0 > 0 }.map { "\($0) \($1)" }).joined(
                separator: "; ") + ".")
        let shards = offsets.map {
            JSON.members([
                ("primary", .text("\($0)")), ("replication_id", .text($1.history)),
                ("offset", .integer($1.offset)),
            ])
        }
        return ImportEvent(
            "done", lines.joined(separator: "\n"),
            [
                ("keys", .integer(keys)), ("writes", .integer(total(\.writeCount))),
                ("expired", .integer(expired)), ("kept", .integer(kept)),
                ("left_out", .integer(others)), ("evicted", .integer(evictedCount)),
                ("conflicting", .integer(conflicts)), ("unreadable", .integer(unreadable)),
                ("given_ttl", .integer(givenTTL)),
                ("way_back", plan.options.wayBack.map(JSON.text) ?? .null), ("shards", .array(shards)),
            ])
    }

    private func total(_ value: (CopierPanel.Status) -> Int) -> Int {
        workers.reduce(0) { $0 + value($1.status) }
    }
}
