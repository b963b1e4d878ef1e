import CacheTables
import Keyspace

/// One core's share of the `INFO` fields of leases, client-side caching and hot keys.
struct CachingReport: Sendable {
    var counts = LeaseCounts()
    var leases = 0
    var leaseWaiters = 0
    var trackingClients = 0
    var trackedKeys = 0
    var trackedItems = 0
    var prefixes = 0
    var invalidations = 0
    var hotKeys = 0
    var announcements = 0
    var copies = 0
    var copiesMade = 0
    var copyReads = 0
    var bytes = 0
}

extension CoreState {
    var cachingReport: CachingReport {
        CachingReport(
            counts: shard.observation.leases.counts, leases: shard.observation.leases.count,
            leaseWaiters: caching.leaseQueues.values.reduce(0) { $0 + $1.waiters.count },
            trackingClients: caching.trackers.count, trackedKeys: shard.observation.tracking.keyCount,
            trackedItems: shard.observation.tracking.itemCount,
            prefixes: shard.observation.tracking.prefixCount,
            invalidations: caching.invalidationsSent, hotKeys: hotKeys(onlyHot: true).count,
            announcements: caching.announcements, copies: shard.observation.copied.liveCount,
            copiesMade: caching.copies.copiesMade, copyReads: caching.copies.readsServed, bytes: cachingBytes)
    }

    mutating func resetCachingStatistics() {
        shard.observation.leases.counts = LeaseCounts()
        (caching.invalidationsSent, caching.announcements) = (0, 0)
        (caching.copies.copiesMade, caching.copies.readsServed) = (0, 0)
    }
}

extension InfoText {
    /// Redis's own fields, in the section `stats`. Every core has all prefixes.
    mutating func writeTracking() {
        field("tracking_total_keys", report.sum(\.caching.trackedKeys))
        field("tracking_total_items", report.sum(\.caching.trackedItems))
        field("tracking_total_prefixes", report.largest(\.caching.prefixes))
    }

    /// In the section `coronet`.
    mutating func writeCaching() {
        let fields: KeyValuePairs<String, KeyPath<CoreReport, Int>> = [
            "leases_active": \.caching.leases, "lease_waiters": \.caching.leaseWaiters,
            "leases_granted": \.caching.counts.granted, "leases_fulfilled": \.caching.counts.fulfilled,
            "leases_released": \.caching.counts.released, "leases_expired": \.caching.counts.expired,
            "leases_voided": \.caching.counts.voided, "lease_sets_refused": \.caching.counts.setsRefused,
            "lease_stale_replies": \.caching.counts.staleReplies,
            "lease_busy_replies": \.caching.counts.busyReplies,
            "tracking_invalidations": \.caching.invalidations, "hot_keys": \.caching.hotKeys,
            "hot_key_announcements": \.caching.announcements, "hot_key_copies": \.caching.copies,
            "hot_key_copies_made": \.caching.copiesMade, "hot_key_copy_reads": \.caching.copyReads,
            "mem_caching": \.caching.bytes,
        ]
        for (name, path) in fields { field(name, report.sum(path)) }
    }
}
