import Commands
import Journal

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
