import Durability
import Hooks
import Journal
import Synchronization
import Wire

// The AOF as a consumer of the journal, on the first core.
extension CoreState {
    /// The AOF holds the writes from here on. All shards are held.
    mutating func openAOFCursor() {
        let (cursor, position, _) = node.journal.openCursor(for: .aof)
        log.cursor = cursor
        log.unacknowledged = [(streamEnd: 0, position: position)]
        node.aofStatus.taken.store(position, ordering: .relaxed)
    }

    /// The AOF ends with what is in the journal now.
    /// - Parameter isLast: the node stops.
    mutating func closeAOFCursor(isLast: Bool = false) {
        readJournalForAOF(isLast: isLast)
        if let cursor = log.cursor.take() { node.journal.close(cursor) }
        node.aofStatus.taken.store(.max, ordering: .relaxed)
    }

    /// Whether this core writes the AOF, and the journal has more for it.
    var hasUnreadJournal: Bool {
        log.cursor != nil && node.journal.endForAOF > node.aofStatus.taken.load(ordering: .relaxed)
    }

    /// The first core is busy with something else, and the journal grows: writes wait.
    var isAOFWriterBehind: Bool {
        feedsAOF
            && node.journal.endForAOF - node.aofStatus.taken.load(ordering: .relaxed)
                > Int64(tuning.log.backlogBytesMax)
    }

    /// Moves all that is new in the journal into the next batch, which therefore ends with a whole command or block.
    mutating func readJournalForAOF(isLast: Bool = false) {
        publishEffects()
        guard hasUnreadJournal || isLast || replication.isPositionDue, let cursor = log.cursor
        else { return }
        // In this order: a write that is appended in between is either read, or not counted by the offset.
        let tip = node.journal.tip
        guard hasUnreadJournal else { return notePositionInAOF(offset: tip.offset, isLast: isLast) }
        if tuning.log.marksTime { markTime() }
        let position = node.journal.read(cursor, into: &log.pending, upTo: tip.position)
        notePositionInAOF(offset: tip.offset, isLast: isLast)
        node.aofStatus.taken.store(position, ordering: .relaxed)
        let end = logEnd
        log.unacknowledged.append((end, position))
    }

    /// `aof-timestamp-enabled`: an annotation before the first record of each second.
    private mutating func markTime() {
        let second = now.rawValue / 1000
        guard second != log.markedSecond else { return }
        log.markedSecond = second
        log.pending.append("#TS:\(second)\r\n")
    }

    /// Shows all cores which replies may go. Returns whether that has changed.
    mutating func publishAOFStatus() -> Bool {
        guard log.standing != .gaveUp else { return false }
        let health: AOFStatus.Health = log.stream.hasFailed ? .failing : .good
        let hasChanged = health != node.aofStatus.health.load(ordering: .relaxed)
        if hasChanged { node.aofStatus.health.store(health, ordering: .releasing) }
        let safe = log.stream.acknowledged
        let count = log.unacknowledged.firstIndex { $0.streamEnd > safe } ?? log.unacknowledged.count
        guard count > 0 else { return hasChanged }
        node.aofStatus.acknowledged.store(log.unacknowledged[count - 1].position, ordering: .releasing)
        log.unacknowledged.removeFirst(count)
        return true
    }

    // MARK: Full sync

    /// A replica's data is about to be replaced. The AOF ends, and begins with a rewrite when loading is over; a restart
    /// before that finds the old data. Call it in the body of an all-shard step.
    mutating func stopAOFForFullSync() {
        guard id == Self.director else { return }
        if let job = snapshots.job, job.rewrite != nil {
            job.fail("a full sync replaces the data")
            job.giveUp()
        }
        endLog()
        log.awaitsFullSync = true
    }

    /// Once per turn after that.
    mutating func restartAOFIfSynced() {
        guard !conditions.contains(.loading) else { return }
        log.awaitsFullSync = false
        guard tuning.log.isOn, !log.takesRecords else { return }
        node.logFigures.awaitsBeginning.store(true, ordering: .relaxed)
        rewriteIfDue()
    }
}
