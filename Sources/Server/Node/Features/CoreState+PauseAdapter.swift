import Hooks
import Reactor

extension CoreState {
    var isPauseInUse: Bool { true }

    mutating func runPauseFeature() {
        if pause.isActive { endPauseIfDue() }
    }

    mutating func pauseFeatureDeadline() -> Instant? {
        pause.isActive ? instant.advanced(byMillis: pause.remaining(at: now)) : nil
    }
}
