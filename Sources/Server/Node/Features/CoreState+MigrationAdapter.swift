import Hooks
import Reactor

extension CoreState {
    var isMigrationInUse: Bool { true }

    mutating func runMigrationFeature() {
        if keyTransfers.isInUse { continueKeyTransfers() }
    }

    mutating func migrationFeatureDeadline() -> Instant? {
        keyTransfers.active.isEmpty ? nil : instant.advanced(byMillis: 1)
    }
}
