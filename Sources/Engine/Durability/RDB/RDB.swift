import Wire

/// Redis's snapshot format.
///
/// ```
///  "REDIS" | version, 4 digits | items ... | 0xFF | CRC64, 8 bytes, lowest first; 0 for none |
///
///  item:  0xFE db                                the keys that follow belong to this database
///         0xFB keys expiring                     how many are to come: a hint
///         0xFA name value                        a fact about the file
///         [0xFD secs | 0xFC ms] [0xF8 idle | 0xF9 freq] type key value
///
///  length:  00llllll | 01llllll llllllll | 0x80 + 32 bits | 0x81 + 64 bits, highest byte first
///  string:  length bytes | 0xC0 int8 | 0xC1 int16 | 0xC2 int32, lowest byte first | 0xC3 length length LZF
/// ```
/// Valkey has gone its own way with version 80, whose files begin with "VALKEY" and three digits.
/// Source: rdb.h and rdb.c of Redis 7.0; for later versions files that Redis 7.2 to 8.8 and Valkey 9.1 have written, and for
/// versions 15 and 81 their descriptions.
package enum RDB {
    /// The version that is written unless hash fields have TTLs: the newest that redis-server 7.0 reads.
    package static let versionWritten = 10
    /// The versions of Redis that are read.
    package static let versionsRead = 1...15
    /// The version of Valkey that is written, and the first that is read.
    package static let valkeyVersion = 80
    static let valkeyVersionsRead = 80...81
    /// The same in words.
    static let versionsInWords = "versions 1 to 15 of Redis and 80 to 81 of Valkey"
    /// The length of the magic word and the version.
    package static let headerLength = 9
    /// From this version on there is a checksum.
    static let firstVersionWithChecksum = 5
    /// From this version on modules may say something about keys that are none of theirs.
    static let firstVersionWithKeyFacts = 13

    static func hasTemplates(_ version: Int) -> Bool { version >= 15 && version < valkeyVersion }

    /// The word that a file begins with: whose format it has.
    package enum Magic: String, CaseIterable, Sendable {
        case redis = "REDIS"
        case valkey = "VALKEY"

        /// The one with which these bytes begin.
        package init?(_ start: [UInt8]) {
            guard let found = Self.allCases.first(where: { start.starts(with: $0.rawValue.utf8) }) else {
                return nil
            }
            self = found
        }

        /// The versions that are read.
        var versions: ClosedRange<Int> {
            switch self {
            case .redis: versionsRead
            case .valkey: valkeyVersionsRead
            }
        }
    }

    /// What stands where a type could stand.
    enum Opcode: UInt8 {
        case template = 0xF2
        /// In Valkey's files: slots that were moving in.
        case keyFacts = 0xF3
        case slotInfo = 0xF4
        case function = 0xF5
        case functionBeforeRelease = 0xF6
        case moduleFact = 0xF7
        case idle = 0xF8
        case frequency = 0xF9
        case fact = 0xFA
        case resize = 0xFB
        case expiryMillis = 0xFC
        case expirySeconds = 0xFD
        case select = 0xFE
        case end = 0xFF
    }

    /// The fact that is there to fill a page: its value is zeros. Readers pass over facts that they do not know.
    static let paddingName = "padding"
    /// The AUX field that holds the `ItemTag` of the next key, in decimal.
    static var tagName: StaticString { "mc-flags" }
    /// The AUX field that holds the `TagList` of the next key.
    static var tagListName: StaticString { "coronet-tags" }
    /// How many keys a slot has, so that Valkey makes room for them: a fact for each slot.
    static let slotName = "slot-info"

    /// What a snapshot or a log may hold beside keys.
    package static let functions = "libraries of functions"

    /// The first byte of a string value.
    package static let typeString: UInt8 = 0

    /// The last bytes of a file of a version, behind bytes with this sum.
    package static func end(of version: Int, after sum: CRC64) -> [UInt8] {
        let end: [UInt8] = [Opcode.end.rawValue]
        guard version >= firstVersionWithChecksum else { return end }
        var sum = sum
        sum.add(end.span.raw)
        return end + (0..<8).map { UInt8(truncatingIfNeeded: sum.value >> UInt64(8 * $0)) }
    }

    /// What a type's number stands for; nil where no version that is read knows it.
    package static func typeName(_ type: UInt8) -> String? {
        let names: [String?] = [
            "string", "list", "set", "sorted set", "hash", "sorted set (binary scores)", "module (old)",
            "module", nil, "hash (zipmap)", "list (ziplist)", "set (intset)", "sorted set (ziplist)",
            "hash (ziplist)", "list (quicklist of ziplists)", "stream", "hash (listpack)",
            "sorted set (listpack)", "list (quicklist)", "stream (version 2)", "set (listpack)",
            "stream (version 3)", "hash with expiring fields (Valkey)",
            "packed hash with expiring fields (preview)",
            "hash with expiring fields", "packed hash with expiring fields", "stream (version 4)",
            "stream (version 5)", "array", "packed hash with a template",
            "packed hash that refers to a template",
            "hash with a template", "hash that refers to a template",
        ]
        return Int(type) < names.count ? names[Int(type)] : nil
    }
}
