import Bounds
import Durability
import Hooks
import Reactor
import Wire

// Writes and fsyncs the AOF through the ring of the core that has the writer. `now` is the time of the turn, and is updated after
// calls that block.
extension AOFState {
    /// Writes or fsyncs what has been read from the journal, or leaves it for later, as `LogStream` decides. Called before replies
    /// are flushed, so that the replies that it releases are sent in this turn.
    /// - Returns: whether `AOFStatus` has changed, so that cores with held replies must be woken.
    package mutating func write(
        to ring: inout some RingDriver & ~Copyable, at now: inout Instant, isBesideSnapshot: Bool
    ) -> Bool {
        writer.isBesideSnapshot = isBesideSnapshot
        takeResults(&ring, at: now)
        writer.noteBurst()
        if writer.standing == .open {
            advance(&ring, at: &now)
            beginWriteback(&ring)
        }
        limitBacklog()
        if !writer.switches.isEmpty { openNextFile(&ring, at: &now) }
        let hasChanged = publishStatus()
        guard writer.standing != .opening || writer.cannotOpen else { return hasChanged }
        publishRefusal()
        if !syncWaiters.isEmpty { answerSyncWaiters() }
        if writer.isEnding { close(&ring) }
        return hasChanged
    }

    /// Handles the completion of a file operation. Ignores files other than the AOF's.
    package mutating func fileEvent(
        _ event: Event, _ ring: inout some RingDriver & ~Copyable, at now: Instant
    ) {
        switch event.kind {
        case .fileOpened where event.file == writer.file:
            guard event.failure == 0 else { return openAgain(after: event.failure, at: now) }
            writer.standing = .open
            writer.stream.opened()
        case .fileWritten where event.file == writingFile, .fileAllocated where event.file == writingFile:
            writingFile = .none
            shared.writePoint.endOperation()
            let injected = shared.writePoint.failure() ?? (isWriteASync ? shared.syncPoint.failure() : nil)
            let failure = injected?.errno ?? event.failure
            shared.writer.writeResult.store(failure, ordering: .sequentiallyConsistent)
        case .fileSynced where event.file == syncingFile:
            syncingFile = .none
            shared.syncPoint.endOperation()
            let failure = shared.syncPoint.failure()?.errno ?? event.failure
            shared.writer.syncResult.store(failure, ordering: .sequentiallyConsistent)
        default: return
        }
        if holdsWriter { takeResults(&ring, at: now) }
    }

    /// Tells the writer which of its operations have ended, on any core's ring.
    private mutating func takeResults(_ ring: inout some RingDriver & ~Copyable, at now: Instant) {
        guard shared.writer.hasResults else { return }
        let none = SharedWriter.noResult
        let written = shared.writer.writeResult.exchange(none, ordering: .sequentiallyConsistent)
        if written != none { writeEnded(failure: written, at: now) }
        let synced = shared.writer.syncResult.exchange(none, ordering: .sequentiallyConsistent)
        if synced != none { syncEnded(failure: synced, &ring, at: now) }
    }

    private mutating func writeEnded(failure: Int32, at now: Instant) {
        if exchange(&writer.isPreallocating, with: false) {
            writer.stream.roomWriteEnded()
            return preallocationEnded(failure: failure, at: now)
        }
        noteWrite(from: writer.writeBegan, to: now, as: writer.writeEvent)
        guard failure == 0 else { return writeFailed(failure, isPartlyWritten: true, at: now) }
        writer.inFlightWritten()
        writer.stream.wrote(now: now.nanoseconds)
    }

    private mutating func syncEnded(
        failure: Int32, _ ring: inout some RingDriver & ~Copyable, at now: Instant
    ) {
        guard failure == 0 else { return syncFailed(failure) }
        // With `everysec`, clients do not normally wait for the fsync, so it is not recorded as latency.
        if writer.stream.policy == .always {
            noteLatency(from: writer.syncBegan, to: now, of: .aofFsyncAlways)
        }
        writer.stream.synced(now: now.nanoseconds)
        uncache(&ring)
    }

    /// Performs the steps that `LogStream` asks for until it has none, or until an fsync has been started.
    private mutating func advance(_ ring: inout some RingDriver & ~Copyable, at now: inout Instant) {
        if writer.switches.isEmpty { writer.sealBatch(at: now) }
        writer.stream.writesInPlace = !settings.writesInBackground && shared.writePoint.setting == .open
        if writer.isWriteHeld { submitWrite(&ring) }
        if writer.isSyncHeld { submitSync(&ring) }
        while true {
            switch writer.stream.step(appended: writer.nextBatchEnd, now: now.nanoseconds) {
            case .rest: return
            case .writeNow: writeNow(&ring, at: &now)
            case .write(let durable): writeThroughRing(&ring, durable: durable, at: now)
            case .makeRoom where writer.nextPreallocation.isEmpty:
                writer.preallocated(upTo: writer.nextPreallocation.upperBound)
            case .makeRoom where writer.stream.mayBlock(now: now.nanoseconds): preallocate(&ring, at: &now)
            case .makeRoom: preallocateThroughRing(&ring)
            case .sync:
                writer.syncBegan = now
                writer.syncingBytes = writer.offset
                shared.syncPoint.beginOperation()
                return submitSync(&ring)
            case .giveUp(let errno):
                let step = writer.stream.commitsByWrite ? "a write with O_DSYNC to" : "fdatasync of"
                return giveUp("\(step) \(writer.path) failed (\(errorName(errno)))")
            }
        }
    }

    // MARK: Writing

    /// Writes the next batch in this call.
    private mutating func writeNow(_ ring: inout some RingDriver & ~Copyable, at now: inout Instant) {
        // A batch that is being retried, or that is the last of its file, is written first and by itself.
        let isInFlight = !writer.inFlight.isEmpty
        let bytes = unsafe isInFlight ? writer.inFlight.unsafeBytes : writer.pending.unsafeBytes
        let event = writer.nextWriteEvent
        let began = ring.now()
        var done = 0
        while done < bytes.count {
            let rest = unsafe UnsafeRawBufferPointer(rebasing: bytes[done...])
            let count = unsafe ring.writeNow(writer.file, rest, at: writer.offset + Int64(done))
            if count < 0 { return writeFailed(Int32(-count), isPartlyWritten: done > 0, at: now) }
            done += count
        }
        if isInFlight { writer.inFlightWritten() } else { writer.pendingWritten() }
        now = ring.now()
        noteWrite(from: began, to: now, as: event)
        writer.stream.wroteNow(from: began.nanoseconds, to: now.nanoseconds)
    }

    /// Submits the next batch to the ring. Its buffer must stay unchanged until `.fileWritten`.
    private mutating func writeThroughRing(
        _ ring: inout some RingDriver & ~Copyable, durable: Bool, at now: Instant
    ) {
        if writer.inFlight.isEmpty {
            swap(&writer.inFlight, &writer.pending)
            writer.sealedCount = 0
        }
        writer.writeBegan = now
        writer.writeEvent = durable ? .aofFsyncAlways : writer.nextWriteEvent
        writer.isWritingDurably = durable
        shared.writePoint.beginOperation()
        submitWrite(&ring)
    }

    private mutating func submitWrite(_ ring: inout some RingDriver & ~Copyable) {
        isWriteASync = writer.isWritingDurably && !writer.isPreallocating
        writer.isWriteHeld = shared.writePoint.holds() || isWriteASync && shared.syncPoint.holds()
        guard !writer.isWriteHeld else { return }
        writingFile = writer.file
        if writer.isPreallocating { return ring.reserve(writer.file, writer.preallocation) }
        // The buffer is not touched before `.fileWritten`.
        unsafe ring.write(
            writer.file, writer.inFlight.unsafeBytes, at: writer.offset, tag: 0,
            durable: writer.isWritingDurably)
    }

    private mutating func submitSync(_ ring: inout some RingDriver & ~Copyable) {
        writer.isSyncHeld = shared.syncPoint.holds()
        guard !writer.isSyncHeld else { return }
        syncingFile = writer.file
        ring.sync(writer.file, dataOnly: true, tag: 0)
    }

    private mutating func preallocateThroughRing(_ ring: inout some RingDriver & ~Copyable) {
        (writer.isPreallocating, writer.preallocation) = (true, writer.nextPreallocation)
        writer.stream.roomWriteBegan()
        shared.writePoint.beginOperation()
        submitWrite(&ring)
    }

    /// Extends the preallocation after the file's records, in this call.
    private mutating func preallocate(_ ring: inout some RingDriver & ~Copyable, at now: inout Instant) {
        let began = ring.now()
        writer.preallocation = writer.nextPreallocation
        let failure = ring.reserveNow(writer.file, writer.preallocation)
        now = ring.now()
        // A large step can take long on a healthy disk.
        if writer.preallocation.count <= 4 * LogRoom.blockBytes {
            writer.stream.noteDuration(from: began.nanoseconds, to: now.nanoseconds)
        }
        preallocationEnded(failure: failure, at: now)
    }

    private mutating func preallocationEnded(failure: Int32, at now: Instant) {
        guard failure != 0 else { return writer.preallocated(upTo: writer.preallocation.upperBound) }
        // `LogStream` asks again at once, and then gets the least.
        guard writer.isSpaceShort else { return writer.isSpaceShort = true }
        reportWriteFailure(failure)
        writer.stream.roomFailed(failure, now: now.nanoseconds)
    }

    /// Records the latency of a write that has succeeded or failed.
    private mutating func noteWrite(from began: Instant, to ended: Instant, as event: LatencyEvent) {
        noteLatency(from: began, to: ended, of: .aofWrite)
        noteLatency(from: began, to: ended, of: event)
    }

    // MARK: The page cache

    /// The minimum number of bytes for which writeback is started at once.
    private static var writebackStep: Int64 { Bound.varied(4 << 20, atLeast: 4096) }
    /// The minimum number of bytes that are dropped from the page cache at once.
    private static var uncacheStep: Int64 { Bound.varied(1 << 20, atLeast: 4096) }

    /// With `everysec`, starts the kernel's writeback early and in steps, to keep the once-a-second fsync short. During an fsync,
    /// every write has to take the slower path through the ring.
    private mutating func beginWriteback(_ ring: inout some RingDriver & ~Copyable) {
        let end = writer.offset & ~(Self.writebackStep - 1)
        guard end > writer.begunBytes, writer.stream.policy == .everySecond, !writer.stream.isSyncSuspended
        else { return }
        ring.beginWriteback(writer.file, from: writer.begunBytes, count: end - writer.begunBytes)
        writer.begunBytes = end
    }

    /// Drops fsynced data from the page cache, where it would waste memory: nothing reads it before the next start. The last page
    /// stays, since it will be written again.
    private mutating func uncache(_ ring: inout some RingDriver & ~Copyable) {
        let end = writer.syncingBytes & ~(Self.uncacheStep - 1)
        guard end > writer.uncachedBytes else { return }
        ring.uncache(writer.file, from: writer.uncachedBytes, count: end - writer.uncachedBytes)
        writer.uncachedBytes = end
    }

    // MARK: Switching files

    /// Opens the next incremental file once the current one is fully written and fsynced. Recovery accepts a torn tail only if the
    /// later files are empty, so switching earlier could make a crash look like corruption. After a disk failure the fsync is
    /// skipped.
    private mutating func openNextFile(_ ring: inout some RingDriver & ~Copyable, at now: inout Instant) {
        guard writer.standing != .gaveUp, writer.inFlight.isEmpty, writer.stream.isIdle,
            !writer.cannotOpen || writer.stream.mayTry(now: now.nanoseconds)
        else { return }
        if !writer.switches[0].tail.isEmpty {
            writer.inFlight.append(writer.switches[0].tail)
            writer.switches[0].tail = []
            if writer.standing == .open { advance(&ring, at: &now) }
        }
        guard writer.inFlight.isEmpty, writer.standing != .opening || writer.file == .none else { return }
        if writer.file != .none {
            if writer.stream.synced < writer.stream.written, !writer.stream.hasFailed {
                writer.stream.wantSync(upTo: writer.stream.written)
                return advance(&ring, at: &now)
            }
            closeFile(&ring)
        }
        let next = writer.switches.removeFirst()
        writer.path = next.path
        writer.offset = 0
        writer.losePreallocation()
        (writer.markedBytes, writer.begunBytes, writer.uncachedBytes) = (0, 0, 0)
        writer.standing = .opening
        writer.file = ring.openFile(next.path, .write)
    }

    /// Frees the preallocation after the file's last record, and closes the file.
    private func closeFile(_ ring: inout some RingDriver & ~Copyable) {
        guard writer.file != .none else { return }
        if writer.preallocatedBytes > 0 { ring.cut(writer.file, to: writer.offset) }
        ring.closeFile(writer.file)
    }

    /// Closes an AOF that has been switched off, once everything is written. If the disk has failed, unwritten data is discarded.
    private mutating func close(_ ring: inout some RingDriver & ~Copyable) {
        // Never close after `giveUp`: that could release replies for writes that the failed commit has lost.
        guard writer.standing == .open || writer.cannotOpen else { return }
        if writer.stream.hasFailed, writer.stream.isIdle { writer.dropUnwritten() }
        // The backlog is not tracked once the AOF is closed.
        limitBacklog()
        guard writer.isSettled, writer.pending.isEmpty else { return }
        closeFile(&ring)
        carryOverSyncWaiters()
        shared.status.refusal.store(0, ordering: .relaxed)
        writer = AOFWriter()
        // Wake sleeping cores, so that they stop refusing writes before their next command.
        actions.append(.broadcast(.checkRefusal))
    }
}
