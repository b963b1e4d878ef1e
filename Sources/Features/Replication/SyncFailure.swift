import Bounds
import ReplicationProtocol
import Wire

/// Why the latest sync did not finish. The health report shows it, so it has no paths and quotes no peer.
struct SyncFailure: Sendable {
    /// Nil if this node is the replica.
    let replica: NodeAddress?
    let isFull: Bool
    let reason: String
    let at: Int64

    private static var shownMillis: Int64 { Bound.fixed(60_000, .reporting) }

    /// It counts for a minute, and for as long as the next attempt takes.
    func isCurrent(at now: Int64, roster: ReplicaRoster, isReceiving: Bool) -> Bool {
        now - at < Self.shownMillis
            || (replica == nil ? isReceiving : roster.replicas.contains { $0.address == replica })
    }

    var text: String {
        (replica.map { "the \(isFull ? "full sync" : "partial resync") of its replica \($0) failed: " }
            ?? "its own full sync failed: ")
            + reason
    }
}

extension ReplicationState {
    func noteSyncFailure(of replica: NodeAddress?, _ reason: String, isFull: Bool = true) {
        let failure = SyncFailure(replica: replica, isFull: isFull, reason: reason, at: clock)
        shared.syncFailure.withLock { $0 = failure }
    }
}
