// `coronet cluster import`: copies a running Redis, Valkey, Coronet or memcached into a cluster or a node. It is a client of both sides.
//
//     Importer            the calling thread: watches both sides, starts and stops the copiers, and decides when the copy is complete
//     Copier              a thread for each shard or server of the source
//       ShardFollower       takes a snapshot and the stream behind it, as a replica does
//       ShardScanner        SCAN and DUMP, where PSYNC is denied
//       MemcachedCopier     `lru_crawler metadump` and `mg`
//     TargetWriter        a copier's connections to the target
//     ImportModeKeeper    keeps the target from expiring keys by its own clock; without import mode, `ExpiringKeys` says what to check
//
// No write is ever sent twice. A key whose write is refused, unanswered or in any other doubt is read from the source again, and its value
// is written. If the doubt concerns more than some keys, the shard's slots are emptied on the target and copied again.

import Reactor

/// Why the import stops, in words for the operator.
package struct ImportError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

/// A server does not answer, or cannot serve for now. Another attempt may succeed.
struct LinkError: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

/// What the target holds of a shard cannot be brought up to date.
struct CopyAgain: Error { let reason: String }

/// The `Importer` has told the copier to end.
struct Stopped: Error {}

package struct ImportOptions: Sendable {
    package enum Verification: String, CaseIterable, Sendable { case sample, all }

    package var source: [Endpoint]
    package var target: Endpoint
    package var isFromMemcached = false
    package var follows = false
    /// The target's keys may be deleted.
    package var replaces = false
    /// The one database to copy, leaving out the others. With nil the source may use only database 0.
    package var database: Int?
    /// The target's database; nil for 0.
    package var targetDatabase: Int?
    /// The command that imports in the other direction.
    package var wayBack: String?
    /// The target may evict keys that the source would keep.
    package var allowsEviction = false
    package var ttlSecondsMax: Int?
    /// 0 for no limit.
    package var bytesPerSecond = 0
    package var timeoutSeconds = 300

    /// Without `ttlSecondsMax`, the TTL of a key that has none in memcached. They differ, so that the database does not reload all at once.
    static let defaultTTLSeconds = 1800...3600

    var filledDatabase: Int { targetDatabase ?? 0 }

    func hasTimedOut(since start: Instant) -> Bool {
        SystemClock.monotonic > start.advanced(byMillis: UInt64(timeoutSeconds) * 1000)
    }

    package init(source: [Endpoint], target: Endpoint) { (self.source, self.target) = (source, target) }
}
