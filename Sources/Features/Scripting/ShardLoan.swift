import Hooks
import Keyspace
import Synchronization

/// Carries a shard from its owner to the core that runs an exclusive step, and back. Shared by those two; the owner reuses it.
///
///     home ── offer ──▶ offered ── take ──▶ taken ── giveBack ──▶ home
///                          └── withdraw ──▶ home
///
/// Unchecked because of `shard`: the owner touches it only at home, and the other core only while it is taken.
package final class ShardLoan: @unchecked Sendable {
    private enum Place: UInt8, AtomicRepresentable { case home, offered, taken }

    /// At home, an empty shard that stands in for the owner's while that is away.
    package var shard: Shard
    private let place = Atomic(Place.home)
    private let returned = Semaphore()

    /// Nil if there is no address space for the stand-in.
    package init?() {
        var configuration = ShardConfiguration(hashSeed: (0, 0), startMicros: 0)
        (configuration.databaseCount, configuration.arenaBytes, configuration.hugePages) = (1, 1 << 20, false)
        guard let empty = Shard(configuration) else { return nil }
        shard = empty
    }

    // MARK: The owner

    package func offer(_ own: inout Shard) {
        swap(&own, &shard)
        place.store(.offered, ordering: .releasing)
    }

    /// Blocks until the shard is given back, or for so long.
    package func wait(millisMax: Int) { returned.wait(millisMax: millisMax) }

    /// Ends an offer that has not been taken.
    package func withdraw() { _ = move(from: .offered, to: .home) }

    /// Puts the shard in its place again. False while it is away.
    package func restore(_ own: inout Shard) -> Bool {
        guard place.load(ordering: .acquiring) == .home else { return false }
        swap(&own, &shard)
        return true
    }

    // MARK: The core that runs the step

    /// False if the owner has withdrawn the offer.
    package func take() -> Bool { move(from: .offered, to: .taken) }

    package func giveBack() {
        place.store(.home, ordering: .releasing)
        returned.signal()
    }

    private func move(from old: Place, to new: Place) -> Bool {
        place.compareExchange(expected: old, desired: new, ordering: .acquiringAndReleasing).exchanged
    }
}
