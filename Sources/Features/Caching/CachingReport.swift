import CacheTables
import Hooks
import Keyspace

/// One core's share of the `INFO` fields of leases, client-side caching and hot keys.
package struct CachingReport: Sendable {
    package internal(set) var trackingClients = 0
    package internal(set) var bytes = 0
    var counts = LeaseCounts()
    var leases = 0
    var leaseWaiters = 0
    var stampede = StampedeCounts()
    var stampedeLeases = 0
    var stampedeKeys = 0
    var waitingReads = 0
    var trackedKeys = 0
    var trackedItems = 0
    var prefixes = 0
    var invalidations = 0
    var hotKeys = 0
    var announcements = 0
    var copies = 0
    var copiesMade = 0
    var copyReads = 0
    var tagCounts = TagCounts()
    var tags = 0
    var taggedKeys = 0
    var invalidTags = 0

    package init() {}

    /// Redis's own fields, in the section `stats`. Every core has all prefixes.
    package static func trackingLines(_ reports: [CachingReport]) -> InfoLines {
        var lines = InfoLines()
        lines.field("tracking_total_keys", reports.reduce(0) { $0 + $1.trackedKeys })
        lines.field("tracking_total_items", reports.reduce(0) { $0 + $1.trackedItems })
        lines.field("tracking_total_prefixes", reports.map(\.prefixes).max() ?? 0)
        return lines
    }

    /// In the section `coronet`.
    package static func coronetLines(_ reports: [CachingReport]) -> InfoLines {
        let fields: KeyValuePairs<String, KeyPath<CachingReport, Int>> = [
            "leases_active": \.leases, "lease_waiters": \.leaseWaiters, "leases_granted": \.counts.granted,
            "leases_fulfilled": \.counts.fulfilled, "leases_released": \.counts.released,
            "leases_expired": \.counts.expired, "leases_voided": \.counts.voided,
            "lease_sets_refused": \.counts.setsRefused, "lease_stale_replies": \.counts.staleReplies,
            "lease_busy_replies": \.counts.busyReplies, "tracking_invalidations": \.invalidations,
            "hot_keys": \.hotKeys, "hot_key_announcements": \.announcements, "hot_key_copies": \.copies,
            "hot_key_copies_made": \.copiesMade, "hot_key_copy_reads": \.copyReads, "mem_caching": \.bytes,
            "tags": \.tags, "tagged_keys": \.taggedKeys, "tags_reclaiming": \.invalidTags,
            "tag_keys_reclaimed": \.tagCounts.keysReclaimed, "tag_loads_refused": \.tagCounts.loadsRefused,
            "stampede_leases": \.stampedeLeases, "stampede_waiting_reads": \.waitingReads,
            "stampede_keys": \.stampedeKeys, "stampede_misses": \.stampede.misses,
            "stampede_early_misses": \.stampede.earlyMisses, "stampede_waits": \.stampede.waits,
            "stampede_fills": \.stampede.fills, "stampede_unfilled": \.stampede.unfilled,
            "stampede_plain_misses": \.stampede.plainMisses, "stampede_overflows": \.stampede.overflows,
            "stampede_overdue_misses": \.stampede.overdueMisses,
        ]
        var lines = InfoLines()
        for (name, path) in fields { lines.field(name, reports.reduce(0) { $0 + $1[keyPath: path] }) }
        // Every core counts each of them.
        lines.field("tag_invalidations", reports.map(\.tagCounts.invalidations).max() ?? 0)
        return lines
    }
}

extension CoreCaching {
    package func report(of shard: borrowing Shard) -> CachingReport {
        var report = CachingReport()
        (report.counts, report.leases) = (shard.observation.leases.counts, shard.observation.leases.count)
        report.leaseWaiters = leaseQueues.values.reduce(0) { $0 + $1.waiters.count { !$0.isPlainRead } }
        report.stampedeLeases = shard.observation.leases.implicitCount
        report.leases -= report.stampedeLeases
        report.stampede = shard.observation.leases.stampede.counts
        report.stampedeKeys = shard.observation.leases.stampede.count
        report.waitingReads = readWaits.values.reduce(0) { $0 + $1.placed.count }
        (report.trackingClients, report.invalidations) = (trackers.count, invalidationsSent)
        report.trackedKeys = shard.observation.tracking.keyCount
        report.trackedItems = shard.observation.tracking.itemCount
        report.prefixes = shard.observation.tracking.prefixCount
        (report.hotKeys, report.announcements) = (hotKeys(of: shard, onlyHot: true).count, announcements)
        report.copies = shard.observation.copied.liveCount
        (report.copiesMade, report.copyReads) = (copies.copiesMade, copies.readsServed)
        (report.tagCounts, report.invalidTags) = (shard.tagging.counts, shard.tagging.invalidCount)
        (report.tags, report.taggedKeys) = (shard.tagCount, shard.taggedKeyCount)
        report.bytes = byteCount(with: shard)
        return report
    }

    /// CONFIG RESETSTAT
    package mutating func resetStatistics(of shard: inout Shard) {
        shard.observation.leases.counts = LeaseCounts()
        shard.tagging.counts = TagCounts()
        shard.observation.leases.stampede.counts = StampedeCounts()
        (invalidationsSent, announcements) = (0, 0)
        (copies.copiesMade, copies.readsServed) = (0, 0)
    }

    /// The memory of the tables, which counts toward `used_memory`.
    package func byteCount(with shard: borrowing Shard) -> Int {
        shard.observation.leases.byteCount + shard.observation.tracking.byteCount
            + shard.observation.copied.byteCount + copies.table.byteCount + shard.tagging.fence.byteCount
    }
}
