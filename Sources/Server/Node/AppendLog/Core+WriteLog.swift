import Durability
import Reactor
import Wire

extension Core where Ring: ~Copyable {
    /// What the turn has changed goes to the log: written, synced, or left for later, as the stream decides. Before the
    /// replies are flushed, so that those that may go leave in this turn.
    mutating func writeLog() {
        state.readJournalForAOF()
        if state.log.standing == .open {
            advanceLog()
            beginWriteback()
        }
        state.limitLogBacklog()
        if !state.log.switches.isEmpty { switchFiles() }
        if state.replication.isReplica { state.followSyncedOffset() }
        if state.publishAOFStatus() { wakeCoresAwaitingAOF() }
        guard state.log.standing != .opening || state.log.cannotOpen else { return }
        state.settleLog()
        if state.log.isEnding { closeLog() }
    }

    /// The log has been switched off and everything is written, or cannot be: it ends.
    private mutating func closeLog() {
        // Not after a failed commit: nobody may hear of what that should have held.
        guard state.log.standing == .open || state.log.cannotOpen else { return }
        if state.log.stream.hasFailed, state.log.stream.isIdle { state.dropUnwritten() }
        // Where it has ended nobody counts any more.
        state.limitLogBacklog()
        guard state.log.isSettled, state.log.pending.isEmpty else { return }
        endFile()
        let waiters = state.takeLogWaiters()
        state.node.aofStatus.refusal.store(0, ordering: .relaxed)
        state.node.aofStatus.preallocatedBytes.store(0, ordering: .relaxed)
        let awaitsFullSync = state.log.awaitsFullSync
        state.log = CoreLog()
        state.log.awaitsFullSync = awaitsFullSync
        state.log.waiters = waiters
        // Before the next write comes: those that sleep have not looked.
        state.tellAllCores { $0.lookAtLogs() }
    }

    /// Does what the stream says until it rests.
    private mutating func advanceLog() {
        if state.log.switches.isEmpty { state.sealBatch() }
        while true {
            let now = state.instant.nanoseconds
            switch state.log.stream.step(appended: state.logNext, now: now) {
            case .rest: return
            case .writeNow: writeLogNow()
            case .write(let durable): writeLogThroughRing(durable: durable)
            case .makeRoom: makeRoom()
            case .sync:
                state.log.syncBegan = state.instant
                state.log.syncingBytes = state.log.offset
                return ring.sync(state.log.file, dataOnly: true, tag: 0)
            case .giveUp(let errno): return state.giveUpCommit(errno)
            }
        }
    }

    /// Goes on with the next file once the one before it is complete and on the disk: a new file never
    /// holds anything while the file before it could still lose its end.
    private mutating func switchFiles() {
        guard state.log.standing != .gaveUp, state.log.inFlight.isEmpty, state.log.stream.isIdle,
            !state.log.cannotOpen || state.log.stream.mayTry(now: state.instant.nanoseconds)
        else { return }
        if !state.log.switches[0].tail.isEmpty {
            state.log.inFlight.append(state.log.switches[0].tail)
            state.log.switches[0].tail = []
            if state.log.standing == .open { advanceLog() }
        }
        guard state.log.inFlight.isEmpty, state.log.standing != .opening || state.log.file == .none else {
            return
        }
        if state.log.file != .none {
            if state.log.stream.synced < state.log.stream.written, !state.log.stream.hasFailed {
                state.log.stream.wantSync(upTo: state.log.stream.written)
                return advanceLog()
            }
            endFile()
        }
        let next = state.log.switches.removeFirst()
        state.log.path = next.path
        state.log.offset = 0
        state.log.loseRoom()
        state.log.markedBytes = 0
        state.log.begunBytes = 0
        state.log.uncachedBytes = 0
        state.log.standing = .opening
        state.log.file = ring.openFile(next.path, .write)
    }

    /// The file has its last record: without the room behind it, it is closed.
    private mutating func endFile() {
        guard state.log.file != .none else { return }
        if state.log.roomBytes > 0 { ring.cut(state.log.file, to: state.log.offset) }
        ring.closeFile(state.log.file)
    }

    /// An event of the log's file.
    mutating func logEvent(_ event: Event) {
        guard event.file == state.log.file else { return }
        let now = state.instant.nanoseconds
        switch event.kind {
        case .fileOpened: logOpened(event)
        case .fileWritten:
            state.noteLogWrite(from: state.log.writeBegan, to: state.instant, as: state.log.writeEvent)
            guard event.failure == 0 else { return logWriteFailed(event.failure) }
            state.inFlightWritten()
            state.log.stream.wrote(now: now)
        case .fileSynced where event.failure == 0:
            state.noteLogSync(from: state.log.syncBegan)
            state.log.stream.synced(now: now)
            uncacheLog()
        case .fileSynced:
            state.log.stream.syncFailed(event.failure)
            state.log.unsyncedPath = state.log.path
            state.logSyncFailed(event.failure)
        default: break
        }
    }

    /// With `everysec` what has been written goes to the disk in steps, so that the sync at the end of the second is
    /// short: while it lasts, each write takes the longer way through the ring.
    private mutating func beginWriteback() {
        let end = state.log.offset & ~(Self.writebackStep - 1)
        guard end > state.log.begunBytes, state.log.stream.policy == .everySecond,
            !state.log.stream.isSyncSuspended
        else { return }
        ring.beginWriteback(state.log.file, from: state.log.begunBytes, count: end - state.log.begunBytes)
        state.log.begunBytes = end
    }

    /// Bytes at least that begin to go to the disk together.
    private static var writebackStep: Int64 { 4 << 20 }

    /// What is on the disk leaves the page cache: it would fill the memory with what is read at the next start at the
    /// earliest. The last page stays, since it is written to again.
    private mutating func uncacheLog() {
        let end = state.log.syncingBytes & ~(Self.uncacheStep - 1)
        guard end > state.log.uncachedBytes else { return }
        let count = end - state.log.uncachedBytes
        ring.uncache(state.log.file, from: state.log.uncachedBytes, count: count)
        state.log.uncachedBytes = end
    }

    /// Bytes at least that leave the page cache together.
    private static var uncacheStep: Int64 { 1 << 20 }

    private mutating func logOpened(_ event: Event) {
        guard event.failure == 0 else { return openAgain(after: event.failure) }
        state.log.standing = .open
        state.log.stream.opened()
    }

    /// The file is there, and cannot be opened at the moment: it is tried again like a write that fails, and writes are refused
    /// meanwhile.
    private mutating func openAgain(after errno: Int32) {
        state.log.file = .none
        state.log.switches.insert(CoreLog.Switch(path: state.log.path, tail: []), at: 0)
        state.log.stream.writeFailed(errno, now: state.instant.nanoseconds)
        state.logWriteFailed(errno)
    }

    /// Writes the next batch in this call.
    private mutating func writeLogNow() {
        let isSecond = !state.log.inFlight.isEmpty
        // What failed, or belongs to the end of a file, goes first and by itself.
        let bytes =
            unsafe isSecond ? state.log.inFlight.unsafeBytes : state.log.pending.unsafeBytes
        let event = state.logWriteEvent
        let began = ring.now()
        var done = 0
        while done < bytes.count {
            let rest = unsafe UnsafeRawBufferPointer(rebasing: bytes[done...])
            let count = unsafe ring.writeNow(state.log.file, rest, at: state.log.offset + Int64(done))
            if count < 0 { return logWriteFailed(Int32(-count), partly: done > 0) }
            done += count
        }
        if isSecond { state.inFlightWritten() } else { state.batchWritten() }
        state.instant = ring.now()
        state.noteLogWrite(from: began, to: state.instant, as: event)
        state.log.stream.wroteNow(from: began.nanoseconds, to: state.instant.nanoseconds)
    }

    /// Fills the file up behind its records.
    private mutating func makeRoom() {
        let began = ring.now()
        let end = LogRoom.end(after: state.log.offset)
        var start = max(state.log.offset, state.log.roomEnd)
        var failure: Int32 = 0
        while start < end, failure == 0 {
            let count = unsafe LogRoom.piece(at: start).withUnsafeBytes { room in
                unsafe ring.writeNow(state.log.file, repeating: room, at: start, upTo: end)
            }
            if count > 0 { start += Int64(count) } else { failure = Int32(-count) }
        }
        state.instant = ring.now()
        state.log.stream.noteDuration(from: began.nanoseconds, to: state.instant.nanoseconds)
        state.log.gotRoom(upTo: start)
        guard failure != 0 else { return }
        state.logWriteFailed(failure)
        state.log.stream.roomFailed(failure, now: state.instant.nanoseconds)
    }

    /// Has the ring write the next batch, which stays where it is until the event.
    private mutating func writeLogThroughRing(durable: Bool) {
        if state.log.inFlight.isEmpty {
            swap(&state.log.inFlight, &state.log.pending)
            state.log.summed = 0
        }
        state.log.writeBegan = state.instant
        state.log.writeEvent = durable ? .aofFsyncAlways : state.logWriteEvent
        // Not touched before `.fileWritten`.
        unsafe ring.write(
            state.log.file, state.log.inFlight.unsafeBytes, at: state.log.offset, tag: 0, durable: durable)
    }

    /// A batch could not be written: no part of it stays in the file, and all of it is tried again.
    private mutating func logWriteFailed(_ errno: Int32, partly: Bool = true) {
        if partly {
            do throws(DiskError) {
                try ring.disk.truncate(state.log.path, to: Int(state.log.offset))
                state.log.loseRoom()
            } catch {
                // The next attempt writes over it; until then a reader finds a torn tail, which recovery cuts.
                state.node.sink.logger(core: state.id.index).warning(
                    "append-only file: \(state.log.path) could not be truncated to \(state.log.offset): \(error)"
                )
            }
        }
        state.log.stream.writeFailed(errno, now: state.instant.nanoseconds)
        state.logWriteFailed(errno)
    }
}
