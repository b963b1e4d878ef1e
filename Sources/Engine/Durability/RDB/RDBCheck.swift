import Keyspace
import Wire

/// Looks through a file to its end, or as far as it can be followed: what it holds, what is wrong, and which parts of it
/// are whole. Knows the outside of every type, so that it counts what this version cannot hold.
package struct RDBCheck: ~Copyable {
    /// What it has found.
    package struct Report: Sendable {
        /// The file's version; 0 if it has none.
        package var version = 0
        /// Facts about the file.
        package var facts: [(name: String, value: String)] = []
        /// Keys by database.
        package var keys: [UInt64: Int] = [:]
        /// Keys by type's number.
        package var types: [UInt8: Int] = [:]
        /// Things beside keys that no node of this version holds: how many, by what they are.
        package var foreign: [String: Int] = [:]
        /// Keys that expire.
        package var expiring = 0
        /// Entries that can be followed, but whose keys or values cannot be read: their offsets.
        package var damagedEntries: [Int] = []
        /// What is wrong with some of the first 20 of them, by their offset.
        package var reasons: [Int: String] = [:]
        /// Entries whose key has been there before: how many, and where the first is. No start accepts one.
        package var repeatedEntries: (count: Int, first: Int) = (0, 0)
        /// Why the file cannot be followed further, and where.
        package var failure: RDBReader.Failure?
        /// Where the snapshot ends, its checksum included, whatever that says; nil if it cannot be followed so far.
        package var end: Int?
        /// The whole parts of the file: its header, and items one after the other.
        package var wholeParts: [Range<Int>] = []
        /// Keys of all databases.
        package var keyCount: Int { keys.values.reduce(0, +) }
        /// Nothing is wrong.
        package var isWhole: Bool { failure == nil && damagedEntries.isEmpty && repeatedEntries.count == 0 }
    }

    private var reader: RDBReader
    /// Where the zeros begin that fill the file to its end.
    private let zerosStart: Int
    private var sum = CRC64()
    private var summedTo = 0
    private var database: UInt64 = 0
    private var scratch = ByteBuffer()
    /// Hashes of all keys with their databases: some 20 bytes a key.
    private var seen: Set<UInt64> = []
    private var large = LargeEntryCheck()
    /// What has been found so far.
    package private(set) var report = Report()
    /// There is nothing more to look at.
    package private(set) var isDone = false

    /// A check of a file.
    /// - Parameter zerosStart: from where on it holds only zeros, as after a power cut. They would read as a string without a key and
    ///   without content, and end a value that has lost its own end.
    package init(fileSize: Int, zerosFrom zerosStart: Int? = nil) {
        self.zerosStart = zerosStart ?? fileSize
        reader = RDBReader(fileSize: fileSize, passesForeign: true)
    }

    /// Which bytes to read next.
    package var wanted: Range<Int> { reader.wanted }

    /// The bytes of `wanted`, or the first part of them.
    package mutating func take(_ bytes: RawSpan) {
        addSum(through: reader.itemEndOffset)
        reader.take(bytes)
    }

    /// Looks at items until it needs the bytes of `wanted`, or is done.
    package mutating func run() {
        do throws(RDBReader.Failure) {
            while !isDone, let unit = try reader.nextUnit() {
                if report.version == 0 { beginParts() }
                switch unit {
                case .item(let item):
                    try checkForZeros(item)
                    try look(at: item)
                case .piece(let piece): try look(at: piece)
                }
            }
        } catch {
            report.failure = error
            report.version = reader.version
            isDone = true
        }
    }

    private mutating func beginParts() {
        report.version = reader.version
        report.wholeParts = [0..<RDB.headerLength]
    }

    /// Only the end of a snapshot may be zeros: a checksum that nobody has computed.
    private func checkForZeros(_ item: RDBItem) throws(RDBReader.Failure) {
        if case .end = item { return }
        guard reader.itemEndOffset > zerosStart else { return }
        throw RDBReader.Failure(.zeros(from: zerosStart), at: reader.itemOffset)
    }

    private mutating func look(at piece: RDBPiece) throws(RDBReader.Failure) {
        guard reader.itemEndOffset <= zerosStart else {
            throw RDBReader.Failure(.zeros(from: zerosStart), at: piece.entryOffset)
        }
        large.add(piece, of: reader.window, version: reader.version)
        guard piece.isLast else { return }
        let entry = large.readableEntry
        large = LargeEntryCheck()
        guard let entry else { return report.damagedEntries.append(piece.entryOffset) }
        scratch.removeAll()
        scratch.append(reader.splitter.key)
        count(readable: entry, from: piece.entryOffset)
    }

    private mutating func look(at item: RDBItem) throws(RDBReader.Failure) {
        switch item {
        case .entry(let entry): count(entry)
        case .select(let number):
            database = number
            keepItem()
        case .resize, .template: keepItem()
        // It is kept or dropped with the entry that it announces.
        case .fact(.plain(let name), _) where reader.window.bytes.extracting(name).spells(RDB.deadlineKeyName):
            break
        case .fact(let name, let value):
            note(name, value)
            keepItem()
        case .function:
            report.foreign[RDB.functions, default: 0] += 1
            keepItem()
        case .foreign(let name):
            report.foreign[name, default: 0] += 1
            keepItem()
        case .end(let checksum):
            isDone = true
            report.end = reader.itemEndOffset
            addSum(through: reader.itemEndOffset - (checksum == nil ? 0 : 8))
            if let checksum, checksum != 0, checksum != sum.value {
                throw RDBReader.Failure(
                    .checksum(found: checksum, computed: sum.value), at: reader.itemEndOffset - 8)
            }
            if reader.itemEndOffset < reader.fileSize {
                throw RDBReader.Failure(
                    .trailingBytes(reader.fileSize - reader.itemEndOffset), at: reader.itemEndOffset)
            }
        }
    }

    private mutating func count(_ entry: RDBEntry) {
        guard entry.string.map({ unpacks($0) }) ?? isReadable(collection: entry),
            reader.window.unpack(entry.key, into: &scratch)
        else {
            report.damagedEntries.append(reader.itemOffset)
            return
        }
        count(readable: entry, from: reader.itemOffset)
    }

    /// Its key is in `scratch`.
    private mutating func count(readable entry: RDBEntry, from offset: Int) {
        guard seen.insert(hashOfKey()).inserted else {
            if report.repeatedEntries.count == 0 { report.repeatedEntries.first = offset }
            report.repeatedEntries.count += 1
            return
        }
        report.keys[database, default: 0] += 1
        report.types[entry.type, default: 0] += 1
        if entry.expiry != nil { report.expiring += 1 }
        keepItem(from: offset)
    }

    /// What is not supported counts as readable.
    private mutating func isReadable(collection entry: RDBEntry) -> Bool {
        do throws(RDBError) {
            return try !CollectionImage(
                entry, in: reader.window.bytes, version: reader.version, reader.templates
            )
            .isInconsistent
        } catch {
            if error == .typeNotHeld(entry.type) { return true }
            if report.damagedEntries.count < 20, case .value(let reason) = error {
                let offset = reader.itemOffset
                report.reasons[offset] = reason
            }
            return false
        }
    }

    /// Of the key in `scratch`.
    private func hashOfKey() -> UInt64 {
        var sum = CRC64()
        sum.add(scratch.bytes)
        var hasher = Hasher()
        hasher.combine(database)
        hasher.combine(scratch.count)
        hasher.combine(sum.value)
        return UInt64(bitPattern: Int64(hasher.finalize()))
    }

    private mutating func note(_ name: RDBString, _ value: RDBString) {
        guard name.length < 256, value.length < 256, let name = text(name), let value = text(value) else {
            return
        }
        if name != RDB.paddingName, name != RDB.slotName { report.facts.append((name, value)) }
    }

    private mutating func text(_ string: RDBString) -> String? {
        guard unpacks(string) else { return nil }
        return String(decoding: scratch.bytes.copied(), as: UTF8.self)
    }

    /// Whether the string can be read; it is in `scratch` then. What is plain needs no look unless it is wanted.
    private mutating func unpacks(_ string: RDBString) -> Bool {
        if case .plain(let range) = string, range.count >= 256 { return true }
        return reader.window.unpack(string, into: &scratch)
    }

    private mutating func keepItem(from offset: Int? = nil) {
        let item = (offset ?? reader.itemOffset)..<reader.itemEndOffset
        if let last = report.wholeParts.last, last.upperBound == item.lowerBound {
            report.wholeParts[report.wholeParts.count - 1] = last.lowerBound..<item.upperBound
        } else {
            report.wholeParts.append(item)
        }
    }

    private mutating func addSum(through end: Int) {
        guard end > summedTo else { return }
        sum.add(reader.window, summedTo - reader.windowStart..<end - reader.windowStart)
        summedTo = end
    }
}
