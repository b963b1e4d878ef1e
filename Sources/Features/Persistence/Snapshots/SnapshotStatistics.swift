import Hooks
import Service

/// What INFO says about snapshots and loading, as found when the question was asked.
package struct SnapshotStatistics: Sendable {
    /// How far the load under way is, or the last one was.
    package var load = LoadFigures()
    var changesSaved: UInt64 = 0
    var isSavingInBackground = false
    var savingSeconds: Int64 = -1
    var lastSaveSeconds: Int64 = 0
    var hasFailed = false
    var lastDurationSeconds: Int64 = -1
    var saves = 0
    var keysDone = 0
    var keysTotal = 0
    var lastBytesHeld = 0
}

extension SnapshotStatistics {
    package init(_ persistence: SnapshotStatus, nowSeconds: Int64) {
        load = persistence.loadFigures(nowSeconds: nowSeconds)
        changesSaved = persistence.changesSaved.load(ordering: .relaxed)
        let started = persistence.startedSeconds.load(ordering: .relaxed)
        isSavingInBackground = started >= 0 && persistence.isInBackground.load(ordering: .relaxed)
        savingSeconds = isSavingInBackground ? nowSeconds - started : -1
        lastSaveSeconds = persistence.lastSaveSeconds.load(ordering: .relaxed)
        hasFailed = persistence.hasFailed.load(ordering: .relaxed)
        lastDurationSeconds = persistence.lastDurationSeconds.load(ordering: .relaxed)
        saves = persistence.saves.load(ordering: .relaxed)
        keysDone = persistence.keysDone.load(ordering: .relaxed)
        keysTotal = persistence.keysTotal.load(ordering: .relaxed)
        lastBytesHeld = persistence.lastBytesHeld.load(ordering: .relaxed)
    }
}

extension InfoLines {
    /// The fields about copying on write show what a snapshot holds beside the data: chunks that are not written yet.
    package mutating func writeSnapshots(
        _ statistics: SnapshotStatistics, heldBytes: Int, heldBytesPeak: Int, changes: UInt64
    ) {
        field("current_cow_peak", heldBytesPeak)
        field("current_cow_size", heldBytes)
        field("current_cow_size_age", 0)
        let share =
            statistics.keysTotal == 0 ? 0 : Double(statistics.keysDone) / Double(statistics.keysTotal) * 100
        field("current_fork_perc", FixedText.decimals(share, 2))
        field("current_save_keys_processed", statistics.keysDone)
        field("current_save_keys_total", statistics.keysTotal)
        field("rdb_changes_since_last_save", changes &- statistics.changesSaved)
        field("rdb_bgsave_in_progress", statistics.isSavingInBackground ? 1 : 0)
        field("rdb_last_save_time", statistics.lastSaveSeconds)
        field("rdb_last_bgsave_status", statistics.hasFailed ? "err" : "ok")
        field("rdb_last_bgsave_time_sec", statistics.lastDurationSeconds)
        field("rdb_current_bgsave_time_sec", statistics.savingSeconds)
        field("rdb_saves", statistics.saves)
        field("rdb_last_cow_size", statistics.lastBytesHeld)
        field("rdb_last_load_keys_expired", statistics.load.keysExpired)
        field("rdb_last_load_keys_loaded", statistics.load.keysLoaded)
    }

    package mutating func writeLoading(_ load: LoadFigures) {
        field("loading_start_time", load.startedSeconds)
        field("loading_total_bytes", load.bytesTotal)
        field("loading_rdb_used_mem", load.usedMemory)
        field("loading_loaded_bytes", load.bytesLoaded)
        field("loading_loaded_perc", FixedText.decimals(load.percent, 2))
        field("loading_eta_seconds", load.secondsLeft)
    }
}
