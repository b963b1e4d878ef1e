import Durability
import Hooks
import Journal
import Reactor
import ReplicationProtocol
import Wire

/// What has been read from the journal and is on its way to the append-only file. Lives on the first core, or in
/// `SharedWriter`.
///
///     journal ─▶ pending ─▶ inFlight (only while a write goes through the ring) ─▶ file, at `offset`
///
/// A batch, and so `offset`, always ends with a whole record: when a write fails the file is cut back to `offset`.
package struct AOFWriter: ~Copyable, Sendable {
    package enum Standing: Sendable {
        /// There is no AOF.
        case off
        /// The file is being opened.
        case opening
        /// Records go to the file.
        case open
        /// Nothing can be promised any more: the node stops, and no reply reports what was not on the disk.
        case gaveUp
    }

    /// A file to come, and what still belongs to the one before it.
    struct Switch {
        let path: String
        var tail: [UInt8]
    }

    package internal(set) var standing = Standing.off
    var stream = LogStream(policy: .everySecond)
    var file = FileID.none
    var path = ""
    /// Bytes of the file that hold whole batches.
    var offset: Int64 = 0
    /// Where the preallocation behind them ends (`LogRoom`); below `offset` where there is none.
    var preallocatedEnd: Int64 = 0
    /// The position in the stream of the file's next batch.
    var base: UInt64 = 0
    var checksum = LogChecksum()
    /// `aof-checksums` when the file began: all of its batches have checksums, or none.
    var hasChecksums = true
    /// The writer's place in the journal; nil once it takes no more.
    var cursor: Journal.Cursor?
    /// The next batch.
    var pending = ByteBuffer()
    /// The second of the last `#TS` annotation.
    var markedSecond: Int64 = 0
    var positions = PositionWriter()
    /// Bytes of `pending` that the checksum covers.
    var sealedCount = 0
    /// A batch that goes, or failed to go, through the ring.
    var inFlight = ByteBuffer()
    /// The preallocation that goes through the ring; it begins at `fillerStart`.
    var filler = ByteBuffer()
    /// The write through the ring uses O_DSYNC.
    var isWritingDurably = false
    /// The write or sync that the stream has begun waits at its hold point, and the ring does not know of it yet.
    var isWriteHeld = false
    var isSyncHeld = false
    /// So much is waiting to be written that writes wait.
    var isBacklogged = false
    /// Bytes of the file that an annotation says are on the disk, and when the next such annotation is due.
    var markedBytes: Int64 = 0
    var nextMark = Instant.past
    /// Bytes of the file that the kernel has been asked to put on the disk, that a sync under way covers, and that have left
    /// the page cache.
    var begunBytes: Int64 = 0
    var syncingBytes: Int64 = 0
    var uncachedBytes: Int64 = 0
    /// When the write or sync through the ring began, and what the write is noted as.
    var writeBegan = Instant(nanoseconds: 0)
    var writeEvent = LatencyEvent.aofWriteAlone
    var syncBegan = Instant(nanoseconds: 0)
    /// This core takes part in a snapshot; LATENCY files writes under another name meanwhile.
    var isBesideSnapshot = false
    /// Files to go on with, each when the one before it is complete and on the disk.
    var switches: [Switch] = []

    /// No more records come: when all is written, the file is closed and the AOF is off.
    var isEnding = false
    /// How often the AOF had been switched off when this one began.
    var switchedOffBefore = 0
    /// The AOF has begun, and its first base is not whole yet: its records alone restore nothing.
    var awaitsBase = false
    /// The file whose sync has failed last.
    var unsyncedPath = ""
    /// Where each read of the journal ends in the stream and in the journal, oldest first. Bounded like `pending`.
    var unacknowledged: [(streamEnd: UInt64, position: Int64)] = []

    var isOn: Bool { standing != .off }
    /// On, and not given up.
    package var isWorking: Bool { standing == .opening || standing == .open }
    /// The next file could not be opened, and will be tried again.
    var cannotOpen: Bool { standing == .opening && file == .none && stream.hasFailed }
    /// Whether new writes go to the file.
    var takesRecords: Bool { isOn && !isEnding }
    /// Everything sealed has been written and, if that was wanted, is on the disk.
    var isSettled: Bool { inFlight.isEmpty && switches.isEmpty && stream.isIdle }
    var preallocatedBytes: Int { max(0, Int(preallocatedEnd - offset)) }
    /// Where the next preallocation begins.
    var fillerStart: Int64 { max(offset, preallocatedEnd) }

    /// The position in the stream at which the file begins.
    var start: UInt64 { base &- UInt64(offset) }

    /// The end of everything appended so far.
    var end: UInt64 {
        let end = base &+ UInt64(inFlight.count &+ pending.count)
        return switches.isEmpty ? end : switches.reduce(end) { $0 &+ UInt64($1.tail.count) }
    }

    /// The end of what can be written next: a batch that failed or is under way, else what has come since, unless that
    /// belongs into a file to come.
    var nextBatchEnd: UInt64 {
        base &+ UInt64(!inFlight.isEmpty ? inFlight.count : switches.isEmpty ? pending.count : 0)
    }

    /// Where `pending` ends in its file.
    private var pendingEndInFile: Int64 {
        Int64(pending.count) + (switches.isEmpty ? offset + Int64(inFlight.count) : 0)
    }

    /// What a write that begins now is noted as, besides `aof-write`.
    var nextWriteEvent: LatencyEvent {
        if stream.isSyncing { return .aofWritePendingFsync }
        return isBesideSnapshot ? .aofWriteActiveChild : .aofWriteAlone
    }
}

// MARK: Batches

extension AOFWriter {
    /// Closes the batch with the checksum of the file so far.
    mutating func sealBatch(at instant: Instant) {
        guard pending.count > sealedCount else { return }
        if instant >= nextMark { _ = markSynced(at: instant) }
        let end = pendingEndInFile + Int64(hasChecksums ? LogAnnotation.checkLength : 0)
        if LogRoom.isLineEnd(end) { pending.append("#\r\n") }
        if hasChecksums {
            // Taken out, since the buffer it reads is a part of this very state.
            var sum = checksum
            sum.add(pending.bytes.from(sealedCount))
            let start = pending.count
            LogAnnotation.appendCheck(sum, to: &pending)
            sum.add(pending.bytes.from(start))
            checksum = sum
        }
        sealedCount = pending.count
    }

    /// Says in the file how much of it is on the disk. False if the file already says as much.
    mutating func markSynced(at instant: Instant) -> Bool {
        // Below 0 while the previous file is not on the disk.
        let bytes = offset - Int64(bitPattern: base &- stream.synced)
        guard bytes > markedBytes else { return false }
        LogAnnotation.appendSynced(Int(bytes), to: &pending)
        markedBytes = bytes
        nextMark = instant.advanced(byMillis: 1000)
        return true
    }

    /// `aof-timestamp-enabled`: an annotation before the first record of each second.
    mutating func markTime(second: Int64) {
        guard second != markedSecond else { return }
        markedSecond = second
        pending.append("#TS:\(second)\r\n")
    }

    /// Says in the file which replication position its records reach.
    /// - Parameter keyCountAtStop: set if the node stops, so that no record follows.
    mutating func mark(_ saved: SavedPosition, keyCountAtStop: Int?) {
        var position = saved.position
        // After a crash the offset only says which writes the file has.
        if keyCountAtStop == nil, let lastWrite = saved.lastWrite { position.offset = lastWrite }
        positions.note(position, in: &pending)
        guard let keyCountAtStop, position.isExact else { return }
        if let lastWrite = saved.lastWrite { PositionWriter.noteLastWrite(lastWrite, in: &pending) }
        let place = pendingEndInFile
        PositionWriter.noteStop(
            keyCount: keyCountAtStop, database: saved.database, place: place, in: &pending)
    }

    /// `pending` is in the file.
    mutating func pendingWritten() {
        offset += Int64(pending.count)
        base &+= UInt64(pending.count)
        sealedCount = 0
        pending.removeAll(keepingCapacity: pending.capacity <= 1 << 20)
    }

    /// `inFlight` is in the file.
    mutating func inFlightWritten() {
        offset += Int64(inFlight.count)
        base &+= UInt64(inFlight.count)
        inFlight.removeAll(keepingCapacity: inFlight.capacity <= 1 << 20)
    }

    /// Discards unwritten AOF data.
    mutating func dropUnwritten() {
        inFlight.removeAll()
        pending.removeAll()
        switches = []
    }

    /// The file reaches up to `end`, and holds no records behind `offset`.
    mutating func preallocated(upTo end: Int64) {
        preallocatedEnd = end
        stream.gotRoom(upTo: base &+ UInt64(end - offset))
    }

    /// The file ends with its records.
    mutating func losePreallocation() {
        preallocatedEnd = 0
        stream.lostRoom()
    }
}
