/// How a snapshot stores the TTLs of hash fields. Files are always `compatible`; the others are for a full sync.
package enum RDBDialect: Sendable {
    /// RDB 10, with the TTLs in AUX fields that only Coronet reads.
    case compatible
    /// RDB 12 of Redis 7.4 and later.
    case redis
    /// RDB 80 of Valkey 9.
    case valkey

    /// The first bytes of a snapshot.
    var signature: String {
        switch self {
        case .compatible: "REDIS00\(RDB.versionWritten)"
        case .redis: "REDIS0012"
        case .valkey: "VALKEY0\(RDB.valkeyVersion)"
        }
    }

    /// The type of a hash that has the TTLs among its fields.
    var typeOfHashWithTTLs: UInt8? {
        switch self {
        case .compatible: nil
        case .redis: 24
        case .valkey: 22
        }
    }
}
