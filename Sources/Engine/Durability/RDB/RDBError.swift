import Keyspace

/// Why bytes are no snapshot, or none that can be read here.
package enum RDBError: Error, Equatable, Sendable {
    /// The bytes end before the item does; it has at least so many bytes.
    case tooShort(needed: Int)
    /// The first bytes are neither REDIS nor VALKEY.
    case noMagic
    /// A version that is not read, or one that is no number.
    case version(Int?)
    /// A length is expected here, but an encoding stands there.
    case lengthEncoding(UInt8)
    /// A string's encoding that no version knows.
    case stringEncoding(UInt8)
    /// A compressed string does not unpack to its length.
    case compression
    /// A string longer than any may be.
    case stringTooLong(UInt64)
    /// A type or opcode that no version that is read has.
    case unknownType(UInt8)
    /// A value of a type that this program does not hold.
    case typeNotHeld(UInt8)
    /// Something beside keys that this program does not hold: functions, data of modules.
    case itemNotHeld(String)
    /// A database beyond those that are configured.
    case database(UInt64)
    /// The value's parts do not fit together.
    case value(String)
    /// The same key a second time.
    case duplicateKey
    /// The file cannot be read.
    case unreadable(String)
    /// Its permissions keep the program from reading the file.
    case forbidden
    /// The shard has no room for it.
    case noRoom
    /// The checksum at the end is another than that of the bytes.
    case checksum(found: UInt64, computed: UInt64)
    /// There are only zeros from an offset to the end of the file.
    case zeros(from: Int)
    /// Bytes follow the end.
    case trailingBytes(Int)

    /// In words, without the place.
    package var sentence: String {
        switch self {
        case .tooShort: "the file ends in the middle of an item"
        case .noMagic: "it does not begin with REDIS or VALKEY: this is not an RDB file"
        case .version(let version):
            version.map {
                "it has version \($0); \(RDB.versionsInWords) can be read. Upgrade Coronet, or copy the keys with a tool that reads and writes values by their type, and not by DUMP"
            }
                ?? "its version is not a number"
        case .lengthEncoding(let byte): "a length is expected, but the byte is \(RDBError.hex(byte))"
        case .stringEncoding(let byte): "a string has the unknown encoding \(RDBError.hex(byte))"
        case .compression: "a compressed string cannot be decompressed"
        case .stringTooLong(let length): "a string claims to have \(length) bytes"
        case .unknownType(let type): "\(RDBError.hex(type)) is not a type or opcode of \(RDB.versionsInWords)"
        case .typeNotHeld(let type):
            "a value has type \(type), \(RDB.typeName(type) ?? "unknown"), which this version does not support"
        case .itemNotHeld(let what): "it contains \(what), which this version does not support"
        case .database(let number):
            "it has keys in database \(number), beyond the configured ones"
                + (number < UInt64(DatabaseIndex.countMax) ? ": raise 'databases'" : "")
        case .value(let what): "a value is damaged: \(what)"
        case .duplicateKey: "a key appears a second time"
        case .unreadable(let reason): "it cannot be read: \(reason)"
        case .forbidden: "it cannot be read: permission denied for the user that runs this node"
        case .noRoom: "its keys exceed a shard's capacity: raise shard-reserve"
        case .checksum(let found, let computed):
            "its checksum is \(RDBError.hex(found)), but the computed checksum is \(RDBError.hex(computed))"
        case .zeros(let start): "an item reaches into the zeros that fill the file from offset \(start) on"
        case .trailingBytes(let count): "\(count) bytes follow its end"
        }
    }

    /// Who can do something about it.
    package enum Remedy: Sendable {
        /// A directive, which the sentence names.
        case configuration
        /// Who may change the file's permissions.
        case permission
        /// Nobody, as long as this program is to start with the file: it is whole, but says what cannot be held here.
        case none
        /// `coronet check rdb`.
        case repair
    }

    /// What helps.
    package var remedy: Remedy {
        switch self {
        case .database(let number) where number < UInt64(DatabaseIndex.countMax): .configuration
        case .noRoom: .configuration
        case .forbidden: .permission
        case .typeNotHeld, .itemNotHeld, .database, .version, .noMagic, .unreadable: .none
        default: .repair
        }
    }

    /// Whether a check that goes on behind it may find more of the kind.
    package var isFirstOfMany: Bool {
        switch self {
        case .typeNotHeld, .itemNotHeld: true
        default: false
        }
    }

    private static func hex(_ value: some BinaryInteger) -> String { "0x" + String(value, radix: 16) }
}

extension RDBReader.Failure {
    /// What helps. A file of which not one item can be read has nothing that a repair could keep.
    package var remedy: RDBError.Remedy {
        let isAllLost = offset <= RDB.headerLength && error != .compression
        return isAllLost && error.remedy == .repair ? .none : error.remedy
    }
}
