import Persistence
import Journal
import Durability
import Reactor
import ReplicationProtocol
import Wire

// What a core has to say to its log: batches that end with a sum, files that follow each other, and what went wrong.
extension CoreState {
    /// Closes the batch with the sum of the file so far.
    mutating func sealBatch() {
        guard log.pending.count > log.summed else { return }
        if instant >= log.nextMark { _ = markSynced() }
        let end = batchEnd + Int64(log.hasChecksums ? LogAnnotation.checkLength : 0)
        if LogRoom.isLineEnd(end) { log.pending.append("#\r\n") }
        if log.hasChecksums {
            // Taken out, since the buffer it reads is a part of this very state.
            var sum = log.sum
            sum.add(log.pending.bytes.from(log.summed))
            let start = log.pending.count
            LogAnnotation.appendCheck(sum, to: &log.pending)
            sum.add(log.pending.bytes.from(start))
            log.sum = sum
        }
        log.summed = log.pending.count
    }

    /// Where what has been appended ends in its file.
    var batchEnd: Int64 {
        Int64(log.pending.count) + (log.switches.isEmpty ? log.offset + Int64(log.inFlight.count) : 0)
    }

    /// Says in the file how much of it is on the disk. False if it has said as much before.
    mutating func markSynced() -> Bool {
        let bytes = log.syncedBytes
        guard bytes > log.markedBytes else { return false }
        LogAnnotation.appendSynced(Int(bytes), to: &log.pending)
        log.markedBytes = bytes
        log.nextMark = instant.advanced(byMillis: 1000)
        return true
    }

    /// All effects are in the file.
    mutating func batchWritten() {
        let count = log.pending.count
        log.offset += Int64(count)
        log.base &+= UInt64(count)
        log.summed = 0
        log.pending.removeAll(keepingCapacity: log.pending.capacity <= 1 << 20)
    }

    /// The batch of `inFlight` is in the file.
    mutating func inFlightWritten() {
        log.offset += Int64(log.inFlight.count)
        log.base &+= UInt64(log.inFlight.count)
        log.inFlight.removeAll(keepingCapacity: log.inFlight.capacity <= 1 << 20)
    }

    /// Later writes go to another file; the log begins with it if it was off. All shards are held.
    mutating func switchLog(to increment: LogFolder.Increment) {
        if log.isOn {
            readJournalForAOF()
            sealBatch()
            log.switches.append(CoreLog.Switch(path: increment.path, tail: log.pending.bytes.copied()))
            log.pending.removeAll()
            // It was to end, and is wanted again.
            if log.isEnding { log.waiters = takeLogWaiters() }
            log.isEnding = false
        } else {
            log.standing = .opening
            log.stream.policy = tuning.log.policy
            log.stream.commitsByWrite = node.logFigures.commitsByWrite.load(ordering: .relaxed)
            log.switches = [CoreLog.Switch(path: increment.path, tail: [])]
        }
        if log.cursor == nil { openAOFCursor() }
        node.journal.forgetDatabase()
        log.sum = LogChecksum()
        log.summed = 0
        log.markedSecond = 0
        log.positions = PositionWriter()
        replication.isPositionDue = true
        log.hasChecksums = increment.hasChecksums
    }

    /// Tells the node whether the log refuses writes.
    mutating func settleLog() {
        let refusal = log.stream.refusal
        node.aofStatus.preallocatedBytes.store(log.roomBytes, ordering: .relaxed)
        if refusal != node.aofStatus.refusal.load(ordering: .relaxed) {
            node.aofStatus.refusal.store(refusal, ordering: .relaxed)
            // A sleeping core would accept one more write before it looks.
            tellAllCores { $0.lookAtLogs() }
            if refusal == 0 {
                node.sink.logger(core: id.index).notice("append-only file: \(log.path) can be written again")
            }
        }
        if !log.waiters.isEmpty { answerLogWaits() }
    }

    /// Says so once, not with each attempt.
    mutating func logWriteFailed(_ errno: Int32) {
        guard node.aofStatus.refusal.load(ordering: .relaxed) == 0 else { return }
        node.sink.logger(core: id.index).error(
            "append-only file: cannot write \(log.path) (\(errorName(errno))); writes are refused until that succeeds: check the disk and its free space"
        )
    }

    /// The same for a sync; only new files help.
    mutating func logSyncFailed(_ errno: Int32) {
        guard tuning.log.policy != .always else { return }
        node.sink.logger(core: id.index).error(
            "append-only file: fdatasync of \(log.path) failed (\(errorName(errno))); writes are refused until a rewrite has made new files"
        )
    }
}
