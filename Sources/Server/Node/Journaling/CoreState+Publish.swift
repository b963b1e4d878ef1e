import Commands
import Journal
import Keyspace

/// How one core feeds the journal. Lives on that core.
struct JournalingState: ~Copyable {
    /// Who receives this core's writes. A consumer is added in an all-shard step only, so it gets no part of a call.
    var audience: Journal.Audience = []
    /// Changes places with `effects` while commands are collected for a block; empty otherwise.
    var spare = EffectLog.blockPart()
    var isCollecting = false
    /// Steps that may add a consumer, and that have been announced to this core but have not run here.
    var startsExpected = 0
    /// The steps on all shards that this core launches once all cores have answered.
    var tasksAnnounced = 0
    /// This turn has made work for the AOF's writer, although the core may not feed the AOF.
    var mustWakeAOF = false
}

extension CoreState {
    /// Whether this core's writes go to the AOF, and their replies wait for it.
    @inline(__always)
    var feedsAOF: Bool { journaling.audience.contains(.aof) }

    /// Whether replicas receive this core's writes from now on. Call it in the body of an all-shard step.
    mutating func setJournalsForReplicas(_ isOn: Bool) {
        setJournals(isOn, for: .replicas)
        // It is unknown what the stream so far has ended with.
        noteLastWrite()
    }

    /// Adds or removes a consumer of this core's writes.
    mutating func setJournals(_ isOn: Bool, for consumer: Journal.Audience) {
        guard journaling.audience.contains(consumer) != isOn else { return }
        publishEffects()
        journaling.audience.formSymmetricDifference(consumer)
        if feedsAOF { active.insert(.aof) }
        effects.isOn = !journaling.audience.isEmpty
        effects.recordsPerKey = !journaling.audience.isDisjoint(with: [.migration, .regions])
        journaling.spare.recordsPerKey = effects.recordsPerKey
        shard.notesRemovals = effects.isOn
        // A replica has passed on its primary's SELECTs, which the journal does not track.
        node.journal.forgetDatabase()
    }

    /// Appends this core's pending writes to the journal. Runs before any reply or message leaves the core.
    @inline(__always)
    mutating func publishEffects() {
        if effects.isOn { publishBatch() }
    }

    private mutating func publishBatch() {
        assert(!journaling.isCollecting && !effects.isInTransaction, "half a transaction is published")
        effects.noteRemovals(of: &shard, at: now)
        guard effects.count > 0 else { return }
        node.journal.append(
            effects.writer.buffer.bytes, for: journaling.audience, databases: effects.databases)
        if isInCluster, effects.hasWrites { noteLastWrite() }
        effects.removeAll()
    }

    /// The journal ends with a client's write. A cluster's primary that stops says where the last one is, since a replica that lacks
    /// only pings, messages and removals has lost nothing.
    func noteLastWrite() {
        if isInCluster { panel.lastWriteOffset.store(node.journal.offset, ordering: .relaxed) }
    }
}
