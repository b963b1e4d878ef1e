import Hooks
import Reactor

extension CoreState {
    var isRegionsInUse: Bool { true }

    mutating func runRegionsFeature() {
        if conditions.contains(.region) { runRegion() }
    }

    mutating func regionsFeatureDeadline() -> Instant? {
        conditions.contains(.region) ? regionDeadline : nil
    }
}
