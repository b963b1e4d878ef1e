import CacheTables
import Hooks
import ReplicationProtocol
import Synchronization

/// What Redis or Valkey, as a replica, may be counted for. It ignores an invalidation by tag, and so has that write only with the DELs
/// of its keys, which follow later in the stream. Lives on the core of the replica's connection.
///
///     stream   ── invalidation ──┬── DEL ── DEL ──┬──▶
///                          debt.offset        debt.end: once this is acknowledged, the replica counts up to debt.offset
struct OwedDeletions {
    struct Debt {
        enum Stage: Equatable {
            case reclaiming
            /// The keys are gone. A step on all shards waits for the DELs that transactions still hold.
            case journaling
            case sent(end: Int64)
        }

        let offset: Int64
        /// By shard: its invalidations up to that offset, or a few more.
        let invalidations: [Int]
        var stage = Stage.reclaiming
    }

    var debt: Debt?
    /// The replica has the DELs of all invalidations before this offset.
    private(set) var coveredOffset: Int64 = 0
    /// The end of the last DELs that it has acknowledged.
    private(set) var paidOffset: Int64 = 0
    /// The sum of the shards' invalidations that it has those for.
    private var paidCount = 0

    /// Returns whether the debt has begun its `journaling`.
    /// - Parameter streamOffset: the end of the stream, read before the call.
    mutating func advance(acknowledged: Int64, streamOffset: Int64, shards: [ReclaimProgress]) -> Bool {
        if let debt, case .sent(let end) = debt.stage, acknowledged >= end {
            (coveredOffset, paidOffset, paidCount) = (debt.offset, end, debt.invalidations.reduce(0, +))
            self.debt = nil
        }
        if debt == nil {
            let begun = shards.map(\.begun)
            if begun.reduce(0, +) == paidCount {
                coveredOffset = streamOffset
            } else {
                debt = Debt(offset: streamOffset, invalidations: begun)
            }
        }
        guard let owed = debt, owed.stage == .reclaiming,
            zip(shards, owed.invalidations).allSatisfy({ $0.reclaimed >= $1 })
        else { return false }
        debt?.stage = .journaling
        return true
    }
}

extension ReplicationState {
    /// Adds this core's shard to those whose invalidations are followed.
    package func follow(_ progress: ReclaimProgress) { shared.reclaims.withLock { $0.append(progress) } }

    /// This core's shard has removed the keys of more invalidations.
    package mutating func noteReclaimed() { for core in feedCores { send(.wake, to: core) } }

    /// No client waits for an import, or for a replica's own replicas.
    func ignoresInvalidations(_ feed: ReplicaFeed) -> Bool {
        !isReplica && feed.request.options.server != .coronet && !feed.request.options.role.isImport
    }

    mutating func advanceOwedDeletions(of feed: ReplicaFeed) {
        guard ignoresInvalidations(feed) else { return }
        let offset = journal.offset
        if feed.owed.advance(
            acknowledged: feed.acknowledgedOffset, streamOffset: offset,
            shards: shared.reclaims.withLock { $0 })
        {
            step(.wake, finish: .deletionsJournaled(feed.client))
        }
    }

    mutating func deletionsJournaled(for client: ClientID) {
        guard let feed = feeds.first(where: { $0.client == client }) else { return }
        feed.owed.debt?.stage = .sent(end: journal.offset)
        if !isReplica { askForAcks() }
    }
}
