import Keyspace
import Wire

/// The one pass over a snapshot file: computes its checksum, collects what is not a key, and finds each entry's core.
///
/// With several cores it decodes keys only (`split`); the owners decode and store the values in parallel (`takeBatches`).
/// A single core stores each entry as it is read (`step`). A large entry is handled in pieces either way. Used by one core at a time.
package struct RDBLoader: ~Copyable, Sendable {
    /// What a step has come to.
    package enum Progress: Equatable, Sendable {
        /// There is more to do with the bytes at hand.
        case busy
        /// It needs the bytes of `wanted`.
        case needsBytes
        /// The end has been reached; the file's checksum, if it has one, and where the snapshot ends.
        case done(checksum: UInt64?, end: Int)
    }

    private var reader: RDBReader
    private let databaseCount: Int
    private let only: DatabaseIndex?
    private var database = DatabaseIndex(rawValue: 0)
    private var sum = CRC64()
    /// Up to where the file is in `sum`.
    private var summed = 0
    /// The length of the checksum at the end of the file, once that has been read.
    private var trailerBytes = 0
    /// By core: the items of the reader's window that have not been handed out.
    private var places: [[RDBBatch.Place]]
    private var pieces: [RDBPiece] = []
    /// The core that gets the pieces of the current entry.
    private var pieceOwner: Int?
    private var splitBytes = 0
    /// The key count that the cores were last given for a database.
    private var announcedKeys: [DatabaseIndex: UInt64] = [:]
    private var key = ByteBuffer()
    private var value = ByteBuffer()
    /// The code of the function libraries.
    package private(set) var libraries: [[UInt8]] = []
    /// Keys of other databases than `only`.
    package private(set) var keysSkipped = 0
    /// AUX records of modules.
    package private(set) var moduleRecordsSkipped = 0
    /// The file's AUX fields, as far as they are known.
    package private(set) var facts: [String: String] = [:]

    /// A loader at the beginning of a file.
    /// - Parameters:
    ///   - databaseCount: keys of other databases are refused.
    ///   - only: `step` passes over the keys of all other databases, whatever their types.
    package init(fileSize: Int, coreCount: Int, databaseCount: Int, only: DatabaseIndex? = nil) {
        reader = RDBReader(fileSize: fileSize, passesForeign: only != nil)
        self.only = only
        places = Array(repeating: [], count: coreCount)
        self.databaseCount = databaseCount
    }

    /// Where the next item begins.
    package var offset: Int { reader.itemEndOffset }
    /// Bytes of the file that need no more work. Entries in batches are counted by the stores.
    package var bytesDone: Int { offset - splitBytes }
    /// The checksum of the file, once its end has been reached.
    package var computedChecksum: UInt64 { sum.value }
    /// Which bytes to read next.
    package var wanted: Range<Int> { reader.wanted }

    /// The bytes of `wanted`, or the first part of them. After `split`, call `takeBatches` first.
    package mutating func take(_ bytes: RawSpan) {
        addToSum(through: offset)
        reader.take(bytes)
    }

    /// The same, written by `fill` where they are wanted. It answers how many there were, or a negative number, which is
    /// handed on.
    package mutating func take(_ fill: (inout MutableRawSpan) -> Int) -> Int {
        addToSum(through: offset)
        return reader.take(fill)
    }

    /// A stream of unknown size has ended with the bytes taken so far.
    package mutating func endInput() { reader.endInput() }

    /// Reads up to so many items, or about the work of one piece, and stores them all in one shard.
    package mutating func step(
        _ items: Int, with store: inout RDBEntryStore, into shard: inout Shard, at now: UnixMillis
    ) throws(RDBReader.Failure) -> Progress {
        var effort = 0
        for _ in 0..<items {
            guard effort < RDBSplitter.pieceBytes else { break }
            let unit: RDBUnit?
            do throws(RDBReader.Failure) { unit = try reader.nextUnit() } catch {
                // An earlier entry may be damaged too.
                try store.flush(reader.window, into: &shard, at: now)
                throw error
            }
            effort += reader.splitter.effort
            let isSkipped = only != nil && only != database
            if case .piece(let piece) = unit {
                if isSkipped {
                    if piece.isLast { keysSkipped += 1 }
                    continue
                }
                try store.add(
                    piece, of: reader.window, version: reader.version, to: database, &shard, at: now)
                continue
            }
            if case .item(.entry(let entry)) = unit {
                if isSkipped {
                    keysSkipped += 1
                    continue
                }
                try store.add(
                    entry, of: reader.window, offset: reader.itemOffset, version: reader.version,
                    reader.templates,
                    to: database, &shard, at: now)
                continue
            }
            try store.flush(reader.window, into: &shard, at: now)
            guard case .item(let item) = unit else { return .needsBytes }
            if case .resize(let keys, _) = item, !isSkipped {
                store.presize(database, of: &shard, fileKeys: keys)
            }
            if let end = try note(item) { return end }
        }
        return .busy
    }

    /// Reads up to so many items and notes which core has to store each.
    /// - Parameter stripeWidth: set in cluster mode, where slots are striped over the cores.
    package mutating func split(_ items: Int, stripeWidth: Int?) throws(RDBReader.Failure) -> Progress {
        var effort = 0
        for _ in 0..<items {
            guard effort < 16 * RDBSplitter.pieceBytes else { break }
            guard let unit = try reader.nextUnit() else { return .needsBytes }
            let work = UInt16(clamping: reader.splitter.effort)
            effort += Int(work)
            let place = RDBBatch.Place(
                offset: reader.itemStart, database: database, effort: work, isPiece: false)
            switch unit {
            case .piece(let piece):
                let owner = pieceOwner ?? owner(of: reader.splitter.key, stripeWidth: stripeWidth)
                pieceOwner = piece.isLast ? nil : owner
                places[owner].append(
                    RDBBatch.Place(offset: pieces.count, database: database, effort: work, isPiece: true))
                pieces.append(piece)
                splitBytes += piece.range.count
            case .item(.entry(let entry)):
                guard reader.window.unpackUnlessPlain(entry.key, into: &key) else {
                    throw failure(.compression)
                }
                let slot = Slot.of(key: reader.window.text(of: entry.key, unpacked: key))
                places[slot.owner(amongCores: places.count, stripeWidth: stripeWidth)].append(place)
                splitBytes += reader.itemEnd - reader.itemStart
            case .item(.resize(let keys, _)):
                // A size goes to every core, so a file that is full of them must not fill the batches.
                guard keys / 2 > announcedKeys[database, default: 0] else { break }
                announcedKeys[database] = keys
                for core in places.indices { places[core].append(place) }
            case .item(let item): if let end = try note(item) { return end }
            }
        }
        return .busy
    }

    private func owner(of key: [UInt8], stripeWidth: Int?) -> Int {
        Slot.of(key: key.span.raw).owner(amongCores: places.count, stripeWidth: stripeWidth)
    }

    /// How much has been read of the large entry that is incomplete; 0 between entries.
    package var bytesOfOpenEntry: Int {
        reader.splitter.isInsideEntry ? offset - reader.splitter.entryOffset : 0
    }

    /// Hands out what `split` has found, with the memory that it holds in bytes. The entries are not copied.
    package mutating func takeBatches() -> (batches: [(core: Int, batch: RDBBatch)], bytes: Int) {
        let cores = places.indices.filter { !places[$0].isEmpty }
        guard !cores.isEmpty else { return ([], 0) }
        addToSum(through: offset - trailerBytes)
        let start = reader.windowStart
        let block = RDBBlock(
            reader.takeWindow(), start: start, version: reader.version, reader.templates, pieces: pieces)
        pieces = []
        var bytes = block.bytes.capacity
        var batches: [(core: Int, batch: RDBBatch)] = []
        for core in cores {
            bytes += places[core].capacity * MemoryLayout<RDBBatch.Place>.stride
            batches.append((core, RDBBatch(block: block, places: places[core])))
            places[core] = []
        }
        return (batches, bytes)
    }

    private mutating func addToSum(through end: Int) {
        guard end > summed else { return }
        sum.add(reader.window, summed - reader.windowStart..<end - reader.windowStart)
        summed = end
    }

    /// Takes an item that concerns no shard. Returns `.done` for the last.
    private mutating func note(_ item: RDBItem) throws(RDBReader.Failure) -> Progress? {
        switch item {
        case .entry, .resize, .template: break
        case .function(let code):
            var text = ByteBuffer()
            guard reader.window.unpack(code, into: &text) else { throw failure(.compression) }
            libraries.append(text.bytes.copied())
        case .foreign: moduleRecordsSkipped += 1
        case .select(let number):
            guard number < UInt64(databaseCount) else { throw failure(.database(number)) }
            database = DatabaseIndex(number: number)
        case .fact(let name, let value): note(name, value)
        case .end(let checksum):
            trailerBytes = checksum == nil ? 0 : 8
            addToSum(through: offset - trailerBytes)
            return .done(checksum: checksum, end: offset)
        }
        return nil
    }

    private func failure(_ error: RDBError) -> RDBReader.Failure {
        RDBReader.Failure(error, at: reader.itemOffset)
    }

    private mutating func note(_ name: RDBString, _ text: RDBString) {
        guard name.length < 256, text.length < 256,
            reader.window.unpack(name, into: &key),
            reader.window.unpack(text, into: &value)
        else { return }
        facts[String(decoding: key.bytes.copied(), as: UTF8.self)] =
            String(decoding: value.bytes.copied(), as: UTF8.self)
    }
}
