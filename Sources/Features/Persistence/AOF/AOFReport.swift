import Durability
import Hooks

/// What one core says about the AOF for INFO.
package struct AOFReport: Sendable {
    package var isOn = false
    /// `appendonly` is yes and loading is over, but the AOF has not started yet or still lacks its first base file.
    var isAwaited = false
    var refusal: Int32 = 0
    /// Bytes that have not been written to the file yet (`aof_buffer_length`).
    package var pendingBytes = 0
    var isSyncing = false
    var delayedSyncs: UInt64 = 0

    package init() {}
}

extension AOFState {
    package func report(isLoading: Bool) -> AOFReport {
        var report = AOFReport()
        report.isOn = settings.isOn
        report.isAwaited =
            core == .first && settings.isOn && !isLoading && (!writer.takesRecords || writer.awaitsBase)
        report.refusal = refusal != 0 ? refusal : writer.stream.refusal
        report.pendingBytes = Int(writer.end &- writer.base)
        report.isSyncing = writer.stream.isSyncing
        report.delayedSyncs = writer.stream.delayedSyncs
        guard isWriterShared else { return report }
        report.pendingBytes = shared.writer.pendingBytes.load(ordering: .relaxed)
        report.isSyncing = shared.writer.isSyncing.load(ordering: .relaxed)
        report.delayedSyncs = shared.writer.delayedSyncs.load(ordering: .relaxed)
        return report
    }

    /// Whether the next start would find every acknowledged write in the AOF. On the first core.
    package var keepsAllWrites: Bool { durablePosition != nil && writer.isWorking }

    /// Whether replies to writes wait while the disk stalls at a point.
    package func holdsWrites(whileStalledAt point: HoldPoint) -> Bool {
        let isSuspended =
            settings.suspendsSyncDuringRewrite
            && shared.statistics.startedSeconds.load(ordering: .relaxed) >= 0
        return point === shared.writePoint
            || point === shared.syncPoint && settings.policy != .never && !isSuspended
    }

    /// Whether replies to writes are waiting for a stalled AOF write or fsync right now.
    package var isStalled: Bool {
        shared.writePoint.stalledSeconds != nil
            || shared.syncPoint.stalledSeconds != nil && holdsWrites(whileStalledAt: shared.syncPoint)
    }

    /// The clients in WAITAOF that have a timeout.
    package var timedWaitCount: Int { waits.values.count { $0.deadline != nil } }

    /// CONFIG RESETSTAT, on every core.
    package mutating func resetStatistics() {
        takeWriterBack()
        writer.stream.delayedSyncs = 0
        if core == .first { shared.statistics.rewrites.store(0, ordering: .relaxed) }
    }
}

extension SharedAOF {
    /// Redis's fields of INFO persistence. `aof_last_cow_size` is the peak extra memory of the last rewrite.
    /// - Parameter measuresFiles: whether to read the files' current size from the disk, instead of using the last second's value.
    package func persistenceLines(_ cores: [AOFReport], measuresFiles: Bool, nowSeconds: Int64) -> InfoLines {
        let started = statistics.startedSeconds.load(ordering: .relaxed)
        let failures = statistics.failures.load(ordering: .relaxed)
        let (isOn, isRewriting) = (cores.allSatisfy(\.isOn), started >= 0)
        // After switching the AOF on, clients poll the first three fields, and take "no rewrite running or scheduled" to mean that
        // the AOF is complete. So an AOF that is still awaited must show as scheduled.
        let isScheduled =
            isRewriteScheduled.load(ordering: .relaxed) || !isRewriting && cores.contains(where: \.isAwaited)
        var info = InfoLines()
        info.field("aof_enabled", isOn ? 1 : 0)
        info.field("aof_rewrite_in_progress", isRewriting ? 1 : 0)
        info.field("aof_rewrite_scheduled", isScheduled ? 1 : 0)
        info.field("aof_last_rewrite_time_sec", statistics.lastDurationSeconds.load(ordering: .relaxed))
        info.field("aof_current_rewrite_time_sec", isRewriting ? max(0, nowSeconds - started) : -1)
        info.field("aof_last_bgrewrite_status", failures > 0 ? "err" : "ok")
        info.field("aof_rewrites", statistics.rewrites.load(ordering: .relaxed))
        info.field("aof_rewrites_consecutive_failures", failures)
        info.field("aof_last_write_status", cores.contains { $0.refusal != 0 } ? "err" : "ok")
        info.field("aof_last_cow_size", statistics.lastBytesHeld.load(ordering: .relaxed))
        info.zeros("module_fork_in_progress", "module_fork_last_cow_size")
        guard isOn else { return info }
        info.field(
            "aof_current_size", measuresFiles ? folder.bytes : statistics.bytes.load(ordering: .relaxed))
        info.field("aof_base_size", statistics.baseBytes.load(ordering: .relaxed))
        info.field("aof_pending_rewrite", isScheduled ? 1 : 0)
        info.field("aof_buffer_length", cores.reduce(0) { $0 + $1.pendingBytes })
        info.field("aof_pending_bio_fsync", cores.count { $0.isSyncing })
        info.field("aof_delayed_fsync", cores.reduce(0) { $0 + $1.delayedSyncs })
        return info
    }

    /// `log_commit_method` of INFO.
    package var commitMethod: CommitMethod { commitsByWrite.load(ordering: .relaxed) ? .write : .sync }

    /// The progress of loading the AOF, over the base and incremental files together; nil while no AOF is being loaded.
    package func loadFigures(_ snapshots: SnapshotStatus, nowSeconds: Int64) -> LoadFigures? {
        let started = loadStartedSeconds.load(ordering: .relaxed)
        guard started >= 0 else { return nil }
        let job = replay.withLock { $0 }
        let base = snapshots.loadFigures(nowSeconds: nowSeconds)
        var load = LoadFigures(
            startedSeconds: started, bytesTotal: start.withLock { $0 }.bytes,
            bytesLoaded: job.map { $0.baseBytes + $0.bytesLoaded } ?? base.bytesLoaded, nowSeconds: nowSeconds
        )
        (load.usedMemory, load.keysLoaded, load.keysExpired) = (
            base.usedMemory, base.keysLoaded, base.keysExpired
        )
        return load
    }
}
