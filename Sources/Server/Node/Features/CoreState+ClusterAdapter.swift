import Hooks
import Reactor

extension CoreState {
    var isClusterInUse: Bool { true }

    mutating func runClusterFeature() {
        if cluster.isOn { runCluster() }
    }

    mutating func clusterFeatureDeadline() -> Instant? {
        cluster.isOn ? clusterDeadline : nil
    }
}
