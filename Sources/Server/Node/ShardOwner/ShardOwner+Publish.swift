import Journal
import Synchronization

// From this core's writes to the journal.
extension ShardOwner {
    /// Whether this core's writes go to the AOF, and their replies wait for it.
    @inline(__always)
    package var feedsAOF: Bool { journaling.audience.contains(.aof) }

    /// Whether a write that leaves now may be recorded.
    @inline(__always)
    var expectsJournal: Bool { effects.isOn || journaling.startsExpected > 0 }

    /// Whether the writes of a pipeline, and those across cores, form `WaveBlock`s, which keep their records and their invalidations in order.
    @inline(__always)
    var writesFormBlocks: Bool { expectsJournal || shard.observation.tracking.hasClients }

    /// Whether replicas receive this core's writes from now on. Call it in the body of an all-shard step.
    package mutating func setJournalsForReplicas(_ isOn: Bool, _ base: inout CoreBase) {
        setJournals(isOn, for: .replicas, &base)
        // It is unknown what the stream so far has ended with.
        base.noteLastWrite()
    }

    /// Adds or removes a consumer of this core's writes.
    package mutating func setJournals(_ isOn: Bool, for consumer: Journal.Audience, _ base: inout CoreBase) {
        guard journaling.audience.contains(consumer) != isOn else { return }
        publishEffects(base)
        journaling.audience.formSymmetricDifference(consumer)
        if feedsAOF { base.active.insert(.aof) }
        effects.isOn = !journaling.audience.isEmpty
        effects.recordsPerKey = !journaling.audience.isDisjoint(with: [.migration, .regions])
        journaling.spare.recordsPerKey = effects.recordsPerKey
        shard.notesRemovals = effects.isOn
        // A replica has passed on its primary's SELECTs, which the journal does not track.
        base.node.journal.forgetDatabase()
    }

    /// Appends this core's pending writes to the journal. Runs before any reply or message leaves the core.
    @inline(__always)
    package mutating func publishEffects(_ base: borrowing CoreBase) {
        if effects.isOn { publishBatch(base) }
    }

    private mutating func publishBatch(_ base: borrowing CoreBase) {
        assert(!journaling.isCollecting && !effects.isInTransaction, "half a transaction is published")
        effects.noteRemovals(of: &shard, at: base.now)
        guard effects.count > 0 else { return }
        base.node.journal.append(
            effects.writer.buffer.bytes, for: journaling.audience, databases: effects.databases)
        if base.isInCluster, effects.hasWrites { base.noteLastWrite() }
        effects.removeAll()
    }

    package mutating func publishOutsideOfStep(_ base: borrowing CoreBase) {
        if !journaling.isCollecting, !effects.isInTransaction { publishEffects(base) }
    }

    /// The disk takes no more, or the core that has the writer is busy with something else while the journal grows: writes wait.
    func isAOFWriterBehind(_ base: borrowing CoreBase) -> Bool {
        if base.node.aof.status.isBacklogged.load(ordering: .relaxed) { return true }
        return feedsAOF
            && base.node.journal.endForAOF - base.node.aof.status.taken.load(ordering: .relaxed)
                > Int64(base.tuning.log.backlogBytesMax)
    }
}
