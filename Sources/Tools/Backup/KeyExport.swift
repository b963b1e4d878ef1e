import Commands
import Durability
import Keyspace
import Reactor
import Wire

/// Turns the files of a backup into the commands that recreate their keys on the primaries of a cluster.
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
        /// All of them read the TTLs of hash fields from a RESTORE payload.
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
    private static var database: DatabaseIndex { DatabaseIndex(rawValue: 0) }

    package private(set) var keyCount = 0
    package private(set) var expiredCount = 0
    /// About the memory that each primary needs.
    package private(set) var bytesByTarget: [Int]

    private let targets: Targets
    private let send: Send?
    private let outgoing: [Outgoing]
    private var shard: Shard
    private var now = UnixMillis(rawValue: 0)
    private var isWanted: [Bool] = []
    /// The large keys that are not committed yet, at most two. Without `send`, the senders stay unused.
    private var senders: [[UInt8]: (sender: KeySender, target: Int)] = [:]

    /// - Parameter send: nil only checks and counts.
    package init(to targets: Targets, send: Send?) throws {
        var configuration = ShardConfiguration(
            hashSeed: (.random(in: 0 ... .max), .random(in: 0 ... .max)),
            startMicros: UInt64(SystemClock.wallNanos / 1000))
        (configuration.databaseCount, configuration.hugePages) = (1, false)
        guard let shard = Shard(configuration) else {
            throw BackupError("cannot reserve 32 GiB of address space; raise ulimit -v")
        }
        let count = (targets.owners.max() ?? 0) + 1
        (self.targets, self.send) = (targets, send)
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
        isWanted = Array(repeating: false, count: Slot.count)
        for slot in file.slots.joined() { isWanted[slot] = true }
        let sum = SHA256Sum()
        let libraries: [[UInt8]]
        do { libraries = try load(path, size: size, sum, progress) } catch let failure as RDBReader.Failure {
            throw BackupError(
                "\(path) cannot be loaded: at offset \(failure.offset) \(failure.error.sentence)")
        }
        guard sum.finish() == file.sha256 else {
            throw BackupError("\(path) is damaged: its SHA-256 is not the one in the manifest")
        }
        return libraries
    }

    private func load(_ path: String, size: Int, _ sum: SHA256Sum, _ progress: (Int) -> Void) throws
        -> [[UInt8]]
    {
        var loader = RDBLoader(fileSize: size, coreCount: 1, databaseCount: 1)
        var store = RDBEntryStore(fileSize: size, coreCount: 1)
        store.presizedKeysMax = 0
        var isDone = false
        while !isDone {
            // The slices of one key must not expire one by one.
            if store.openKey == nil { now = UnixMillis(rawValue: SystemClock.wallNanos / 1_000_000) }
            for _ in 0..<Self.stepsPerRound where !isDone {
                switch try loader.step(256, with: &store, into: &shard, at: now) {
                case .busy: break
                case .needsBytes:
                    let range = loader.wanted
                    let bytes = try onDisk("read \(path)") {
                        try $0.read(path, from: range.lowerBound, count: range.count)
                    }
                    sum.add(bytes)
                    if bytes.isEmpty { loader.endInput() } else { loader.take(bytes.span.raw) }
                case .done(let checksum, let end):
                    try loader.checkEnd(checksum: checksum, end: end, size: size)
                    isDone = true
                }
            }
            if targets.takePieces {
                do { try store.storeSlice(into: &shard, at: now) } catch {
                    throw RDBReader.Failure(error, at: loader.offset)
                }
            }
            try exportShard(openKey: store.openKey)
            progress(loader.offset)
        }
        expiredCount += store.keysExpired
        return loader.libraries
    }

    /// Sends all keys of the shard, and removes them.
    /// - Parameter openKey: more slices of it follow.
    private func exportShard(openKey: [UInt8]?) throws {
        var entries: [EntryID] = []
        var cursor: UInt64 = 0
        repeat { cursor = shard.scan(in: Self.database, from: cursor, into: &entries) } while cursor != 0
        var name = ByteBuffer()
        for entry in entries {
            name.removeAll()
            name.append(shard.key(of: entry))
            let (slot, hash) = (Int(Slot.of(key: name.bytes).rawValue), shard.hash(name.bytes))
            // A node that imports or has lost a slot holds keys that belong to another shard.
            if isWanted[slot], !Shard.isPartial(name.bytes) {
                if shard.kind(of: entry) == .hash {
                    // Removes its expired fields, and the key with the last one.
                    _ = shard.collection(.hash, name.bytes, hash, in: Self.database, at: now, .alter)
                }
                try export(name.bytes, hash, to: targets.owners[slot], openKey: openKey)
            }
            if let left = shard.locate(name.bytes, hash, in: Self.database) { shard.drop(left) }
        }
        for (key, (sender, target)) in senders where key != openKey {
            senders[key] = nil
            if send != nil { try write(sender, to: target) }
        }
        while shard.freeRemovedCollections() {}
        for target in outgoing.indices { try flush(target) }
    }

    private func export(_ key: RawSpan, _ hash: KeyHash, to target: Int, openKey: [UInt8]?) throws {
        guard let entry = shard.find(key, hash, in: Self.database, at: now, .peek) else {
            if senders[key.copied()] == nil, openKey != key.copied() { expiredCount += 1 }
            return
        }
        bytesByTarget[target] += shard.bytes(of: entry)
        let begun = senders.isEmpty ? nil : senders[key.copied()]?.sender
        if begun == nil { keyCount += 1 }
        let isOpen = if let openKey { key.isEqual(to: openKey.span.raw) } else { false }
        guard begun != nil || isOpen || targets.takePieces && KeyReader.isLarge(entry, in: shard) else {
            guard send != nil else { return }
            outgoing[target].batch.repeatsFieldTTLs = !targets.readFieldTTLs
            return outgoing[target].batch.restate(key, hash, in: Self.database, at: now, on: &shard)
        }
        let sender = begun ?? KeySender(key: key.copied(), in: Self.database, window: 1, asksFirst: false)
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
