import Hooks
import Journal
import Keyspace
import Links
import Reactor
import ReplicationProtocol
import Synchronization

/// What replication sends between cores. Node only delivers it.
package struct ReplicationMessage: Sendable {
    let content: Content

    enum Content: Sendable {
        /// Only makes a sleeping core run a turn.
        case wake
        case reply(PendingReply, [UInt8])
        case close(ClientID)
        case refreshConditions

        // The role.
        case command(CoordinatorCommand, from: Asker)
        case stopWrites
        case becomeReplica
        case demoted
        case becomePrimary(hasStream: Bool)
        case promoted(offset: Int64)
        case setFailoverPause(Bool)
        case writesPaused(number: Int, isForCluster: Bool)

        // The history.
        case resumeStream(isExact: Bool, KeyTally)
        case historyRestored(expectedKeys: Int?, KeyTally)
        case releaseExpiry
        case dropReplicas(reason: String)
        case replicasDropped
        case endStream(reason: String)
        case streamEnded
        case reportKeys
        case keysReported(hasKeys: Bool)

        // The primary's side.
        case sync(SyncRequest, isFailover: Bool)
        case adoptReplica(SyncRequest)
        case startFeed(ClientID, FeedStart)
        case feedsChanged(on: CoreID, hasPlainFeeds: Bool)
        case replicaLeft(clientID: UInt64)
        case deletionsJournaled(ClientID)
        case flowGroupOpened(FlowGroup)
        case flowGroupClosed(FlowGroup)
        case snapshotFileRead(SnapshotFileSender, Result<Int, DiskError>)
        case fileRemoved(path: String, DiskError?)

        // The replica's side.
        case linkChanged(isUp: Bool)
        case countKeys(KeyTally)
        case keysCounted(KeyTally)
        case pieceWritten(SnapshotPipe, reader: Journal.Cursor, fileBytes: Int, DiskError?)
        case refuseForLoad
        case beginLoad
        case endLoad(keepsData: Bool)
        case loadEnded(LoadedSnapshot, database: Int, failure: String?)
        case openFlows(FlowLink)
        case closeFlows(FlowLink, reason: String)
        case releaseFlows
        case flowReport(FlowLink, FlowReport)
        case apply(ApplyPhase)
    }
}

/// Adds up the keys of all shards during a step. Shared.
final class KeyTally: Sendable {
    private let keys = Atomic<Int>(0)

    var count: Int { keys.load(ordering: .relaxed) }

    func add(_ count: Int) { keys.add(count, ordering: .relaxed) }
}

extension ReplicationState {
    package mutating func receive(_ message: ReplicationMessage, links: inout Links, shard: inout Shard) {
        switch message.content {
        case .wake: break
        case .reply(let pending, let bytes): actions.append(.reply(pending, bytes))
        case .close(let client): actions.append(.close(client))
        case .refreshConditions: request(.refreshConditions)

        case .command(let command, let asker): perform(command, for: asker, &links)
        case .stopWrites:
            isDemoting = true
            request(.refreshConditions)
        case .becomeReplica: assumeRole(isReplica: true, &shard)
        case .demoted: finishDemotion()
        case .becomePrimary(let hasStream): assumePrimaryRole(hasStream: hasStream, &shard)
        case .promoted(let offset): finishPromotion(at: offset)
        case .setFailoverPause(let isOn): setFailoverPause(isOn)
        case .writesPaused(let number, let isForCluster): writesPaused(number, isForCluster: isForCluster)

        case .resumeStream(let isExact, let tally):
            count(shard, in: tally)
            resumeStream(isExact: isExact)
        case .historyRestored(let expected, let tally): historyRestored(keys: tally.count, expected: expected)
        case .releaseExpiry: if !inputs.isStopping { holdExpiry(false) }
        case .dropReplicas(let reason): dropReplicas(because: reason)
        case .replicasDropped: coordinator.isBusy = false
        case .endStream(let reason):
            dropReplicas(because: reason)
            setStream(false)
        case .streamEnded:
            leaveHistory(asPrimary: true)
            coordinator.isBusy = false
        case .reportKeys: send(.keysReported(hasKeys: shard.keyCount > 0), to: .first)
        case .keysReported(let hasKeys): keysReported(hasKeys: hasKeys)

        case .sync(let request, let isFailover):
            if isFailover { takeOver(for: request, &links) } else { admitReplica(request) }
        case .adoptReplica(let replica): request(.adoptReplica(replica))
        case .startFeed(let client, let start): startFeed(on: client, with: start)
        case .feedsChanged(let core, let hasPlainFeeds): noteFeeds(on: core, arePlain: hasPlainFeeds)
        case .replicaLeft(let clientID):
            coordinator.syncRequests.removeAll { $0.clientID == clientID }
            request(.refreshConditions)
        case .deletionsJournaled(let client): deletionsJournaled(for: client)
        case .flowGroupOpened(let group):
            isInUse = true
            flowGroups.append(group)
        case .flowGroupClosed(let group): closeSenders(of: group)
        case .snapshotFileRead(let file, let outcome): continueSending(file, after: outcome)
        case .fileRemoved(let path, let error):
            if let error, error != .notFound {
                logger.warning("replication: cannot remove \(path): \(error)")
            }

        case .linkChanged(let isUp):
            isLinkUp = isUp
            request(.refreshConditions)
        case .countKeys(let tally): count(shard, in: tally)
        case .keysCounted(let tally): keysCounted(tally.count)
        case .pieceWritten(let pipe, let reader, let fileBytes, let error):
            pieceWritten(from: pipe, reader: reader, fileBytes: fileBytes, error: error)
        case .refuseForLoad: setLoading(true)
        case .beginLoad:
            dropReplicas(because: Self.fullSyncReason)
            request(.beginLoad)
        case .endLoad(let keepsData):
            if !keepsData { shard.empty() }
            shard.isReplaying = false
            setLoading(false)
        case .loadEnded(let snapshot, let database, let failure):
            loadEnded(snapshot, database: database, failure: failure)
        case .openFlows(let link): openIncomingFlows(of: link)
        case .closeFlows(let link, let reason):
            closeIncomingFlows(because: reason, &links)
            report(.allClosed, on: link, &links)
        case .releaseFlows: releaseIncomingFlows(&links)
        case .flowReport(let link, let report): take(report, on: link, &links)
        case .apply(let phase): apply(phase)
        }
    }

    private mutating func count(_ shard: borrowing Shard, in tally: KeyTally) {
        tally.add(shard.keyCount)
        request(.publishKeyCount)
    }

    // MARK: Sending

    mutating func request(_ request: ReplicationRequest) { actions.request(request) }

    mutating func send(_ content: ReplicationMessage.Content, to core: CoreID) {
        actions.append(.send(ReplicationMessage(content: content), to: core))
    }

    mutating func broadcast(_ content: ReplicationMessage.Content) {
        actions.append(.broadcast(ReplicationMessage(content: content)))
    }

    /// From the first core.
    mutating func sendToOtherCores(_ content: ReplicationMessage.Content) {
        for core in 1..<coreCount { send(content, to: CoreID(core)) }
    }

    mutating func runBlocking(_ work: @escaping @Sendable () -> ReplicationMessage.Content) {
        actions.append(.runBlocking(on: shared.spoolThread) { ReplicationMessage(content: work()) })
    }

    /// Begins an all-shard step. On one core it is over before the turn is, and nothing else would wake the loop for what follows.
    mutating func step(
        prepare: ReplicationMessage.Content? = nil, _ onEachCore: ReplicationMessage.Content,
        finish: ReplicationMessage.Content? = nil
    ) {
        request(.runAgain)
        actions.append(
            .step(
                AllShardsAction(
                    prepare: prepare.map(ReplicationMessage.init),
                    onEachCore: ReplicationMessage(content: onEachCore),
                    finish: finish.map(ReplicationMessage.init))))
    }
}
