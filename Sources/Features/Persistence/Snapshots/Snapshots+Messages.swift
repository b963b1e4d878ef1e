import Durability
import Hooks
import Keyspace
import Reactor
import Wire

extension Snapshots {
    /// What the cores say to each other, and the continuations of `Request.resume`.
    package enum Message: Sendable {
        // To the first core.
        case submit(SnapshotWaiter)
        case shareEnded(SnapshotJob)
        case coresLoaded(LoadJob, LoadJob.Outcome)

        // To any core.
        case prepareShare
        case beginShare(SnapshotJob)
        case startWalking(SnapshotJob)
        case lastSaveStatusChanged
        case emptyAndLoad(LoadJob)
        case wakeLoader
        case flushesSaved(error: String?)
        case reply(PendingReply, [UInt8])
        case closeWithoutReply(PendingReply)

        // On the first core, after a request.
        case placeHeader(SnapshotJob)
        /// Has the paths of the files that the new AOF base replaces, or the reason why the manifest is still the old one.
        case manifestReplaced(SnapshotJob, Result<[String], DiskError>)
        case answer(SnapshotWaiter, SnapshotJob)
        case startQueuedJob
        case repeatSave(SnapshotJob)
        case stopIfAllIsSaved(SnapshotWaiter, changesSaved: UInt64)
        case stopFailed(SnapshotWaiter)
        case handOverEnded(ownsSlots: Bool)
        case librariesAdopted(LoadJob, LoadJob.Outcome, failure: RDBReader.Failure?)
    }

    /// What snapshots ask of Node.
    package enum Request {
        /// Deliver the message on this core at once.
        case resume(Message)
        case noteLatency(cycles: UInt64, LatencyEvent)

        /// In one step on all shards, deliver `beginShare`. While they are held, call `SnapshotJob.notePoint`. Then deliver `placeHeader`.
        case fixSnapshotPoint(SnapshotJob)
        /// From here on this core's writes go to the journal: for replicas, or for the AOF.
        case journalForReplicas
        case journalForAOF
        case syncEnded(SyncOutcome)

        /// The new base has its name: replace the manifest, then deliver `manifestReplaced`.
        case replaceManifest(AOFRewrite, SnapshotJob)
        case rewriteEnded(AOFRewrite, SnapshotJob)
        /// No job was queued behind the last one, or it has begun: a rewrite that waits may try.
        case startWaitingRewrite

        /// Replace the function libraries, then deliver `librariesAdopted`.
        case adoptLibraries([[UInt8]], LoadJob, LoadJob.Outcome)
        /// The snapshot that the node starts from has been loaded.
        case startLoaded(LoadedSnapshot)
        case fullSyncLoaded(LoadedSnapshot)
        /// Leave the replication history. In one step on all shards, deliver `emptyAndLoad`, and keep the shards until `endReload`.
        case beginReload(LoadJob)
        case endReload

        /// Send the replies that have waited for the snapshot after a flush, or the error in their place.
        case releaseFlushReply(ClientID, error: String?)

        /// Whether the stop skips the wait for replicas.
        case setStopsAtOnce(Bool)
        /// Have a replica take over this node's slots, if it has any. Then deliver `handOverEnded`.
        case handOver
        case refuseClients
        case admitClients
        /// On all cores.
        case holdWrites(Bool)
        /// In one step on all shards, bring `Totals.changes` up to date. Then deliver the message.
        case countChanges(then: Message)
        case closeWithoutReply(PendingReply)
        case stopNode
        case stopWithFailure
    }

    /// Sums over all shards, as the cores last published them. Only the first core reads them.
    package struct Totals {
        let usedBytes: Int
        let changes: UInt64

        package init(usedBytes: Int = 0, changes: UInt64 = 0) {
            (self.usedBytes, self.changes) = (usedBytes, changes)
        }
    }

    package mutating func receive(
        _ message: Message, on shard: inout Shard, totals: Totals, at moment: Moment
    ) {
        switch message {
        case .submit(let waiter): admit(waiter, totals, at: moment)
        case .shareEnded(let job): shareEnded(of: job, at: moment)
        case .coresLoaded(let job, let outcome):
            actions.request(.adoptLibraries(outcome.failure == nil ? outcome.libraries : [], job, outcome))
        case .prepareShare: prepareShare()
        case .beginShare(let job): beginShare(of: job, on: &shard)
        case .startWalking(let job): startWalking(for: job)
        case .lastSaveStatusChanged: updateWriteRefusal()
        case .emptyAndLoad(let job):
            shard.empty()
            beginLoading(job)
        case .flushesSaved(let error): flushesSaved(error: error)
        case .wakeLoader: load?.isStarved = false
        case .reply(let pending, let bytes): actions.append(.reply(pending, bytes))
        case .closeWithoutReply(let pending): actions.request(.closeWithoutReply(pending))
        case .placeHeader(let job): placeHeader(of: job, totals, at: moment)
        case .manifestReplaced(let job, let result): manifestReplaced(for: job, result, at: moment)
        case .answer(let waiter, let job): answer(waiter, after: job, at: moment)
        case .repeatSave(let job): repeatSave(job, totals, at: moment)
        case .startQueuedJob: startQueuedJob(totals, at: moment)
        case .stopIfAllIsSaved(let waiter, let saved):
            guard totals.changes == saved else { return save(for: waiter, totals, at: moment) }
            status.hasSavedForStop.store(true, ordering: .relaxed)
            stop(for: waiter)
        case .stopFailed(let waiter): stopFailed(for: waiter)
        case .handOverEnded(let ownsSlots): stopAfterHandOver(ownsSlots: ownsSlots, totals, at: moment)
        case .librariesAdopted(let job, var outcome, let failure):
            if let failure { outcome.failure = failure }
            concludeLoad(job, outcome, at: moment)
        }
    }

    /// Goes on with the message once the actions so far have been carried out.
    mutating func resume(with message: Message) { actions.request(.resume(message)) }

    /// Answers a waiting client, on whichever core it is.
    mutating func reply(to waiter: SnapshotWaiter, _ write: (inout ReplyWriter) -> Void) {
        guard let (core, pending) = waiter.client else { return }
        var reply = ReplyWriter(version: pending.version)
        write(&reply)
        actions.append(.send(.reply(pending, reply.buffer.bytes.copied()), to: core))
    }
}
