import Bounds
import Hooks
import Keyspace
import Synchronization

/// Carries a shard from its owner to the core that runs an exclusive step, and back. Shared by those two; the owner reuses it.
///
///     home ── offer ──▶ offered ── take ──▶ taken ── keep ──▶ kept
///       ▲──── withdraw ────┘                  │                 │
///       └──────────────── giveBack ───────────┴─────────────────┘
///
/// **Who wakes whom.** An owner with nothing to do sleeps in its ring while the shard is away, and `giveBack` does not wake it. When it
/// needs the shard it calls `recall` and blocks, and then `giveBack` wakes it. The other core may itself be asleep only in the state
/// `kept`, so only then does the owner also send it a message. A shard that has been recalled cannot be kept.
///
/// Unchecked because of `shard`: the owner touches it only at home, and the other core only while it is taken or kept.
final class ShardLoan: @unchecked Sendable {
    private enum Place: UInt8 { case home, offered, taken, kept }

    private static var recalledBit: UInt8 { Bound.fixed(4, .scale) }
    /// The node's memory total may lag behind a shard by this much while its owner sleeps.
    static var unreportedBytesMax: Int { Bound.varied(64 << 10, atLeast: 64) }

    /// At home, an empty shard that stands in for the owner's while that is away.
    var shard: Shard
    /// The owner's subscriptions, if it has any, and whether its cluster bus has room. Neither changes while it waits, so PUBLISH needs no answer from it.
    var subscriptions: AnyObject?
    var takesMessages = false
    /// A `Place`, and `recalledBit`.
    private let state = Atomic(Place.home.rawValue)
    private let returned = Semaphore()
    /// `giveBack` will signal. Only the owner uses this.
    private var expectsSignal = false
    private var bytesAtOffer = 0

    private init(standIn: consuming Shard) { shard = standIn }

    /// Nil if there is no address space for the stand-in. Not a failable initializer, on which Swift 6.3 crashes when it inlines across modules.
    static func make() -> ShardLoan? {
        var configuration = ShardConfiguration(hashSeed: (0, 0), startMicros: 0)
        (configuration.databaseCount, configuration.arenaBytes, configuration.hugePages) = (1, 1 << 20, false)
        guard let empty = Shard(configuration) else { return nil }
        return ShardLoan(standIn: empty)
    }

    // MARK: The owner

    /// - Parameter isRecalled: the owner has work, and blocks until the shard is back.
    func offer(_ own: inout Shard, isRecalled: Bool) {
        (bytesAtOffer, expectsSignal) = (own.usedBytes, isRecalled)
        swap(&own, &shard)
        state.store(Place.offered.rawValue | (isRecalled ? Self.recalledBit : 0), ordering: .releasing)
    }

    /// The owner needs the shard. Returns whether it has to send the other core a message.
    func recall() -> Bool {
        let old = state.bitwiseOr(Self.recalledBit, ordering: .acquiringAndReleasing).oldValue
        expectsSignal = old != Place.home.rawValue
        return old == Place.kept.rawValue
    }

    /// Blocks until a shard that was recalled is given back, or for so long.
    func wait(millisMax: Int) { if expectsSignal { returned.wait(millisMax: millisMax) } }

    /// Ends an offer that has not been taken.
    func withdraw() { _ = move(from: .offered, to: .home) }

    /// Puts the shard in its place again. False while it is away.
    func restore(_ own: inout Shard) -> Bool {
        guard state.load(ordering: .acquiring) & ~Self.recalledBit == Place.home.rawValue else {
            return false
        }
        swap(&own, &shard)
        subscriptions = nil
        return true
    }

    // MARK: The core that runs the step

    /// False if the owner has withdrawn the offer.
    func take() -> Bool { move(from: .offered, to: .taken) }

    /// Scripts have left work for the owner: a blocked client to serve, or a change of its memory use to report.
    var needsOwner: Bool {
        shard.awaited.hasWritten || abs(shard.usedBytes - bytesAtOffer) > Self.unreportedBytesMax
            || !shard.observation.leases.ended.isEmpty
    }

    /// Bytes that scripts have added, of which the owner has not told the other cores.
    var grownBytes: Int { shard.usedBytes - bytesAtOffer }

    /// Adds the shard's keyspace events to those of the runner's own. False if it has none.
    func moveEvents(to own: inout Shard) -> Bool {
        guard !shard.events.isEmpty else { return false }
        own.events += shard.events
        shard.events.removeAll(keepingCapacity: shard.events.count <= 2)
        return true
    }

    /// Keeps the shard beyond this turn. False if its owner needs it.
    func keep() -> Bool {
        guard !needsOwner else { return false }
        let (isDone, found) = state.compareExchange(
            expected: Place.taken.rawValue, desired: Place.kept.rawValue, ordering: .acquiringAndReleasing)
        return isDone || found == Place.kept.rawValue
    }

    /// Returns whether the owner has been waiting for it.
    func giveBack() -> Bool {
        let old = state.exchange(Place.home.rawValue, ordering: .acquiringAndReleasing)
        if old & Self.recalledBit != 0 { returned.signal() }
        return old & Self.recalledBit != 0
    }

    private func move(from old: Place, to new: Place) -> Bool {
        var found = state.load(ordering: .relaxed)
        while found & ~Self.recalledBit == old.rawValue {
            let result = state.compareExchange(
                expected: found, desired: new.rawValue | found & Self.recalledBit,
                ordering: .acquiringAndReleasing)
            if result.exchanged { return true }
            found = result.original
        }
        return false
    }
}
