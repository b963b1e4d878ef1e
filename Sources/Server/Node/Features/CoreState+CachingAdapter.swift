import Hooks
import Reactor

extension CoreState {
    var isCachingInUse: Bool { true }

    mutating func runCachingFeature() {

    }

    mutating func cachingFeatureDeadline() -> Instant? {
        caching.deadline
    }
}
