/// How a snapshot or a payload stores a hash with field TTLs, which Redis and Valkey encode differently. A server that has no such TTLs, or
/// reads only the other encoding, refuses the data. All other data is RDB 10 in either dialect.
package enum RDBDialect: Sendable {
    /// RDB 12 of Redis 7.4 and later. Files always have this one.
    case redis
    /// RDB 80 of Valkey 9, for a full sync and `MIGRATE`.
    case valkey

    var version: Int { self == .redis ? 12 : RDB.valkeyVersion }

    /// The first bytes of a snapshot.
    func signature(hasFieldTTLs: Bool) -> String {
        !hasFieldTTLs
            ? "REDIS00\(RDB.versionWritten)" : self == .redis ? "REDIS00\(version)" : "VALKEY0\(version)"
    }

    var typeOfHashWithTTLs: UInt8 {
        self == .redis ? RDBType.hashWithEarliestDeadline : RDBType.hashWithDeadlines
    }
}
