import Hooks
import Synchronization

/// Which cores take connections of others, and whether one is between two cores. Shared.
///
/// A connection in transit is on no core, so a search of all cores' clients (CLIENT LIST, CLIENT KILL) could miss it or find it twice.
/// Therefore no migration begins during a search, and no search during a migration.
package final class NodePlacement: Sendable {
    final class Host: Sendable {
        let hasSpareTime = Atomic(true)
        let guestCount = Atomic(0)
    }

    let hosts: [Host]
    /// The number of searches under way; -1 during a migration.
    private let searches = Atomic(0)

    package init(coreCount: Int) { hosts = (0..<coreCount).map { _ in Host() } }

    /// False during a migration. Otherwise `endSearch` must follow.
    package func beginSearch() -> Bool {
        var count = searches.load(ordering: .relaxed)
        while count >= 0 {
            let result = searches.compareExchange(
                expected: count, desired: count + 1, ordering: .acquiringAndReleasing)
            if result.exchanged { return true }
            count = result.original
        }
        return false
    }

    package func endSearch() { searches.subtract(1, ordering: .releasing) }

    /// False during a search or another migration. Otherwise `endMigration` must follow.
    package func beginMigration() -> Bool {
        searches.compareExchange(expected: 0, desired: -1, ordering: .acquiringAndReleasing).exchanged
    }

    package func endMigration() { searches.store(0, ordering: .releasing) }
}
