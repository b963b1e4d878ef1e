import Bounds
import Durability
import Reactor

// Flushing the AOF at shutdown. No clients are served meanwhile, so this code polls the ring itself.
extension AOFState {
    /// Seconds to wait for the disk at shutdown, unless `shutdown-timeout` is longer.
    private static var diskSecondsMin: Int { Bound.fixed(10, .promised) }

    /// Writes and fsyncs the remaining AOF data. The journal cursor has already been closed.
    /// - Returns: false if acknowledged writes may be lost, which has been logged; the exit status must say so too.
    package mutating func finish(
        _ ring: inout some RingDriver & ~Copyable, _ events: inout EventBatch, at now: inout Instant,
        timeoutSeconds: Int
    ) -> Bool {
        let hasBegun = checkHasBegun()
        let seconds = max(Self.diskSecondsMin, timeoutSeconds)
        let deadline = ring.now().advanced(byMillis: UInt64(seconds) * 1000)
        takeWriterBack()
        hasFinished = true
        // Complete this core's write or fsync, because the first core waits for its result.
        while core != .first, writingFile != .none || syncingFile != .none, ring.now() < deadline {
            turn(&ring, &events, at: &now, millis: 50)
        }
        guard writer.isWorking else { return hasBegun }
        guard syncAll(&ring, &events, at: &now, until: deadline) else {
            return checkIsSynced(after: seconds) && hasBegun
        }
        // Append a last `#SYNCED:` annotation after all records. They are already durable, so a failure here loses nothing.
        if !writer.markSynced(at: now) || syncAll(&ring, &events, at: &now, until: deadline) {
            cutPreallocation()
        }
        return hasBegun
    }

    /// Waits until all that has been appended is on the disk. False if the disk fails, or takes longer.
    private mutating func syncAll(
        _ ring: inout some RingDriver & ~Copyable, _ events: inout EventBatch, at now: inout Instant,
        until deadline: Instant
    ) -> Bool {
        while true {
            writer.stream.wantSync(upTo: writer.end)
            _ = write(to: &ring, at: &now, isBesideSnapshot: false)
            if writer.standing == .gaveUp { return false }
            if writer.stream.synced == writer.end, writer.isSettled { return true }
            // Even after a write has failed on a full disk, wait for the fsync of what was written.
            if writer.stream.hasFailed, !writer.stream.isSyncing { return false }
            if ring.now() >= deadline { return false }
            // An operation on another core's ring raises no event here, so poll for its result every millisecond.
            turn(&ring, &events, at: &now, millis: writingFile == .none && syncingFile == .none ? 1 : 50)
        }
    }

    private mutating func turn(
        _ ring: inout some RingDriver & ~Copyable, _ events: inout EventBatch, at now: inout Instant,
        millis: UInt64
    ) {
        ring.turn(until: ring.now().advanced(byMillis: millis), into: &events)
        now = ring.now()
        for index in 0..<events.count {
            switch events[index].kind {
            case .fileOpened, .fileWritten, .fileAllocated, .fileSynced:
                fileEvent(events[index], &ring, at: now)
            case .received: ring.recycle(events[index].buffer)
            default: break
            }
        }
    }

    /// Frees the preallocation after the file's last record.
    private func cutPreallocation() {
        guard writer.preallocatedBytes > 0 else { return }
        do throws(DiskError) {
            try shared.folder.disk.truncate(writer.path, to: Int(writer.offset))
        } catch {
            logger.notice(
                "append-only file: \(writer.path) keeps \(writer.preallocatedBytes) preallocated bytes after its last record: \(error)"
            )
        }
    }

    /// Logs an error and returns false if `appendonly` is yes but the initial AOF could not be written. Only the first core reports it.
    private func checkHasBegun() -> Bool {
        let errno = shared.startRefusal.load(ordering: .relaxed)
        guard core == .first, errno != 0 else { return true }
        logger.critical(
            "append-only file: stopping although the initial AOF could not be written (\(errorName(errno))); the next start loads only previously saved data"
        )
        return false
    }

    /// Logs an error and returns false if some records have not been fsynced. True after `giveUp`, which has reported that already.
    private func checkIsSynced(after seconds: Int) -> Bool {
        guard writer.standing != .gaveUp, writer.stream.synced < writer.end else { return true }
        let reason =
            writer.stream.hasFailed
            ? errorName(writer.stream.refusal) : "not done after \(seconds) s, see shutdown-timeout"
        logger.critical(
            "append-only file: stopping although the last \(writer.end - writer.stream.synced) bytes of \(writer.path) may not be on the disk (\(reason))"
        )
        return false
    }
}
