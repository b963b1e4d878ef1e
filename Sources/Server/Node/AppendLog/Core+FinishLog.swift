import Durability
import Reactor

extension Core where Ring: ~Copyable {
    /// So long the disk is waited for at a stop, unless `shutdown-timeout` is longer.
    private static var diskSecondsMin: Int { 10 }

    /// The node stops: what is still to be written goes to the disk before the core ends. Where that fails, the exit status says so.
    mutating func finishLog() {
        state.reportLogNotBegun()
        guard state.log.isOn, state.log.standing != .gaveUp else { return }
        state.closeAOFCursor(isLast: true)
        let seconds = max(Self.diskSecondsMin, state.tuning.shutdownSeconds)
        let deadline = ring.now().advanced(byMillis: UInt64(seconds) * 1000)
        guard syncLog(until: deadline) else { return state.reportLogNotSynced(after: seconds) }
        // One last mark, behind all records. None of them depends on it.
        if state.markSynced(), !syncLog(until: deadline) { return }
        cutRoom()
    }

    /// Waits until all that has been appended is on the disk. False if the disk fails, or takes longer.
    private mutating func syncLog(until deadline: Instant) -> Bool {
        while true {
            state.log.stream.wantSync(upTo: state.logEnd)
            writeLog()
            if state.log.standing == .gaveUp { return false }
            if state.log.stream.synced == state.logEnd, state.log.isSettled { return true }
            // What a full disk has taken is still synced.
            if state.log.stream.hasFailed, !state.log.stream.isSyncing { return false }
            if ring.now() >= deadline { return false }
            awaitLogEvents()
        }
    }

    /// A turn in which nobody is served.
    private mutating func awaitLogEvents() {
        ring.turn(until: ring.now().advanced(byMillis: 50), into: &events)
        state.instant = ring.now()
        for index in 0..<events.count {
            switch events[index].kind {
            case .fileOpened, .fileWritten, .fileSynced: logEvent(events[index])
            case .received: ring.recycle(events[index].buffer)
            default: break
            }
        }
    }

    /// The node ends, and its log with its last record.
    private func cutRoom() {
        guard state.log.roomBytes > 0 else { return }
        do throws(DiskError) {
            try ring.disk.truncate(state.log.path, to: Int(state.log.offset))
        } catch {
            state.node.sink.logger(core: state.id.index).notice(
                "append-only file: \(state.log.path) keeps \(state.log.roomBytes) preallocated bytes after its last record: \(error)"
            )
        }
    }
}

extension CoreState {
    /// There is to be a log, and its first files could not be written. The first core says it for all.
    fileprivate func reportLogNotBegun() {
        let errno = node.logFigures.startRefusal.load(ordering: .relaxed)
        guard id == Self.director, errno != 0 else { return }
        failStop(
            "the initial AOF could not be written (\(errorName(errno))); the next start loads only previously saved data"
        )
    }

    /// Not where the log has been given up: that has been said.
    fileprivate func reportLogNotSynced(after seconds: Int) {
        guard log.standing != .gaveUp, log.stream.synced < logEnd else { return }
        let reason =
            log.stream.hasFailed
            ? errorName(log.stream.refusal) : "not done after \(seconds) s, see shutdown-timeout"
        failStop(
            "the last \(logEnd - log.stream.synced) bytes of \(log.path) may not be on the disk (\(reason))")
    }

    private func failStop(_ reason: String) {
        logger.critical("append-only file: stopping although \(reason)")
        node.exitCode.store(1, ordering: .releasing)
    }
}
