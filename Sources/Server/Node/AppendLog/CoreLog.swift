import Hooks
import Journal
import Durability
import Reactor
import ReplicationProtocol
import Wire

/// The writer of the append-only file: what has been read from the journal and is on its way to the disk. Lives on the
/// first core.
///
///     journal ─▶ pending ─▶ inFlight (only while a write goes through the ring) ─▶ file, at `offset`
///
/// A batch, and so `offset`, always ends with a whole record: when a write fails the file is cut back to `offset`.
struct CoreLog: ~Copyable {
    /// What may keep a core from writing its log.
    enum Standing {
        /// There is no log.
        case off
        /// Its file is being opened.
        case opening
        /// Records go to the file.
        case open
        /// Nothing can be promised any more: the node stops, and nobody hears of what was not on the disk.
        case gaveUp
    }

    var standing = Standing.off
    var stream = LogStream(policy: .everySecond)
    var file = FileID.none
    var path = ""
    /// Bytes of the file that hold whole batches.
    var offset: Int64 = 0
    /// Where the room behind them ends (`LogRoom`); below `offset` where there is none.
    var roomEnd: Int64 = 0
    /// The position in the stream of the file's next batch.
    var base: UInt64 = 0
    var sum = LogChecksum()
    /// `aof-checksums` when the file began: all of its batches have sums, or none.
    var hasChecksums = true
    /// Its place in the journal; nil once it takes no more.
    var cursor: Journal.Cursor?
    /// The next batch.
    var pending = ByteBuffer()
    /// The second of the last `#TS` annotation.
    var markedSecond: Int64 = 0
    var positions = PositionWriter()
    /// Bytes of `pending` that the sum covers.
    var summed = 0
    /// A batch that goes, or failed to go, through the ring.
    var inFlight = ByteBuffer()
    /// So much is waiting to be written that writes wait.
    var isBehind = false
    /// Bytes of the file that it says itself are on the disk, and when it may say so again.
    var markedBytes: Int64 = 0
    var nextMark = Instant.past
    /// Bytes of the file that the kernel has been asked to put on the disk, that a sync under way covers, and that need
    /// not be in the page cache any more.
    var begunBytes: Int64 = 0
    var syncingBytes: Int64 = 0
    var uncachedBytes: Int64 = 0
    /// When the write or sync through the ring began, and what the write is noted as.
    var writeBegan = Instant(nanoseconds: 0)
    var writeEvent = LatencyEvent.aofWriteAlone
    var syncBegan = Instant(nanoseconds: 0)
    /// Files to go on with, each when what was appended before has been written to the one before it and is on the disk.
    var switches: [Switch] = []

    /// No more comes: when all is written, the file is closed and the log is off.
    var isEnding = false
    /// How often the log had been switched off when this one began.
    var switchedOffBefore = 0
    /// It has begun, and its first base is not whole yet: alone its records are nothing.
    var awaitsBase = false
    /// The file whose sync has failed last.
    var unsyncedPath = ""

    /// Where each read of the journal ends in the stream and in the journal, oldest first. Bounded like `pending`.
    var unacknowledged: [(streamEnd: UInt64, position: Int64)] = []
    /// It was stopped for a full sync, and begins anew after it.
    var awaitsFullSync = false

    /// Who has said WAITAOF elsewhere: told when this much is synced.
    var waiters: [Waiter] = []

    /// Somebody on core `origin` who waits for `end` to be on the disk; nil where that will not be in this log, but in the first base of the
    /// next.
    struct Waiter {
        let end: UInt64?
        let origin: CoreID
        let wait: UInt64
    }

    var isOn: Bool { standing != .off }
    /// The next file could not be opened, and will be tried again.
    var cannotOpen: Bool { standing == .opening && file == .none && stream.hasFailed }
    /// Whether what changes now is written to it: not where it only ends.
    var takesRecords: Bool { isOn && !isEnding }

    /// A file to come, and what still belongs to the one before it.
    struct Switch {
        let path: String
        var tail: [UInt8]
    }

    /// Bytes of the file that are on the disk; below 0 while the file before is not.
    var syncedBytes: Int64 { offset - Int64(bitPattern: base &- stream.synced) }

    /// The position in the stream at which the file begins.
    var start: UInt64 { base &- UInt64(offset) }

    /// Bytes that belong to the files before those to come.
    var tailBytes: UInt64 { switches.reduce(0) { $0 + UInt64($1.tail.count) } }

    /// Bytes of the file that hold no records.
    var roomBytes: Int { max(0, Int(roomEnd - offset)) }

    /// Everything appended has been written and, if that was to be, is on the disk.
    var isSettled: Bool { inFlight.isEmpty && switches.isEmpty && stream.isIdle }
}

extension CoreLog {
    /// The file reaches up to there, and holds nothing behind what is written now.
    mutating func gotRoom(upTo end: Int64) {
        roomEnd = end
        stream.gotRoom(upTo: base &+ UInt64(end - offset))
    }

    /// The file ends with its records.
    mutating func loseRoom() {
        roomEnd = 0
        stream.lostRoom()
    }
}

extension CoreState {
    /// The end of everything appended so far.
    var logEnd: UInt64 {
        let end = log.base &+ UInt64(log.inFlight.count &+ log.pending.count)
        return log.switches.isEmpty ? end : end &+ log.tailBytes
    }

    /// The end of what can be written next: a batch that failed or is under way, else what has come since, unless that
    /// belongs into a file to come.
    var logNext: UInt64 {
        let count = !log.inFlight.isEmpty ? log.inFlight.count : log.switches.isEmpty ? log.pending.count : 0
        return log.base &+ UInt64(count)
    }

    /// Nobody wants any more what the disk does not take.
    mutating func dropUnwritten() {
        log.inFlight.removeAll()
        log.pending.removeAll()
        log.switches = []
    }

    /// A commit has failed under `always`.
    mutating func giveUpCommit(_ errno: Int32) {
        let step = log.stream.commitsByWrite ? "a write with O_DSYNC to" : "fdatasync of"
        giveUpLog("\(step) \(log.path) failed (\(errorName(errno)))")
    }

    /// Nothing can be promised any more: says why, and stops the node without another reply.
    mutating func giveUpLog(_ reason: String) {
        guard log.standing != .gaveUp else { return }
        log.standing = .gaveUp
        node.aofStatus.health.store(.gaveUp, ordering: .releasing)
        node.sink.logger(core: id.index).critical(
            "append-only file: \(reason); writes since the last sync may be lost: stopping. Check the disk before restarting"
        )
        node.stopWithFailure()
    }
}
