import Glibc
import Persistence
import Reactor

// From the last bytes of a snapshot's file to its name, on the first core. Each step is asked of the ring when the one before
// has ended.
extension CoreState {
    /// The end has been written.
    mutating func directorWritten(failure: Int32) {
        guard let job = snapshots.director.job else { return }
        snapshots.director.end = nil
        if failure != 0 {
            job.fail("write", DiskError(errno: failure))
            return endJob(job)
        }
        // Room was made ahead, and the end does not need all of it.
        snapshots.steps.append(job.isDirect ? .cut(length: job.length) : .sync(tag: SnapshotShare.tagOfSync))
    }

    /// The file is as long as it is to be.
    mutating func snapshotCut(failure: Int32) {
        guard let job = snapshots.director.job else { return }
        if failure != 0 {
            job.fail("truncating the file", DiskError(errno: failure))
            return endJob(job)
        }
        snapshots.steps.append(.sync(tag: SnapshotShare.tagOfSync))
    }

    /// The file has been forced to the disk.
    mutating func snapshotSynced(tag: UInt16, failure: Int32) {
        if tag == SnapshotShare.tagOfSyncOnTheWay {
            snapshots.share?.isSyncing = false
            if failure != 0 { snapshots.share?.job.fail("sync", DiskError(errno: failure)) }
            return
        }
        guard let job = snapshots.director.job else { return }
        if failure != 0 {
            job.fail("sync", DiskError(errno: failure))
            return endJob(job)
        }
        snapshots.steps.append(.openOld(path: job.path))
    }

    /// The steps to the name, one after the other. What may take long (the folder's sync, the removal of a large file) is
    /// the kernel's business meanwhile.
    mutating func commitEvent(_ event: Event) {
        guard let job = snapshots.director.job else { return }
        switch event.kind {
        case .fileOpened where event.file == snapshots.old:
            // There may be none.
            if event.failure != 0 { snapshots.old = nil }
            snapshots.steps.append(.rename(job))
        case .fileRenamed where event.failure != 0:
            committed(failure: .init("renaming the temporary file", DiskError(errno: event.failure)))
        case .fileRenamed:
            snapshots.director.fileHasName = true
            if job.rewrite != nil { noteLatency(Cycles.now() &- snapshots.namingBegan, of: .aofRename) }
            snapshots.steps.append(.openFolder(path: job.folder))
        case .fileOpened where event.failure != 0:
            snapshots.folder = nil
            committed(failure: .init("opening \(job.folder)", DiskError(errno: event.failure)))
        case .fileOpened: snapshots.steps.append(.syncFolder(event.file))
        case .fileSynced:
            // Some file systems cannot sync a folder and say EINVAL: then there is nothing to be done for it.
            let isGood = event.failure == 0 || event.failure == EINVAL
            committed(failure: isGood ? nil : .init("sync of \(job.folder)", DiskError(errno: event.failure)))
        default: break
        }
    }

    /// The file has its name, or could not get it.
    mutating func committed(failure: SnapshotJob.Failure?) {
        guard let job = snapshots.director.job else { return }
        if let failure { job.fail(failure) }
        guard failure == nil, let rewrite = job.rewrite else { return closeCommitted(job) }
        finishRewrite(rewrite) { state, outcome in
            switch outcome {
            case .success(let replaced): state.closeCommitted(job, replaced: replaced)
            case .failure(let error):
                job.fail("the manifest cannot be replaced", error)
                state.stopIfManifestIsLost()
                state.closeCommitted(job)
            }
        }
    }

    /// Nothing is left to do but to let go of files.
    private mutating func closeCommitted(_ job: SnapshotJob, replaced: [String] = []) {
        for file in [snapshots.old, snapshots.folder] {
            if let file { snapshots.steps.append(.close(file)) }
        }
        snapshots.old = nil
        snapshots.folder = nil
        if replaced.isEmpty { return endJob(job) }
        // Gigabytes take their time to go: the kernel's, not that of this core.
        for path in replaced { snapshots.steps.append(.removeReplaced(path: path)) }
        snapshots.director.removalsAwaited = replaced.count
    }

    /// A file that the new base has replaced is gone. One that stays does no harm, but takes room: it is said.
    mutating func replacedRemoved(_ path: String, failure: Int32) {
        guard let job = snapshots.director.job else { return }
        if failure != 0, failure != ENOENT {
            logger.warning("append-only file: \(path) could not be removed: \(DiskError(errno: failure))")
        }
        snapshots.director.removalsAwaited -= 1
        if snapshots.director.removalsAwaited == 0 { endJob(job) }
    }
}
