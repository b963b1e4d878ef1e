import Durability
import Hooks

/// What INFO says about the append-only file, as found when the question was asked.
struct LogFacts: Sendable {
    var isRewriting = false
    var isScheduled = false
    var lastRewriteSeconds: Int64 = -1
    var rewritingSeconds: Int64 = -1
    var failures = 0
    var lastBytesHeld = 0
    var rewrites = 0
    var bytes = 0
    var baseBytes = 0
    var commitMethod = CommitMethod.sync
}

extension LogFacts {
    init(_ figures: LogFigures, nowSeconds: Int64) {
        let started = figures.startedSeconds.load(ordering: .relaxed)
        isRewriting = started >= 0
        rewritingSeconds = isRewriting ? max(0, nowSeconds - started) : -1
        isScheduled = figures.isScheduled.load(ordering: .relaxed)
        lastRewriteSeconds = figures.lastDurationSeconds.load(ordering: .relaxed)
        failures = figures.failures.load(ordering: .relaxed)
        lastBytesHeld = figures.lastBytesHeld.load(ordering: .relaxed)
        rewrites = figures.rewrites.load(ordering: .relaxed)
        bytes = figures.bytes.load(ordering: .relaxed)
        baseBytes = figures.baseBytes.load(ordering: .relaxed)
        commitMethod = figures.commitsByWrite.load(ordering: .relaxed) ? .write : .sync
    }
}

/// One core's end of the log.
struct CoreLogReport: Sendable {
    var isOn = false
    /// Clients are served, and it is to be on: but what they write is not in a log yet, or in one that is nothing without its
    /// first base.
    var isAwaited = false
    var refusal: Int32 = 0
    /// Bytes that the kernel has not taken.
    var pendingBytes = 0
    /// Bytes of its file.
    var fileBytes = 0
    var isSyncing = false
    var delayedSyncs: UInt64 = 0
}

extension CoreState {
    /// What this core's log is up to.
    var logReport: CoreLogReport {
        CoreLogReport(
            isOn: tuning.log.isOn,
            isAwaited: id == Self.director && tuning.log.isOn && !conditions.contains(.loading)
                && (!log.takesRecords || log.awaitsBase),
            refusal: logRefusal != 0 ? logRefusal : log.stream.refusal,
            pendingBytes: Int(logEnd &- log.base),
            fileBytes: Int(log.offset), isSyncing: log.stream.isSyncing,
            delayedSyncs: log.stream.delayedSyncs)
    }
}

extension InfoLines {
    /// Redis's fields; what is copied on write elsewhere is what a rewrite holds beside the data here.
    mutating func writeLog(_ facts: LogFacts, cores: [CoreLogReport]) {
        let isOn = cores.allSatisfy { $0.isOn }
        // Who has switched the log on looks at these three until nothing is to come any more: then it has begun.
        let isScheduled =
            facts.isScheduled || !facts.isRewriting && cores.contains { $0.isAwaited }
        field("aof_enabled", isOn ? 1 : 0)
        field("aof_rewrite_in_progress", facts.isRewriting ? 1 : 0)
        field("aof_rewrite_scheduled", isScheduled ? 1 : 0)
        field("aof_last_rewrite_time_sec", facts.lastRewriteSeconds)
        field("aof_current_rewrite_time_sec", facts.rewritingSeconds)
        field("aof_last_bgrewrite_status", facts.failures > 0 ? "err" : "ok")
        field("aof_rewrites", facts.rewrites)
        field("aof_rewrites_consecutive_failures", facts.failures)
        field("aof_last_write_status", cores.contains { $0.refusal != 0 } ? "err" : "ok")
        field("aof_last_cow_size", facts.lastBytesHeld)
        zeros("module_fork_in_progress", "module_fork_last_cow_size")
        guard isOn else { return }
        field("aof_current_size", facts.bytes)
        field("aof_base_size", facts.baseBytes)
        field("aof_pending_rewrite", isScheduled ? 1 : 0)
        field("aof_buffer_length", cores.reduce(0) { $0 + $1.pendingBytes })
        field("aof_pending_bio_fsync", cores.count { $0.isSyncing })
        field("aof_delayed_fsync", cores.reduce(0) { $0 + $1.delayedSyncs })
    }
}
