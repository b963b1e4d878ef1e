// FollowPostgres: `coronet follow-postgres`, which reads PostgreSQL's logical replication and invalidates the cache keys and
// tags of each changed row. It is a client of both, follows on one thread with blocking calls, and keeps no files.
//
//     slot ── pgoutput ──▶ ChangeMapper ── batch ──▶ wait until visible ──▶ Cache: UNLINK, TAG.INVALIDATE
//       ▲                                                                     │
//       └────────────── confirm, some seconds later ◀── marker in each shard ◀┘
//
// An error ends the session, and the next one resumes at the slot's confirmed position, as after kill -9. The trouble of one row
// or table only widens what is invalidated, and that of one shard leaves a `Gap`. Migrations are not in the log: they show as a
// difference between a `TableState` and its digest in the marker.
//
//   Changes/    Rules, the pgoutput decoder, and which names a change invalidates. Pure.
//   Database/   libpq, the checks of the database's setup, and the replication stream
//   Cache/      The primaries of a node or cluster, and the markers that show what they have applied
//   Program/    A session, the main thread and the metrics
import ClusterAdmin
import Wire

package struct FollowOptions: Sendable {
    /// A libpq connection string or URL.
    package var postgres = ""
    /// Standbys from which applications load values.
    package var standbys: [String] = []
    package var publication = "coronet"
    package var slot = "coronet"
    package var rules: [Rule] = []
    package var cache: [NodeAddress] = []
    package var database = 0
    package var metricsPort: UInt16?
    package var bind = ["127.0.0.1"]

    package init() {}
}

package struct FollowError: Error, Equatable, CustomStringConvertible {
    package let description: String
    /// PostgreSQL's SQLSTATE, if the error is the server's.
    var code: String?

    init(_ description: String, code: String? = nil) { (self.description, self.code) = (description, code) }
}

extension String {
    /// FNV-1a, for values that must be the same in every process.
    var stableHash: UInt64 { utf8.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 } }
}

/// A position in the write-ahead log.
struct LSN: Comparable, CustomStringConvertible {
    let value: UInt64

    init(_ value: UInt64) { self.value = value }

    /// Reads PostgreSQL's form, such as `16/B374D848`.
    init(parsing text: String?) throws(FollowError) {
        let halves = (text ?? "").split(separator: "/").map { UInt32($0, radix: 16) }
        guard halves.count == 2, let high = halves[0], let low = halves[1] else {
            throw FollowError("'\(text ?? "NULL")' is not a log position")
        }
        value = UInt64(high) << 32 | UInt64(low)
    }

    var description: String {
        [value >> 32, value & 0xFFFF_FFFF].map { String($0, radix: 16, uppercase: true) }.joined(
            separator: "/")
    }

    func bytes(after earlier: LSN) -> UInt64 { value - min(value, earlier.value) }

    static func < (left: LSN, right: LSN) -> Bool { left.value < right.value }
}
