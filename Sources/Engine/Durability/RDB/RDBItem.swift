import CacheTables
import Keyspace
import Wire

/// What stands next in a snapshot.
package enum RDBItem: Equatable, Sendable {
    /// A key with its value.
    case entry(RDBEntry)
    /// The entries that follow belong to this database.
    case select(UInt64)
    /// So many keys are to come, so many of them expire.
    case resize(keys: UInt64, expiring: UInt64)
    /// A fact about the file.
    case fact(name: RDBString, value: RDBString)
    /// Where the names lie that hashes can refer to.
    case template(Range<Int>)
    /// The code of a function library.
    case function(RDBString)
    /// Something beside keys that this program does not hold, and what it is.
    case foreign(String)
    /// The end. The checksum is nil in versions without one.
    case end(checksum: UInt64?)

    /// What `foreign` calls the AUX record of a module. It belongs to no key, and loading skips it.
    package static var moduleData: String { "data of modules" }
}

/// A key and its value as they lie in a snapshot.
package struct RDBEntry: Equatable, Sendable {
    /// Redis's number of the value's type.
    package var type: UInt8
    /// The key.
    package var key: RDBString
    /// Where the value lies, from behind the key to its end.
    package var value: Range<Int>
    /// The value of a string.
    package var string: RDBString?
    /// When it expires.
    package var expiry: UnixMillis?
    /// Seconds since it was last used, if the file says so.
    package var idleSeconds: UInt64?
    /// Its access frequency, if the file says so.
    package var frequency: UInt8?
    package var tag: ItemTag = []
    /// Where its `TagList` lies.
    var tagList: Range<Int>?
    /// Where the AUX fields with the deadlines of its hash's fields lie.
    var deadlines: Range<Int>?
    /// The value has not been read: it follows in pieces, and only the lengths in `string` mean something.
    var isSplit = false
}

extension RDBEntry {
    /// Its invalidation tags, from the bytes that it was read from.
    package func tags(in bytes: RawSpan) -> TagList {
        guard let tagList else { return TagList() }
        return TagList(encoded: bytes.extracting(tagList)) ?? TagList()
    }
}

extension RDBCursor {
    /// The version of a file, from its first nine bytes.
    package mutating func header() throws(RDBError) -> Int {
        try require(RDB.headerLength)
        let header = bytes.extracting(offset..<offset + RDB.headerLength).copied()
        if header.starts(with: "VCS".utf8) {
            throw .unreadable(
                "Valkey has compressed it as a whole; set rdbcompression yes there, and save or rewrite again"
            )
        }
        guard let magic = RDB.Magic(header) else { throw .noMagic }
        var version = 0
        for byte in header[magic.rawValue.utf8.count...] {
            let digit = byte &- UInt8(ascii: "0")
            guard digit <= 9 else { throw .version(nil) }
            version = version * 10 + Int(digit)
        }
        guard magic.versions.contains(version) else { throw .version(version) }
        offset += RDB.headerLength
        return version
    }

    /// The next item. Where it throws, `offset` may stand anywhere: the caller knows where the item began.
    /// - Parameters:
    ///   - version: of the file.
    ///   - passing: whether to pass over values of types that are not held, instead of refusing them.
    ///   - wholeBytesMax: if set, it stops before a long string, and before a collection of more bytes than this.
    mutating func item(version: Int, _ templates: HashTemplates, passing: Bool, wholeBytesMax: Int?)
        throws(RDBError) -> RDBItem
    {
        var entry = RDBEntry(type: 0, key: .number(0), value: 0..<0)
        while true {
            let start = offset
            let first = try byte()
            guard let opcode = RDB.Opcode(rawValue: first) else {
                entry.type = first
                return .entry(
                    try self.entry(entry, version: version, templates, passing: passing, wholeBytesMax))
            }
            switch opcode {
            case .expirySeconds:
                let seconds = Int64(Int32(truncatingIfNeeded: try littleEndian(4)))
                entry.expiry = UnixMillis(rawValue: seconds * 1000)
            case .expiryMillis:
                entry.expiry = UnixMillis(rawValue: Int64(bitPattern: try littleEndian(8)))
            case .idle: entry.idleSeconds = try length()
            case .frequency: entry.frequency = try byte()
            case .select: return .select(try length())
            case .resize: return .resize(keys: try length(), expiring: try length())
            case .fact:
                let (name, value) = (try string(), try string())
                if isDeadline(name) {
                    entry.deadlines = (entry.deadlines?.lowerBound ?? start)..<offset
                    continue
                }
                if case .plain(let text) = name, bytes.extracting(text).spells(RDB.tagListName) {
                    guard case .plain(let list) = value,
                        TagList(encoded: bytes.extracting(list))?.isEmpty == false
                    else { throw .value("the tags of a key are malformed") }
                    entry.tagList = list
                    continue
                }
                guard let tag = tag(name, value) else { return .fact(name: name, value: value) }
                entry.tag = tag
            case .end:
                return .end(checksum: version < RDB.firstVersionWithChecksum ? nil : try littleEndian(8))
            case .template where RDB.hasTemplates(version): return .template(try skipTemplate())
            case .template: throw .unknownType(first)
            case .keyFacts where version < RDB.firstVersionWithKeyFacts: throw .unknownType(first)
            case .keyFacts where version >= RDB.valkeyVersion:
                // A slot import under way: its name and slot ranges. If it fails, Valkey deletes the keys one by one.
                _ = try string()
                for _ in 0..<(try count()) { _ = (try length(), try length()) }
            case .keyFacts: throw .itemNotHeld("module metadata for keys")
            case .slotInfo: for _ in 0..<3 { _ = try length() }
            case .functionBeforeRelease: throw .itemNotHeld("functions of a release candidate")
            case .function: return .function(try string())
            case .moduleFact:
                try skipModule()
                return .foreign(RDBItem.moduleData)
            }
        }
    }

    /// The tag in an AUX field; nil for any other field.
    private func tag(_ name: RDBString, _ value: RDBString) -> ItemTag? {
        guard case .plain(let range) = name, bytes.extracting(range).spells(RDB.tagName),
            case .plain(let digits) = value
        else { return nil }
        return Decimal.parseUnsigned(bytes.extracting(digits)).map(ItemTag.init(rawValue:))
    }

    private mutating func entry(
        _ begun: RDBEntry, version: Int, _ templates: HashTemplates, passing: Bool, _ wholeBytesMax: Int?
    ) throws(RDBError) -> RDBEntry {
        guard RDB.typeName(begun.type) != nil else { throw .unknownType(begun.type) }
        try RDBType.check(begun.type, version: version)
        var entry = begun
        entry.key = try string()
        let start = offset
        if entry.type == RDB.typeString {
            let long = wholeBytesMax == nil ? nil : try string(longerThan: RDBSplitter.wholeStringBytesMax)
            entry.isSplit = long != nil
            if let long { entry.string = long } else { entry.string = try string() }
        } else if let wholeBytesMax, RDBLayout.hasParts(entry.type) {
            entry.isSplit = try !skipValue(type: entry.type, version: version, within: wholeBytesMax)
        } else if passing || RDB.kind(ofType: entry.type) != nil {
            try skipValue(type: entry.type, version: version, templates)
        } else {
            throw .typeNotHeld(entry.type)
        }
        entry.value = start..<offset
        return entry
    }

    /// Passes over a value unless it takes more than so many bytes, compressed or not. Returns whether it did.
    private mutating func skipValue(type: UInt8, version: Int, within bytesMax: Int) throws(RDBError) -> Bool
    {
        let end = offset + bytesMax
        var probe = RDBCursor(bytes.extracting(0..<min(end, bytes.byteCount)), at: offset, limit: limit)
        do throws(RDBError) { try probe.skipValue(type: type, version: version) } catch {
            if case .tooShort(let needed) = error, needed > end { return false }
            throw error
        }
        let (stop, unpacked) = (probe.offset, probe.unpackedBytes)
        guard unpacked <= bytesMax else { return false }
        (offset, unpackedBytes) = (stop, unpackedBytes + unpacked)
        return true
    }
}
