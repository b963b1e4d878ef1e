import Commands
import Keyspace
import Wire

/// Reads the state of one shard's keys for a link, as journal records. Placing them in the journal orders them among the writes:
/// the link drops a stale key's changes up to its record, and passes on those after it.
package struct RegionExporter: ~Copyable {
    /// Where a shard's walk stands: first its keys, then the tombstones in its stamp tables, database by database.
    package struct Position: Equatable, Sendable {
        var database = 0
        var stampSlot: Int?
        var cursor: UInt64 = 0
    }

    /// One round stops after so many bytes, or steps of its walk.
    private static let bytesMax = 256 << 10
    private static let stepsMax = 128

    private(set) var records = ReplyWriter()
    private var database: Int?
    private let peer: String
    private let export: RegionExport
    private let prefixes: MergedPrefixes
    private let databaseCount: Int
    private let now: UnixMillis

    init(
        _ export: RegionExport, for peer: String, prefixes: MergedPrefixes, databaseCount: Int,
        now: UnixMillis
    ) {
        self.export = export
        self.peer = peer
        self.prefixes = prefixes
        self.databaseCount = databaseCount
        self.now = now
    }

    /// The database that the records end in; they begin with a SELECT.
    var lastDatabase: Int? { database }

    /// - Parameters:
    ///   - owns: whether the shard holds a slot.
    ///   - isLocked: a locked key may have changes that are not in the journal yet.
    ///   - position: nil once the shard's walk is complete.
    mutating func run(
        on shard: inout Shard, position: inout Position?, owns: (Int) -> Bool, isLocked: (KeyHash) -> Bool
    ) {
        for key in export.keys where records.buffer.count < Self.bytesMax && owns(key.slot) {
            add(key, on: &shard, isLocked: isLocked)
        }
        for key in export.strays where owns(key.slot) {
            add(key, unknownOnly: true, on: &shard, isLocked: isLocked)
        }
        guard let slots = export.scan?.slots else { return }
        let end = records.buffer.count + Self.bytesMax
        for _ in 0..<Self.stepsMax where records.buffer.count < end {
            guard var next = position else { return }
            let database = next.database
            for name in step(&next, on: &shard, wants: { slots.contains($0) && owns($0) }) {
                add(RegionKey(database: database, name: name), on: &shard, isLocked: isLocked)
            }
            position = next.database < databaseCount ? next : nil
        }
    }

    private func step(_ position: inout Position, on shard: inout Shard, wants: (Int) -> Bool) -> [[UInt8]] {
        let database = DatabaseIndex(number: position.database)
        var names: [[UInt8]] = []
        if let start = position.stampSlot {
            guard let slot = (start..<Slot.count).first(where: wants) else {
                (position.database, position.stampSlot) = (position.database + 1, nil)
                return []
            }
            (names, position.cursor) = StampTable.keys(
                slot: slot, in: database, from: position.cursor, count: 32, at: now, on: &shard)
            position.stampSlot = position.cursor == 0 ? slot + 1 : slot
            return names.filter { name in
                shard.locate(name.span.raw, shard.hash(name.span.raw), in: database) == nil
            }
        }
        guard shard.count(in: database) > 0 else {
            (position.database, position.cursor) = (position.database + 1, 0)
            return []
        }
        var entries: [EntryID] = []
        position.cursor = shard.scan(in: database, from: position.cursor, into: &entries)
        for entry in entries where wants(Int(Slot.of(key: shard.key(of: entry)).rawValue)) {
            names.append(shard.key(of: entry).copied())
        }
        if position.cursor == 0 {
            if prefixes.isEmpty { position.database += 1 } else { position.stampSlot = 0 }
        }
        return names
    }

    private mutating func add(
        _ key: RegionKey, unknownOnly: Bool = false, on shard: inout Shard, isLocked: (KeyHash) -> Bool
    ) {
        let name = key.name
        guard prefixes.isEmpty || prefixes.contains(name.span.raw), !Shard.isPartial(name.span.raw) else {
            return
        }
        guard !isLocked(shard.hash(name.span.raw)) else {
            return begin(name.span.raw, in: key.database, words: 4)
        }
        if export.sendsPieces, prefixes.isEmpty, !unknownOnly, isLarge(key, on: &shard) {
            begin(name.span.raw, in: key.database, words: 6)
            for word in ["", "large"] { records.bulk(word) }
            return
        }
        let command = command(for: name.span.raw, in: key.database, unknownOnly: unknownOnly, on: &shard)
        // A stray that is known here may be stale too, and stays so.
        if unknownOnly, command.isEmpty { return }
        begin(name.span.raw, in: key.database, words: 5)
        records.bulk(command.bytes)
    }

    private func isLarge(_ key: RegionKey, on shard: inout Shard) -> Bool {
        let name = key.name
        guard key.database < databaseCount,
            let id = shard.find(
                name.span.raw, shard.hash(name.span.raw), in: DatabaseIndex(number: key.database), at: now,
                .peek)
        else { return false }
        return KeyReader.isLarge(id, in: shard)
    }

    /// What brings the peer's key up to date.
    private func command(for key: RawSpan, in number: Int, unknownOnly: Bool, on shard: inout Shard)
        -> ByteBuffer
    {
        let database = DatabaseIndex(number: min(number, databaseCount - 1))
        var batch = EffectLog.batch(isOn: true)
        batch.repeatsFieldTTLs = false
        if prefixes.isEmpty {
            let hash = shard.hash(key)
            if number >= databaseCount || shard.find(key, hash, in: database, at: now, .peek) == nil {
                batch.remove(key, in: database, at: now)
            } else if !unknownOnly {
                batch.restate(key, hash, in: database, at: now, on: &shard)
            }
        } else if number < databaseCount,
            let state = StampTable.export(key, in: database, unknownOnly: unknownOnly, at: now, on: &shard)
        {
            let bytes = state.encoded(withValue: true)
            batch.writer.array(3)
            batch.writer.bulk("REGION.MERGE" as StaticString)
            batch.writer.bulk(key)
            batch.writer.bulk(bytes.bytes)
        }
        var command = ByteBuffer()
        swap(&command, &batch.writer.buffer)
        return command
    }

    private mutating func begin(_ key: RawSpan, in number: Int, words: Int) {
        if database != number {
            database = number
            records.array(2)
            records.bulk("SELECT" as StaticString)
            records.bulk(integer: Int64(number))
        }
        records.array(words)
        records.bulk(RegionLink.exportRecord)
        records.bulk(peer)
        records.bulk(integer: Int64(export.target))
        records.bulk(key)
    }
}
