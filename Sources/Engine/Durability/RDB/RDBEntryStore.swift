import Keyspace
import Wire

/// Decodes the entries of a snapshot and stores them in one shard. Lives on that shard's core.
package struct RDBEntryStore: ~Copyable {
    private let coreCount: Int
    /// The most keys that the whole file is believed to hold, and that one table is sized for in advance.
    private let fileKeysMax: Int
    package var presizedKeysMax = Int.max
    /// Strings that have been read and not stored: the memory that storing them will touch is on its way meanwhile.
    private var waiting: [Waiting] = []
    private var key = ByteBuffer()
    private var value = ByteBuffer()
    private var large = LargeEntryStore()
    package private(set) var keysLoaded = 0
    /// Keys left out because they have expired.
    package private(set) var keysExpired = 0
    /// Bytes of the entries that came in batches.
    package private(set) var bytesDone = 0

    private struct Waiting {
        let entry: RDBEntry
        let hash: KeyHash
        let database: DatabaseIndex
        /// Where in the file it begins.
        let offset: Int
    }

    private static let waitingMax = 16
    /// Type, key and value of one byte each.
    private static let entryBytesMin = 5

    package init(fileSize: Int, coreCount: Int) {
        self.coreCount = coreCount
        fileKeysMax = fileSize / Self.entryBytesMin
    }

    /// Stores some of the items of a batch.
    package mutating func store(
        _ indices: Range<Int>, of batch: RDBBatch, into shard: inout Shard, at now: UnixMillis
    ) throws(RDBReader.Failure) {
        let block = batch.block
        try store(indices, of: batch, block.bytes, into: &shard, at: now)
    }

    private mutating func store(
        _ indices: Range<Int>, of batch: RDBBatch, _ window: borrowing ByteBuffer, into shard: inout Shard,
        at now: UnixMillis
    ) throws(RDBReader.Failure) {
        let (start, version, templates) = (batch.block.start, batch.block.version, batch.block.templates)
        for index in indices {
            let place = batch.places[index]
            if place.isPiece {
                let piece = batch.block.pieces[place.offset]
                bytesDone += piece.range.count
                try add(piece, of: window, version: version, to: place.database, &shard, at: now)
                continue
            }
            var cursor = RDBCursor(window.bytes, at: place.offset)
            let item: RDBItem
            do throws(RDBError) {
                item = try cursor.item(version: version, templates, passing: false, wholeBytesMax: nil)
            } catch {
                throw RDBReader.Failure(error, at: start + place.offset)
            }
            switch item {
            case .entry(let entry):
                bytesDone += cursor.offset - place.offset
                try add(
                    entry, of: window, offset: start + place.offset, version: version, templates,
                    to: place.database,
                    &shard, at: now)
            case .resize(let keys, _):
                try flush(window, into: &shard, at: now)
                presize(place.database, of: &shard, fileKeys: keys)
            default: preconditionFailure("a batch holds only entries and table sizes")
            }
        }
        try flush(window, into: &shard, at: now)
    }

    /// Sizes a table for this core's share of so many keys, but not for more than the file can hold.
    func presize(_ database: DatabaseIndex, of shard: inout Shard, fileKeys: UInt64) {
        let keys = min(Int(clamping: fileKeys), fileKeysMax) / coreCount
        shard.prepare(for: min(keys, presizedKeysMax), in: database)
    }

    /// Takes an entry that lies in `window`. Call `flush` before the window changes.
    mutating func add(
        _ entry: RDBEntry, of window: borrowing ByteBuffer, offset: Int, version: Int,
        _ templates: HashTemplates,
        to database: DatabaseIndex, _ shard: inout Shard, at now: UnixMillis
    ) throws(RDBReader.Failure) {
        guard window.unpackUnlessPlain(entry.key, into: &key) else {
            try flush(window, into: &shard, at: now)
            throw RDBReader.Failure(.compression, at: offset)
        }
        // The base of an AOF keeps them: later records may prolong them.
        if let expiry = entry.expiry, expiry < now, !shard.isReplaying {
            keysExpired += 1
            return
        }
        let hash = shard.hash(window.text(of: entry.key, unpacked: key))
        let next = Waiting(entry: entry, hash: hash, database: database, offset: offset)
        guard entry.string != nil else {
            do throws(RDBError) {
                return try store(
                    collection: next, of: window, version: version, templates, into: &shard, at: now)
            } catch {
                // An earlier entry may be damaged too.
                try flush(window, into: &shard, at: now)
                throw RDBReader.Failure(error, at: offset)
            }
        }
        shard.prefetchBucket(hash, in: database)
        waiting.append(next)
        if waiting.count == Self.waitingMax { try flush(window, into: &shard, at: now) }
    }

    /// Takes the next piece of a large entry.
    mutating func add(
        _ piece: RDBPiece, of window: borrowing ByteBuffer, version: Int, to database: DatabaseIndex,
        _ shard: inout Shard, at now: UnixMillis
    ) throws(RDBReader.Failure) {
        try flush(window, into: &shard, at: now)
        do throws(RDBError) {
            switch try large.add(piece, of: window, version: version, to: database, &shard, at: now) {
            case .loaded: keysLoaded += 1
            case .expired: keysExpired += 1
            case .incomplete, .empty: break
            }
        } catch {
            throw RDBReader.Failure(error, at: piece.entryOffset)
        }
    }

    /// The key of the large entry that has begun and not ended.
    package var openKey: [UInt8]? { large.openKey }

    /// For a reader that passes keys on: stores what has come of an open list, set, sorted set or hash in database 0 as if it were
    /// the whole value. The caller removes that key before it reads on, and the next elements make a new one.
    package mutating func storeSlice(into shard: inout Shard, at now: UnixMillis) throws(RDBError) {
        try large.storeSlice(in: DatabaseIndex(rawValue: 0), &shard, at: now)
    }

    /// The load is over, well or badly: frees what there is of an incomplete entry.
    package mutating func finish(_ shard: inout Shard) { large.abandon(&shard) }

    /// Stores the entries that wait.
    mutating func flush(
        _ window: borrowing ByteBuffer, into shard: inout Shard, at now: UnixMillis
    ) throws(RDBReader.Failure) {
        defer { waiting.removeAll(keepingCapacity: true) }
        for index in waiting.indices {
            if let error = store(string: waiting[index], of: window, into: &shard, at: now) {
                throw RDBReader.Failure(error, at: waiting[index].offset)
            }
        }
    }

    private mutating func store(
        collection next: Waiting, of window: borrowing ByteBuffer, version: Int, _ templates: HashTemplates,
        into shard: inout Shard,
        at now: UnixMillis
    ) throws(RDBError) {
        let entry = next.entry
        let image = try CollectionImage(entry, in: window.bytes, version: version, templates)
        // Old versions of Redis could write empty collections.
        guard image.count > 0 || image.kind == .stream else { return }
        guard shard.locate(window.text(of: entry.key, unpacked: key), next.hash, in: next.database) == nil
        else { throw .duplicateKey }
        let outcome = shard.load(
            image, window.text(of: entry.key, unpacked: key), next.hash, in: next.database,
            expiry: entry.expiry, idleSeconds: entry.idleSeconds.map { Int(clamping: $0) },
            frequency: entry.frequency, at: now)
        switch outcome {
        case .stored: keysLoaded += 1
        case .duplicate: throw .value("a member appears a second time")
        case .noRoom: throw .noRoom
        }
    }

    private mutating func store(
        string next: Waiting, of window: borrowing ByteBuffer, into shard: inout Shard, at now: UnixMillis
    ) -> RDBError? {
        guard let string = next.entry.string, window.unpackUnlessPlain(next.entry.key, into: &key),
            window.unpackUnlessPlain(string, into: &value)
        else { return .compression }
        switch load(next, string, of: window, into: &shard, at: now) {
        case .stored: keysLoaded += 1
        case .duplicate: return .duplicateKey
        case .noRoom: return .noRoom
        }
        return nil
    }

    private func load(
        _ next: Waiting, _ string: RDBString, of window: borrowing ByteBuffer, into shard: inout Shard,
        at now: UnixMillis
    ) -> LoadOutcome {
        let entry = next.entry
        let text = window.text(of: string, unpacked: value)
        if entry.tagList != nil {
            return shard.load(
                window.text(of: entry.key, unpacked: key), next.hash, in: next.database, value: text,
                tag: entry.tag, tags: entry.tags(in: window.bytes), encoding: .natural(for: text),
                expiry: entry.expiry, idleSeconds: entry.idleSeconds.map { Int(clamping: $0) },
                frequency: entry.frequency, at: now)
        }
        return shard.load(
            window.text(of: entry.key, unpacked: key), next.hash, in: next.database, value: text,
            tag: entry.tag, encoding: .natural(for: text), expiry: entry.expiry,
            idleSeconds: entry.idleSeconds.map { Int(clamping: $0) }, frequency: entry.frequency, at: now)
    }
}

extension ByteBuffer {
    /// Unpacks a string of these bytes into `buffer`, unless it can be used where it lies. False if it does not unpack.
    func unpackUnlessPlain(_ string: RDBString, into buffer: inout ByteBuffer) -> Bool {
        if case .plain = string { return true }
        return unpack(string, into: &buffer)
    }

    /// The text of a string after `unpackUnlessPlain`.
    @_lifetime(borrow self, borrow buffer)
    func text(of string: RDBString, unpacked buffer: borrowing ByteBuffer) -> RawSpan {
        if case .plain(let range) = string { return bytes.extracting(range) }
        return buffer.bytes
    }
}
