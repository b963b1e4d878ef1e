import CacheTables
import Durability
import Keyspace
import Wire

/// Ordinary write commands, in RESP, that build a part of a partial key.
package struct KeyPiece: Sendable {
    /// A piece ends after so many bytes or so much work, whichever comes first. One element is never divided.
    package static let bytesMax = 256 << 10
    package static let workMax = 1024

    var commands: [UInt8]
    /// What it costs to read or apply, in elements.
    var work: Int
}

/// A piece that is being written.
struct PieceWriter: ~Copyable {
    let key: [UInt8]
    let bytesMax: Int
    var writer = ReplyWriter()
    var work = 0

    var hasRoom: Bool { work < KeyPiece.workMax && writer.buffer.count < bytesMax }

    /// Begins `name key`, which `count` more words follow. A name may have two words.
    mutating func begin(_ name: String, count: Int) {
        let words = name.utf8.split(separator: 0x20)
        writer.array(words.count + 1 + count)
        for word in words { add(Array(word)) }
        add(key)
        work += 3
    }

    mutating func add(_ word: [UInt8]) { writer.bulk(word.span.raw) }

    /// Writes `name key names... words...`.
    mutating func command(_ name: String, _ names: [[UInt8]] = [], _ words: [String]) {
        begin(name, count: names.count + words.count)
        for name in names { add(name) }
        for word in words { writer.bulk(word) }
    }
}

/// Reads one large key as pieces. A value that travels to the key's core for each piece, and back.
///
/// A collection is frozen when it is opened, so its pieces show one instant. A string is read where it lies, up to the length
/// that it had then. Its pieces may show later writes, which `KeySender` repeats afterwards with the same result.
package struct KeyReader: Sendable {
    package enum Outcome: Sendable {
        case piece(KeyPiece)
        /// There is no such key, or it has been replaced.
        case missing
        /// The frozen collection had to be given up.
        case lost
    }

    /// A value above this size travels in pieces.
    package static let largeBytes = 128 << 10

    package let key: [UInt8]
    package let database: DatabaseIndex
    package let transfer: UInt64
    let partialKey: [UInt8]
    /// Nil until the key is opened.
    package private(set) var kind: ValueKind?
    private(set) var expiry: UnixMillis?
    private(set) var tags = TagList()
    private(set) var isDone = false
    /// What the key took in its shard when it was opened.
    private(set) var byteCount = 0
    var bytesMax = KeyPiece.bytesMax

    private var stringLength = 0
    /// A byte offset or a rank.
    private var position = 0
    private var deadlineRank = 0
    private var stream = StreamPieces()

    package static func isLarge(_ id: EntryID, in shard: borrowing Shard) -> Bool {
        (shard.isCompressed(id) ? shard.valueLength(of: id) : shard.bytes(of: id)) > largeBytes
    }

    init(key: [UInt8], in database: DatabaseIndex, transfer: UInt64) {
        (self.key, self.database, self.transfer) = (key, database, transfer)
        partialKey = Self.partialKey(for: key, transfer: transfer)
    }

    /// A name in the key's slot.
    private static func partialKey(for key: [UInt8], transfer: UInt64) -> [UInt8] {
        let (slot, start) = (
            Slot.of(key: key.span.raw), Shard.partialPrefix + String(transfer, radix: 16).utf8
        )
        func tagged(_ tag: [UInt8]) -> [UInt8] { start + [UInt8(ascii: "{")] + tag + [UInt8(ascii: "}")] }
        for name in key.count <= 128 ? [start + key, tagged(key)] : []
        where Slot.of(key: name.span.raw) == slot {
            return name
        }
        var (tag, number) = ([UInt8](repeating: 0, count: 6), 0)
        repeat {
            for index in tag.indices { tag[index] = UInt8(ascii: "@") + UInt8(number >> (5 * index) & 31) }
            number += 1
        } while Slot.of(key: tag.span.raw) != slot
        return tagged(tag)
    }

    /// Whether a write to the key that is not in the journal yet would spoil the next piece.
    package var readsLiveKey: Bool { kind == nil || kind == .string }

    /// Reads the next piece, on the key's core.
    package mutating func read(on shard: inout Shard, at now: UnixMillis) -> Outcome {
        var piece = PieceWriter(key: partialKey, bytesMax: bytesMax)
        guard kind != nil || open(on: &shard, at: now, &piece) else { return .missing }
        if kind == .string {
            guard readString(on: shard, &piece) else { return .missing }
        } else {
            let transfer = transfer
            guard shard.readFrozenCollection(transfer, { readElements(of: $0, &piece) }) else { return .lost }
            if isDone { shard.thawCollection(transfer) }
        }
        return .piece(KeyPiece(commands: piece.writer.buffer.bytes.copied(), work: piece.work))
    }

    private mutating func open(on shard: inout Shard, at now: UnixMillis, _ piece: inout PieceWriter) -> Bool
    {
        let name = key
        guard database.number < shard.databaseCount,
            let id = shard.find(name.span.raw, shard.hash(name.span.raw), in: database, at: now, .peek)
        else { return false }
        if shard.kind(of: id) == .string {
            stringLength = shard.value(of: id).byteCount
            guard stringLength > 0 else { return false }
            tags = shard.tags(of: id)
            if !shard.tag(of: id).isEmpty || !tags.isEmpty {
                let partial = partialKey
                piece.writer.array(6)
                DumpPayload.writeRestore(
                    partial.span.raw, RawSpan(), tag: shard.tag(of: id), tags: tags, expiry: nil,
                    to: &piece.writer)
            }
            // The whole length at once: a string that grew piece by piece would be copied again and again.
            piece.command("SETRANGE", [], ["\(stringLength - 1)", "\0"])
        } else if !shard.freezeCollection(id, as: transfer) {
            return false
        }
        (kind, expiry) = (shard.kind(of: id), shard.expiry(of: id))
        byteCount = kind == .string ? stringLength : shard.bytes(of: id)
        return true
    }

    private mutating func readString(on shard: borrowing Shard, _ piece: inout PieceWriter) -> Bool {
        let name = key
        guard let id = shard.locate(name.span.raw, shard.hash(name.span.raw), in: database),
            shard.kind(of: id) == .string, shard.value(of: id).byteCount >= stringLength
        else { return false }
        let end = min(stringLength, position + bytesMax)
        piece.begin("SETRANGE", count: 2)
        piece.writer.bulk(integer: Int64(position))
        piece.writer.bulk(shard.value(of: id).extracting(position..<end))
        (position, isDone) = (end, end == stringLength)
        return true
    }

    private mutating func readElements(of view: CollectionView, _ piece: inout PieceWriter) {
        if view.kind == .stream { return isDone = stream.read(view, &piece) }
        if position < view.count { addElements(of: view, &piece) }
        while position == view.count, deadlineRank < view.deadlineCount, piece.hasRoom {
            view.forEachDeadline(in: deadlineRank..<deadlineRank + 1) { field, deadline in
                piece.begin("HPEXPIREAT", count: 4)
                piece.writer.bulk(integer: deadline.rawValue)
                piece.writer.bulk("FIELDS" as StaticString)
                piece.writer.bulk(integer: 1)
                piece.writer.bulk(field)
            }
            deadlineRank += 1
        }
        isDone = position == view.count && deadlineRank == view.deadlineCount
    }

    private mutating func addElements(of view: CollectionView, _ piece: inout PieceWriter) {
        let (kind, bytesMax) = (view.kind, bytesMax)
        var words = ReplyWriter()
        var count = 0
        view.forEach(in: position..<min(position + KeyPiece.workMax, view.count)) { element in
            if kind == .sortedSet { words.double(element.score) }
            words.bulk(element.key)
            if kind == .hash { words.bulk(element.value) }
            count += 1
            return words.buffer.count < bytesMax
        }
        let name = kind == .list ? "RPUSH" : kind == .set ? "SADD" : kind == .hash ? "HSET" : "ZADD"
        piece.begin(name, count: kind == .hash || kind == .sortedSet ? 2 * count : count)
        piece.writer.raw(words.buffer.bytes)
        piece.work += count
        position += count
    }
}
