// What the cluster needs of replication, for a node that replicates nothing.
struct ReplicationProgress {
    var offset: Int64 = 0
    var isLinkUp = false
    var millisSinceContact: Int64?
    var refusesSync = false
}

extension CoreState {
    var replication: ReplicationProgress {
        get { ReplicationProgress() }
        set {}
    }
    var replicationProgress: ReplicationProgress { ReplicationProgress() }
    func isPrimaryLink(_ connectionIndex: Int) -> Bool { false }
    mutating func followPrimary(host: String, port: UInt16) {}
    mutating func becomePrimary(then: @escaping @Sendable (inout CoreState) -> Void = { _ in }) {
        tell(id, then)
    }
    mutating func pauseWritesForFailover(
        millis: Int64, then: @escaping @Sendable (inout CoreState, Int64) -> Void
    ) {}
    mutating func resumeWritesAfterFailover() {}
}
