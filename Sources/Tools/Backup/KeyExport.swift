import Commands
import Durability
import Keyspace
import Reactor
import Wire

/// Turns snapshots, and replies to DUMP, into the commands that recreate their keys on the primaries of a cluster.
///
/// A node's own loader stores a few thousand keys in a private shard. They leave it as they would in a slot migration, so whatever
/// a key carries beside its value arrives too. A large list, set, sorted set or hash passes through the shard in slices.
package final class KeyExport {
    /// What the primaries of the cluster are like.
    package struct Targets {
        /// For each slot, the number of its primary, from 0.
        let owners: [Int]
        /// All of them have RESTORE.PIECE.
        package let takePieces: Bool
        /// All of them are Coronet, and so read the TTLs of hash fields from a RESTORE payload.
        let readFieldTTLs: Bool

        package init(owners: [Int], takePieces: Bool, readFieldTTLs: Bool) {
            (self.owners, self.takePieces, self.readFieldTTLs) = (owners, takePieces, readFieldTTLs)
        }
    }

    /// Sends so many commands to a primary.
    package typealias Send = (_ commands: [UInt8], _ count: Int, _ target: Int) throws -> Void

    /// The commands that wait for one primary.
    private final class Outgoing {
        var batch = EffectLog.batch(isOn: true)
        var pieces = ReplyWriter()
        var pieceCount = 0
    }

    /// A step of the loader reads at most 256 keys, 8 KiB of elements or 128 KiB of strings.
    private static let stepsPerRound = 32
    private static let pieceBytesMax = 1 << 20
    private static let databaseCountMax = 1024

    package private(set) var keyCount = 0
    package private(set) var expiredCount = 0
    /// Keys of the databases that were not asked for.
    package private(set) var otherDatabaseCount = 0
    /// About the memory that each primary needs.
    package private(set) var bytesByTarget: [Int]

    /// Set if a stream of writes follows, which may still prolong what has expired. Such keys and fields are then sent too.
    package var keepsExpired = false { didSet { shard.isReplaying = keepsExpired } }
    /// Is told of each deadline of a key or a hash field.
    package var noteDeadline: ((_ millis: Int64, _ key: RawSpan, _ field: RawSpan?) -> Void)?

    private let targets: Targets
    private let database: DatabaseIndex
    private let send: Send?
    private let outgoing: [Outgoing]
    private var shard: Shard
    private var now = UnixMillis(rawValue: 0)
    /// Of the payloads that wait in the shard.
    private var addedBytes = 0
    private var isWanted = [Bool](repeating: true, count: Slot.count)
    /// The large keys that are not committed yet, at most two. Without `send`, the senders stay unused.
    private var senders: [[UInt8]: (sender: KeySender, target: Int)] = [:]

    package static var nowMillis: Int64 { SystemClock.wallNanos / 1_000_000 }

    /// - Parameters:
    ///   - database: the one to export, among others. With nil, a snapshot may have only database 0.
    ///   - send: nil only checks and counts.
    package init(to targets: Targets, database: Int? = nil, send: Send?) throws {
        var configuration = ShardConfiguration(
            hashSeed: (.random(in: 0 ... .max), .random(in: 0 ... .max)),
            startMicros: UInt64(SystemClock.wallNanos / 1000))
        (configuration.databaseCount, configuration.hugePages) = (
            database == nil ? 1 : Self.databaseCountMax, false
        )
        guard let shard = Shard(configuration) else {
            throw BackupError("cannot reserve 32 GiB of address space; raise ulimit -v")
        }
        let count = (targets.owners.max() ?? 0) + 1
        (self.targets, self.send, self.database) = (targets, send, DatabaseIndex(number: database ?? 0))
        self.shard = shard
        outgoing = (0..<count).map { _ in Outgoing() }
        bytesByTarget = Array(repeating: 0, count: count)
    }

    /// Exports one file. Returns the code of its function libraries.
    /// - Parameter progress: gets the bytes of the file that are done.
    package func run(_ file: BackupManifest.Shard, in directory: String, progress: (Int) -> Void) throws
        -> [[UInt8]]
    {
        let path = "\(directory)/\(file.file)"
        let size = try onDisk("read \(path)") { try $0.size(path) }
        guard size == file.bytes else {
            throw BackupError("\(path) is damaged: it has \(size) bytes, and the manifest says \(file.bytes)")
        }
        let sum = SHA256Sum()
        let libraries = try load(file.slots, of: path, size: size, progress) { range in
            let bytes = try onDisk("read \(path)") {
                try $0.read(path, from: range.lowerBound, count: range.count)
            }
            sum.add(bytes)
            return bytes
        }.libraries
        guard sum.finish() == file.sha256 else {
            throw BackupError("\(path) is damaged: its SHA-256 is not the one in the manifest")
        }
        return libraries
    }

    /// Exports a snapshot of unknown size. Returns the database that the replication stream behind it has selected.
    /// - Parameter read: returns the next bytes, up to a MiB, and none at the end.
    package func run(slots: [ClosedRange<Int>], of server: String, read: () throws -> [UInt8]) throws -> Int {
        let facts = try load(slots, of: "the snapshot of \(server)", size: nil, { _ in }) { _ in try read() }
            .facts
        return Int(facts["repl-stream-db"] ?? "") ?? 0
    }

    /// Exports a reply to DUMP, at the latest with the next `flush`.
    /// - Parameter expiry: in milliseconds since 1970.
    package func add(_ key: [UInt8], payload: [UInt8], expiry: Int64?) throws {
        try restore(key, payload, expiry: expiry)
        addedBytes += payload.count
        if addedBytes >= Self.pieceBytesMax { try flush() }
    }

    package func flush() throws {
        addedBytes = 0
        try exportShard(openKey: nil)
    }

    /// Shows the value in a reply to DUMP to `body`, unless all of it has expired.
    package func inspect(_ payload: [UInt8], _ body: (borrowing Shard, EntryID) -> Void) throws {
        let key = Array("key".utf8)
        try restore(key, payload, expiry: nil)
        let hash = shard.hash(key.span.raw)
        if let entry = shard.find(key.span.raw, hash, in: database, at: now, .peek) { body(shard, entry) }
        if let left = shard.locate(key.span.raw, hash, in: database) { shard.remove(left, in: database) }
        while shard.freeRemovedCollections() {}
    }

    private func restore(_ key: [UInt8], _ payload: [UInt8], expiry: Int64?) throws {
        now = UnixMillis(rawValue: Self.nowMillis)
        var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
        var reply = ReplyWriter()
        for word in [
            Array("RESTORE".utf8), key, Array("\(max(0, expiry ?? 0))".utf8), payload, Array("REPLACE".utf8),
            Array("ABSTTL".utf8),
        ] {
            guard bytes.count + word.count <= UInt32.max else { throw BackupError("it is larger than 4 GiB") }
            ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.count)))
            bytes += word
        }
        let (request, places) = (bytes, ranges)
        let call = Call(
            .restore, Arguments(bytes: request.span.raw, ranges: places.span), hash: shard.hash(key.span.raw),
            database: database, now: now, flags: keepsExpired ? .replays : [],
            stringLengthMax: Int(Int32.max),
            databaseCount: shard.databaseCount)
        Executor.execute(call, on: &shard, reply: &reply)
        guard reply.buffer.bytes.byte(at: 0) == UInt8(ascii: "-") else { return }
        throw BackupError(
            "its type or format is not supported (\(reply.buffer.bytes.extracting(1..<reply.buffer.count - 2).text))"
        )
    }

    private typealias Contents = (libraries: [[UInt8]], facts: [String: String])

    private func load(
        _ slots: [ClosedRange<Int>], of name: String, size: Int?, _ progress: (Int) -> Void,
        read: (Range<Int>) throws -> [UInt8]
    ) throws -> Contents {
        isWanted = Array(repeating: false, count: Slot.count)
        for slot in slots.joined() { isWanted[slot] = true }
        do { return try load(size: size, progress, read) } catch let failure as RDBReader.Failure {
            throw BackupError(
                "\(name) cannot be loaded: at offset \(failure.offset) \(failure.error.sentence)")
        }
    }

    private func load(size: Int?, _ progress: (Int) -> Void, _ read: (Range<Int>) throws -> [UInt8]) throws
        -> Contents
    {
        var loader = RDBLoader(
            fileSize: size ?? 1 << 50, coreCount: 1, databaseCount: shard.databaseCount,
            only: shard.databaseCount > 1 ? database : nil)
        var store = RDBEntryStore(fileSize: size ?? 1 << 50, coreCount: 1)
        store.presizedKeysMax = 0
        var isDone = false
        while !isDone {
            // The slices of one key must not expire one by one.
            if store.openKey == nil { now = UnixMillis(rawValue: SystemClock.wallNanos / 1_000_000) }
            for _ in 0..<Self.stepsPerRound where !isDone {
                switch try loader.step(256, with: &store, into: &shard, at: now) {
                case .busy: break
                case .needsBytes:
                    let bytes = try read(loader.wanted)
                    if bytes.isEmpty { loader.endInput() } else { loader.take(bytes.span.raw) }
                case .done(let checksum, let end):
                    try loader.checkEnd(checksum: checksum, end: end, size: size ?? end)
                    isDone = true
                }
            }
            // Slices are stored in database 0.
            if targets.takePieces, shard.databaseCount == 1 {
                do { try store.storeSlice(into: &shard, at: now) } catch {
                    throw RDBReader.Failure(error, at: loader.offset)
                }
            }
            try exportShard(openKey: store.openKey)
            progress(loader.offset)
        }
        expiredCount += store.keysExpired
        otherDatabaseCount += loader.keysSkipped
        return (loader.libraries, loader.facts)
    }

    /// Sends all keys of the shard, and removes them.
    /// - Parameter openKey: more slices of it follow.
    private func exportShard(openKey: [UInt8]?) throws {
        var entries: [EntryID] = []
        var cursor: UInt64 = 0
        repeat { cursor = shard.scan(in: database, from: cursor, into: &entries) } while cursor != 0
        var name = ByteBuffer()
        for entry in entries {
            name.removeAll()
            name.append(shard.key(of: entry))
            let (slot, hash) = (Int(Slot.of(key: name.bytes).rawValue), shard.hash(name.bytes))
            // A node that imports or has lost a slot holds keys that belong to another shard.
            if isWanted[slot], !Shard.isPartial(name.bytes) {
                if shard.kind(of: entry) == .hash,
                    var found = shard.collection(.hash, name.bytes, hash, in: database, at: now, .alter),
                    found.hidesExpiredFields
                {
                    // The key goes with the last one.
                    shard.expireFields(of: &found, atMost: .max)
                }
                try export(name.bytes, hash, to: targets.owners[slot], openKey: openKey)
            }
            if let left = shard.locate(name.bytes, hash, in: database) { shard.remove(left, in: database) }
        }
        for (key, (sender, target)) in senders where key != openKey {
            senders[key] = nil
            if send != nil { try write(sender, to: target) }
        }
        while shard.freeRemovedCollections() {}
        for target in outgoing.indices { try flush(target) }
    }

    private func export(_ key: RawSpan, _ hash: KeyHash, to target: Int, openKey: [UInt8]?) throws {
        guard let entry = shard.find(key, hash, in: database, at: now, .peek) else {
            if senders[key.copied()] == nil, openKey != key.copied() { expiredCount += 1 }
            return
        }
        if let noteDeadline {
            if let expiry = shard.expiry(of: entry) { noteDeadline(expiry.rawValue, key, nil) }
            if shard.kind(of: entry) == .hash {
                let view = shard.view(of: entry)
                view.forEachDeadline(in: 0..<view.deadlineCount) { noteDeadline($1.rawValue, key, $0) }
            }
        }
        bytesByTarget[target] += shard.bytes(of: entry)
        let begun = senders.isEmpty ? nil : senders[key.copied()]?.sender
        if begun == nil { keyCount += 1 }
        let isOpen = if let openKey { key.isEqual(to: openKey.span.raw) } else { false }
        guard begun != nil || isOpen || targets.takePieces && KeyReader.isLarge(entry, in: shard) else {
            guard send != nil else { return }
            outgoing[target].batch.repeatsFieldTTLs = !targets.readFieldTTLs
            return outgoing[target].batch.restate(key, hash, in: database, at: now, on: &shard)
        }
        let sender = begun ?? KeySender(key: key.copied(), in: database, window: 1, asksFirst: false)
        senders[key.copied()] = (sender, target)
        guard send != nil else { return }
        sender.readAgain()
        while var reader = sender.beginRead() {
            let outcome = reader.read(on: &shard, at: now)
            guard case .piece = outcome else { throw BackupError("there is no memory to read a large key") }
            sender.finishRead(reader, outcome, position: 0)
            try write(sender, to: target)
        }
    }

    /// The piece that the sender has read, or else its COMMIT.
    private func write(_ sender: KeySender, to target: Int) throws {
        sender.writeNext(to: &outgoing[target].pieces, at: now)
        sender.acknowledge()
        outgoing[target].pieceCount += 1
        if outgoing[target].pieces.buffer.count >= Self.pieceBytesMax { try flush(target) }
    }

    private func flush(_ target: Int) throws {
        let waiting = outgoing[target]
        let count = waiting.batch.commandCount + waiting.pieceCount
        guard count > 0 else { return }
        let commands = waiting.batch.writer.buffer.bytes.copied() + waiting.pieces.buffer.bytes.copied()
        waiting.batch = EffectLog.batch(isOn: true)
        waiting.pieces.buffer.removeAll()
        waiting.pieceCount = 0
        try send?(commands, count, target)
    }
}
