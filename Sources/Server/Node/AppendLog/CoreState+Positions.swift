import Durability
import Persistence
import Reactor
import Replication
import ReplicationProtocol

// The replication position in the AOF.
extension CoreState {
    /// The AOF's next batch holds the writes up to `offset`.
    mutating func notePositionInAOF(offset: Int64, isLast: Bool) {
        // During a full sync the AOF still holds the old data.
        guard !conditions.contains(.loading) else { return }
        replication.isPositionDue = false
        guard var saved = replication.positionToSave(at: offset) else { return }
        // After a crash the offset only says which writes the file has.
        if !isLast, let lastWrite = saved.lastWrite { saved.position.offset = lastWrite }
        var writer = log.positions
        writer.note(saved.position, in: &log.pending)
        log.positions = writer
        guard isLast, saved.position.isExact else { return }
        if let lastWrite = saved.lastWrite { PositionWriter.noteLastWrite(lastWrite, in: &log.pending) }
        let (keyCount, place) = (publishedKeyCount, batchEnd)
        PositionWriter.noteStop(keyCount: keyCount, database: saved.database, place: place, in: &log.pending)
    }

    /// On any core: whether the stream may resume from this snapshot. Its expired keys are then loaded too, because the
    /// other side still has them and they must leave through the stream.
    func mayResume(from job: LoadJob) -> Bool {
        let field = [0xFA, UInt8(SavedPosition.exactField.utf8.count)] + SavedPosition.exactField.utf8
        // The load itself reports a file that cannot be read.
        guard let start = try? node.disk.read(job.path, from: 0, count: min(job.size, 512)) else {
            return false
        }
        return start.indices.contains { start[$0...].starts(with: field) }
    }

    /// The position after the replay of an AOF.
    func position(afterReplay job: LogReplayJob?) -> SavedPosition? {
        guard let job else { return nil }
        return replication.positionAfterReplay(
            marked: job.splitter.withLock { $0.positions.saved }, hasSkippedRecords: job.recordsPassedOver > 0
        )
    }
}
