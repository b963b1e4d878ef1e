import Bounds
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
        /// Durability can no longer be guaranteed: the node stops, and sends no reply for a write that is not on disk.
        case gaveUp
    }

    /// The next incremental file, and the last bytes (`tail`) that must still be written to the file before it.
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
    /// The file offset at which the preallocation (`LogRoom`) ends; at most `offset` if there is none.
    var preallocatedEnd: Int64 = 0
    /// The disk has refused a large preallocation for this file.
    var isSpaceShort = false
    /// The most that one turn has appended, up to 2 MiB, and the `end` at the last turn.
    private var burstBytes: Int64 = 0
    private var burstEnd: UInt64 = 0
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
    /// The operation in the ring is the `preallocation`, and no write.
    var isPreallocating = false
    /// The one that was asked for last.
    var preallocation: Range<Int64> = 0..<0
    /// The write through the ring uses O_DSYNC.
    var isWritingDurably = false
    /// A write or fsync that `LogStream` has started is paused at its hold point, and has not been submitted to the ring yet.
    var isWriteHeld = false
    var isSyncHeld = false
    /// Too much AOF data is unwritten, so write commands wait.
    var isBacklogged = false
    /// The fsynced size in the last `#SYNCED:` annotation, and when the next annotation is due.
    var markedBytes: Int64 = 0
    var nextMark = Instant.past
    /// File offsets up to which writeback has been started, the running fsync reaches, and the page cache has been dropped.
    var begunBytes: Int64 = 0
    var syncingBytes: Int64 = 0
    var uncachedBytes: Int64 = 0
    /// When the write or fsync through the ring began, and the write's LATENCY event.
    var writeBegan = Instant(nanoseconds: 0)
    var writeEvent = LatencyEvent.aofWriteAlone
    var syncBegan = Instant(nanoseconds: 0)
    /// This core takes part in a snapshot; LATENCY records writes as `aof-write-active-child` meanwhile.
    var isBesideSnapshot = false
    /// The next incremental files. Each is opened once the one before it is complete and fsynced (`openNextFile`).
    var switches: [Switch] = []

    /// No more records come: when all is written, the file is closed and the AOF is off.
    var isEnding = false
    /// How often the AOF had been switched off when this one began.
    var switchedOffBefore = 0
    /// The AOF has started, but its first base file is not complete yet. The incremental file alone cannot restore the data.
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
    /// No write, fsync, retry or file switch is outstanding. `pending` may still hold data.
    var isSettled: Bool { inFlight.isEmpty && switches.isEmpty && stream.isIdle }
    var preallocatedBytes: Int { max(0, Int(preallocatedEnd - offset)) }
    /// What is preallocated besides the least. Batches that outrun the preallocation leave the file in many small extents, and on a
    /// full disk their clients wait. Half of it is always left, which holds the writes that run before all cores refuse them.
    var spareBytes: Int64 { max(isSpaceShort ? 0 : min(offset, 8 << 20), 4 * burstBytes) }
    /// Empty if there is enough.
    var nextPreallocation: Range<Int64> {
        let start = max(offset, preallocatedEnd)
        return start..<max(start, LogRoom.end(after: offset + Int64(nextBatchEnd &- base) + spareBytes))
    }

    /// The position in the stream at which the file begins.
    var start: UInt64 { base &- UInt64(offset) }

    /// The end of everything appended so far.
    var end: UInt64 {
        let end = base &+ UInt64(inFlight.count &+ pending.count)
        return switches.isEmpty ? end : switches.reduce(end) { $0 &+ UInt64($1.tail.count) }
    }

    /// The stream position at which the next write ends. That write is the batch being retried or in flight, or else `pending`,
    /// unless `pending` belongs in a file that is not open yet.
    var nextBatchEnd: UInt64 {
        base &+ UInt64(!inFlight.isEmpty ? inFlight.count : switches.isEmpty ? pending.count : 0)
    }

    /// Where `pending` ends in its file.
    private var pendingEndInFile: Int64 {
        Int64(pending.count) + (switches.isEmpty ? offset + Int64(inFlight.count) : 0)
    }

    /// The LATENCY event for a write that starts now, in addition to `aof-write`.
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
        if hasChecksums {
            // Work on a copy, to avoid overlapping access to `self` while `pending` is read.
            var sum = checksum
            sum.add(pending.bytes.from(sealedCount))
            let start = pending.count
            LogAnnotation.appendCheck(sum, to: &pending)
            sum.add(pending.bytes.from(start))
            checksum = sum
        }
        sealedCount = pending.count
    }

    /// Appends a `#SYNCED:` annotation with the file's fsynced size, by which recovery tells a torn tail from corruption after a
    /// power failure. Returns false if that size has not grown since the last annotation.
    mutating func markSynced(at instant: Instant) -> Bool {
        // Negative while the previous file has not been fully fsynced.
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

    /// Appends annotations with the replication position that the file's records reach.
    /// - Parameter keyCountAtStop: set if the node stops, so that no record follows.
    mutating func mark(_ saved: SavedPosition, keyCountAtStop: Int?) {
        var position = saved.position
        // Except at shutdown, record the offset of the last write: after a crash, the offset only tells which writes the file has.
        if keyCountAtStop == nil, let lastWrite = saved.lastWrite { position.offset = lastWrite }
        positions.note(position, in: &pending)
        guard let keyCountAtStop, position.isExact else { return }
        if let lastWrite = saved.lastWrite { PositionWriter.noteLastWrite(lastWrite, in: &pending) }
        let place = pendingEndInFile
        PositionWriter.noteStop(
            keyCount: keyCountAtStop, database: saved.database, place: place, in: &pending)
    }

    /// Advances past `pending`, which has been written to the file.
    mutating func pendingWritten() {
        offset += Int64(pending.count)
        base &+= UInt64(pending.count)
        sealedCount = 0
        pending.removeAll(keepingCapacity: pending.capacity <= Bound.varied(1 << 20, atLeast: 1))
    }

    /// Advances past `inFlight`, which has been written to the file.
    mutating func inFlightWritten() {
        offset += Int64(inFlight.count)
        base &+= UInt64(inFlight.count)
        inFlight.removeAll(keepingCapacity: inFlight.capacity <= Bound.varied(1 << 20, atLeast: 1))
    }

    /// Discards unwritten AOF data.
    mutating func dropUnwritten() {
        inFlight.removeAll()
        pending.removeAll()
        switches = []
    }

    /// Once a turn, when the journal has been read.
    mutating func noteBurst() {
        let end = end
        let bytes = end > burstEnd ? Int64(min(end - burstEnd, 2 << 20)) : 0
        burstEnd = end
        guard bytes > burstBytes else { return }
        burstBytes = bytes
        stream.reserveBytes = max(stream.reserveBytes, 2 * UInt64(bytes))
    }

    /// After a failed write. A disk that then takes it may never have room for several such bursts.
    mutating func forgetBurst() { (burstBytes, stream.reserveBytes) = (0, LogRoom.reserveBytes) }

    /// Notes that the file is preallocated from `offset` up to `end`.
    mutating func preallocated(upTo end: Int64) {
        preallocatedEnd = end
        stream.reserveBytes = max(LogRoom.reserveBytes, UInt64(min(spareBytes, end - offset) / 2))
        stream.gotRoom(upTo: base &+ UInt64(end - offset))
    }

    /// Notes that the file has no preallocation, because it was truncated or is new.
    mutating func losePreallocation() {
        (preallocatedEnd, isSpaceShort) = (0, false)
        stream.lostRoom()
    }
}
