import CacheTables
import Hooks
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

extension InfoLines {
    /// Redis's own fields, in the section `stats`. Every core has all prefixes.
    mutating func writeTracking(_ cores: [CachingReport]) {
        field("tracking_total_keys", cores.reduce(0) { $0 + $1.trackedKeys })
        field("tracking_total_items", cores.reduce(0) { $0 + $1.trackedItems })
        field("tracking_total_prefixes", cores.map(\.prefixes).max() ?? 0)
    }

    /// In the section `coronet`.
    mutating func writeCaching(_ cores: [CachingReport]) {
        let fields: KeyValuePairs<String, KeyPath<CachingReport, Int>> = [
            "leases_active": \.leases, "lease_waiters": \.leaseWaiters,
            "leases_granted": \.counts.granted, "leases_fulfilled": \.counts.fulfilled,
            "leases_released": \.counts.released, "leases_expired": \.counts.expired,
            "leases_voided": \.counts.voided, "lease_sets_refused": \.counts.setsRefused,
            "lease_stale_replies": \.counts.staleReplies,
            "lease_busy_replies": \.counts.busyReplies,
            "tracking_invalidations": \.invalidations, "hot_keys": \.hotKeys,
            "hot_key_announcements": \.announcements, "hot_key_copies": \.copies,
            "hot_key_copies_made": \.copiesMade, "hot_key_copy_reads": \.copyReads,
            "mem_caching": \.bytes,
        ]
        for (name, path) in fields { field(name, cores.reduce(0) { $0 + $1[keyPath: path] }) }
    }
}
