import Durability
import Logging
import Reactor

// Chooses between write plus fdatasync and O_DSYNC writes: by `aof-commit-method`, or by timing both in the AOF's directory.
extension AOFFolder {
    /// Times both commit methods in a temporary file, which the caller removes. Blocks for `CommitProbe.budgetNanos` plus one commit.
    func probeCommit() throws(DiskError) -> CommitProbe {
        try disk.makeFolder(path)
        try claim()
        let file = path(of: names.temporaryProbe)
        let bytes = [UInt8](repeating: LogRoom.filler, count: CommitProbe.commitBytes)
        var probe = CommitProbe()
        // Like the AOF's writer, the probe appends.
        try disk.write(file, [])
        var offset = 0
        let began = SystemClock.monotonic
        while let method = probe.next(spent: SystemClock.monotonic.nanoseconds(since: began)) {
            let start = SystemClock.monotonic
            try disk.commit(file, bytes, at: offset, durable: method == .write)
            probe.add(method, nanos: SystemClock.monotonic.nanoseconds(since: start))
            offset += bytes.count
        }
        return probe
    }
}

extension SharedAOF {
    /// Settles how the AOF commits, once in the life of the node, and logs it. Called before the AOF begins.
    func settleCommitMethod(configured: CommitMethod?, _ logger: Logger) {
        guard
            commitIsSettled.compareExchange(
                expected: false, desired: true, ordering: .relaxed
            ).exchanged
        else { return }
        if let method = configured {
            commitsByWrite.store(method == .write, ordering: .relaxed)
            return logger.notice("append-only file: commits by \(method.rawValue), set by aof-commit-method")
        }
        do throws(DiskError) {
            let probe = try folder.probeCommit()
            commitsByWrite.store(probe.choice == .write, ordering: .relaxed)
            let (sync, write) = (probe.nanos(.sync) / 1000, probe.nanos(.write) / 1000)
            logger.notice(
                "append-only file: commits by \(probe.choice.rawValue): here a write and fdatasync take \(sync) µs, a write with O_DSYNC \(write) µs"
            )
        } catch {
            logger.warning(
                "append-only file: commits by fdatasync: O_DSYNC could not be tried in \(folder.path): \(error)"
            )
        }
        folder.remove([folder.names.temporaryProbe], logger)
    }
}
