import Hooks
import Reactor

extension CoreState {
    var isReplicationInUse: Bool { true }

    mutating func runReplicationFeature() {
        if replication.isInUse { advanceReplication() }
    }

    mutating func replicationFeatureDeadline() -> Instant? {
        replication.isInUse ? replicationDeadline() : nil
    }
}
