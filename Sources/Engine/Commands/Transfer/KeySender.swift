import CacheTables
import Keyspace
import Wire

/// Sends one large key to another Coronet node with RESTORE.PIECE. Slot migration, region links and MIGRATE all use it. It does no
/// I/O, and lives on the core of the connection.
///
///     key's core    open ── piece ── piece ── … ── last piece
///     journal       marker ── writes to the key ───────────────────────▶
///     connection             ADD 0 ── ADD 1 ── … ── ADD (those writes) ── COMMIT ── later writes as they are
///
/// The key's core puts a marker into the journal when it opens the key. The writes after the marker are kept here and applied
/// to the partial key, so the receiver commits a state that the key really had, and one that is current.
package final class KeySender {
    package enum State: Sendable {
        case active
        case committed
        /// The key is gone or has been replaced, or the owner has given up.
        case cancelled
        /// The shard had no memory to keep the key frozen, or more than `changeBytesMax` of writes were waiting.
        case overrun
    }

    /// The marker's record: `key.opened transfer is-string`.
    package static let markerRecord: StaticString = "key.opened"
    static let changeBytesMax = 256 << 20
    /// No argument is longer. `proto-max-bulk-len` is at least twice as much.
    package static let argumentBytesMax = 512 << 10

    package private(set) var state = State.active
    package private(set) var reader: KeyReader
    /// Whether the receiver may hold a partial key.
    package var hasBegun: Bool { sentCount > 0 }
    package var partialKey: [UInt8] { reader.partialKey }

    private let replaces: Bool
    private let sendsAbsoluteTime: Bool
    private let windowWork: Int
    /// Before the pieces of a key above 1 MiB, the receiver is still to be asked whether it can hold the key.
    private var asksFirst: Bool
    private var isReading = false
    /// A piece, and the journal position that its reading saw.
    private var ready: (piece: KeyPiece, position: Int64)?
    private var sentCount: Int64 = 0
    private var unacknowledged: ArraySlice<Int> = []
    private var unacknowledgedWork = 0
    /// Nil until the marker has been read.
    private var isString: Bool?
    private var changes: ArraySlice<KeyPiece> = []
    private var changeBytes = 0
    private var changedExpiry: UnixMillis??
    /// The journal has had an invalidation since the marker, while the key's tags were not known here.
    private var hasMissedInvalidation = false

    /// - Parameters:
    ///   - window: how many full pieces may be unacknowledged.
    ///   - sendsAbsoluteTime: false sends the time left, for a receiver whose clock may differ.
    ///   - asksFirst: false if the owner writes one command for each piece, and does not wait for replies.
    package init(
        key: [UInt8], in database: DatabaseIndex, window: Int, replaces: Bool = true,
        sendsAbsoluteTime: Bool = true, asksFirst: Bool = true
    ) {
        self.asksFirst = asksFirst
        reader = KeyReader(key: key, in: database, transfer: .random(in: 0...UInt64(Int64.max)))
        (self.replaces, self.sendsAbsoluteTime) = (replaces, sendsAbsoluteTime)
        windowWork = window * KeyPiece.workMax
    }

    package func cancel() { end(.cancelled) }

    private func end(_ outcome: State) {
        guard state == .active else { return }
        (state, ready, changes) = (outcome, nil, [])
    }

    /// Makes the pieces smaller, for a rate limit.
    package func limitPieces(toBytes count: Int) { reader.bytesMax = max(1, min(count, KeyPiece.bytesMax)) }

    // MARK: Reading the key

    /// The reader, if the key's core should run it now. `finishRead` takes the result.
    package func beginRead() -> KeyReader? {
        guard state == .active, !isReading, ready == nil, !reader.isDone else { return nil }
        isReading = true
        return reader
    }

    /// - Parameters:
    ///   - outcome: nil if the key was locked.
    ///   - position: the end of the journal after the read.
    package func finishRead(_ advanced: KeyReader, _ outcome: KeyReader.Outcome?, position: Int64) {
        (reader, isReading) = (advanced, false)
        if hasMissedInvalidation, !reader.tags.isEmpty { cancel() }
        switch outcome {
        case nil: break
        case .piece(let piece): if state == .active { ready = (piece, position) }
        case .missing: end(.cancelled)
        case .lost: end(.overrun)
        }
    }

    /// The key now holds further elements of the same value. They are read and added to those that have been sent.
    package func readAgain() {
        reader = KeyReader(key: reader.key, in: reader.database, transfer: reader.transfer)
    }

    // MARK: Following the journal

    package static func writeMarker(of reader: KeyReader, to writer: inout ReplyWriter) {
        writer.array(3)
        writer.bulk(markerRecord)
        writer.bulk(integer: Int64(reader.transfer))
        writer.bulk(integer: reader.kind == .string ? 1 : 0)
    }

    /// Any sender's marker.
    package func noteMarker(_ record: Arguments) {
        guard record.count == 3, Decimal.parse(record[1]) == Int64(reader.transfer) else { return }
        isString = record[2].spells("1")
    }

    /// Whether a journaled command on one key changes the value that is there, instead of replacing or deleting it.
    package static func isIncremental(_ command: CommandID) -> Bool {
        switch command {
        case .set, .mset, .restore, .del, .unlink, .getdel, .move: false
        default: true
        }
    }

    /// A journaled command whose only key is this one. One that cannot be repeated on the partial key cancels the transfer.
    package func noteWrite(_ command: CommandID, _ arguments: Arguments, keyIndex: Int) {
        guard state == .active, let isString else { return }
        switch command {
        case .persist: return changedExpiry = .some(nil)
        case .pexpireat:
            guard let time = Decimal.parse(arguments[2]) else { return cancel() }
            return changedExpiry = UnixMillis(rawValue: time)
        // These give the same result whether or not a piece has shown them already.
        case .append, .setrange, .setbit: break
        default: if isString || !Self.isIncremental(command) { return cancel() }
        }
        var writer = ReplyWriter()
        let partial = partialKey
        writer.array(arguments.count)
        for index in 0..<arguments.count {
            if index == keyIndex { writer.bulk(partial.span.raw) } else { writer.bulk(arguments[index]) }
        }
        if changes.last.map({ $0.work >= KeyPiece.workMax || $0.commands.count >= KeyPiece.bytesMax }) ?? true
        {
            changes.append(KeyPiece(commands: [], work: 0))
        }
        changes[changes.endIndex - 1].commands += writer.buffer.bytes.copied()
        changes[changes.endIndex - 1].work += arguments.count
        changeBytes += writer.buffer.count
        if changeBytes > Self.changeBytesMax { end(.overrun) }
    }

    /// A journaled invalidation that is passed on to the receiver, in the key's database. If it covers the key, the pieces could reach the receiver after it.
    package func noteInvalidation(_ invalidation: TagInvalidation) {
        guard isString == true else { return }
        if reader.kind == nil { hasMissedInvalidation = true }
        if invalidation.covers(anyOf: reader.tags) { cancel() }
    }

    // MARK: Writing to the connection

    /// Whether `writeNext` may be called.
    /// - Parameter journalPosition: how far the journal's commands have been passed to this sender.
    package func hasCommand(journalPosition: Int64) -> Bool {
        guard state == .active else { return false }
        let hasRoom = unacknowledgedWork < windowWork
        if let ready { return hasRoom && ready.position <= journalPosition }
        return reader.isDone && (hasRoom || changes.isEmpty)
    }

    /// Writes one command. `acknowledge` is to be called for its reply.
    package func writeNext(to writer: inout ReplyWriter, at now: UnixMillis) {
        if exchange(&asksFirst, with: false), reader.byteCount > 1 << 20 {
            Self.write(
                [reader.key, Array("PROBE".utf8), Array("\(reader.byteCount)".utf8)], RawSpan(), to: &writer)
            // It fills the window, so no piece follows before the reply.
            unacknowledged.append(windowWork)
            return unacknowledgedWork += windowWork
        }
        var piece = ready.take()?.piece
        if piece == nil, !changes.isEmpty {
            // A slice keeps its removed elements alive.
            (piece, changes[changes.startIndex].commands) = (changes.first, [])
            changes.removeFirst()
            changeBytes -= piece?.commands.count ?? 0
        }
        let start = [
            reader.key, Array((piece == nil ? "COMMIT" : "ADD").utf8), partialKey, Array("\(sentCount)".utf8),
        ]
        if let piece {
            let commands = piece.commands
            Self.write(start, commands.span.raw, to: &writer)
        } else {
            Self.write(start + commitOptions(at: now).map { Array($0.utf8) }, RawSpan(), to: &writer)
            end(.committed)
        }
        let work = piece.map { max($0.work, $0.commands.count >> 8) } ?? 0
        unacknowledged.append(work)
        (unacknowledgedWork, sentCount) = (unacknowledgedWork + work, sentCount + 1)
    }

    package func acknowledge() { unacknowledgedWork -= unacknowledged.popFirst() ?? 0 }

    private func commitOptions(at now: UnixMillis) -> [String] {
        let origin = sendsAbsoluteTime ? 0 : now.rawValue
        let time = (changedExpiry ?? reader.expiry).map { max(1, $0.rawValue - origin) } ?? 0
        return ["\(time)"] + (replaces ? ["REPLACE"] : []) + (sendsAbsoluteTime ? ["ABSTTL"] : [])
    }

    /// Writes a request that repeats a journaled command on a key that the receiver has, whatever its size.
    package static func writeChange(_ arguments: Arguments, keyIndex: Int, to writer: inout ReplyWriter) {
        var command = ReplyWriter()
        command.array(arguments.count)
        for index in 0..<arguments.count { command.bulk(arguments[index]) }
        writeChanges(command.buffer.bytes, of: arguments[keyIndex].copied(), to: &writer)
    }

    /// The same for several commands, in RESP.
    package static func writeChanges(_ commands: RawSpan, of key: [UInt8], to writer: inout ReplyWriter) {
        write([key, Array("APPLY".utf8)], commands, to: &writer)
    }

    /// Writes a request that changes nothing. Its reply tells whether the receiver takes pieces.
    package static func writeProbe(key: [UInt8], to writer: inout ReplyWriter) {
        write([key, Array("PROBE".utf8)], RawSpan(), to: &writer)
    }

    /// Whether an error says that the receiver, or its user, does not have RESTORE.PIECE.
    package static func isUnsupported(_ error: String) -> Bool {
        error.hasPrefix("ERR unknown command") || error.hasPrefix("NOPERM ")
    }

    private static func write(_ words: [[UInt8]], _ commands: RawSpan, to writer: inout ReplyWriter) {
        let starts = stride(from: 0, to: commands.byteCount, by: argumentBytesMax)
        writer.array(1 + words.count + starts.underestimatedCount)
        writer.bulk("RESTORE.PIECE" as StaticString)
        for word in words { writer.bulk(word.span.raw) }
        for start in starts {
            writer.bulk(commands.extracting(start..<min(commands.byteCount, start + argumentBytesMax)))
        }
    }
}

extension CommandID {
    /// The argument indices of the keys that a request may change.
    package func writtenKeyIndices(in arguments: borrowing Arguments) -> [Int] {
        CommandTable.spec(of: self).keys(in: arguments).filter { !$0.flags.contains(.readOnly) }.map(\.index)
    }
}
