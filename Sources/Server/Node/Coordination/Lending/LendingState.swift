import Bounds
import Hooks
import Keyspace
import Reactor

/// One core's part in lending shards, as an owner and as the core that runs a script or a pipeline on several shards.
///
///     runner, holding the shards' locks              their owners
///       │ ── ask ────────────────────────────────────▶│  ends its turn, moves its shard into a `ShardLoan`
///       │ ◀─────────────────────────────────── loan ──│  and waits
///       │ runs commands on the shards directly        │
///       │ gives them back at the end of that turn ───▶│  goes on
///
/// **Why nobody waits for long.** The runner asks only when it holds all its locks, so no earlier call still needs an owner. It keeps the
/// shards for one turn, or until an owner needs its own (`ExclusiveState`). And an owner withdraws a shard that is not taken within `patienceMillis`, because a third core is slow.
/// Where the runner lacks a shard, it sends the command to the owner as usual.
struct LendingState {
    enum Borrower: Equatable {
        case idle
        /// So many owners have not answered.
        case asking(Int)
        case answered
        case holding
    }

    enum Owner {
        case home
        case asked(by: CoreID)
        /// Its shard is away, and it has nothing to do before this time.
        case asleep(until: Instant, runner: CoreID)
        /// It has looked so many times whether the shard is back.
        case waiting(looks: Int)
    }

    private static var patienceMillis: Int { Bound.fixed(10, .notSimulated) }
    /// In its place where cores share a thread, as in a simulation.
    private static var patienceLooks: Int { Bound.varied(16, atLeast: 1) }

    /// As long as new requests start in a loan. One that a slow command has prolonged is no reason for a longer rest.
    private static var restNanosMax: UInt64 { Bound.varied(1_000_000, atLeast: 1) }

    var borrower = Borrower.idle
    var loans = BorrowedShards()
    /// Since when the owners have done without their shards, or since when that has mattered to them.
    var askedAt = Instant.past
    /// No pipeline begins a loan before this time, so that the owners of the last one get as much for their own work.
    private(set) var restsUntil = Instant.past
    var slowCommands = SlowCommands()
    /// How many messages this core had sent when it took them.
    var messagesAtTake: UInt64 = 0
    /// The current script holds other cores' locks, and its reads are not tracked, which their owners would have to see.
    var isAllowed = false

    var owner = Owner.home
    var ownLoan: ShardLoan?
    /// The core has a thread of its own, which may block.
    var mayBlock = false
    /// How long an idle owner sleeps before it recalls its shard. With 0, shards come back after each turn.
    var absenceMillis: UInt64 = 0

    init() {}

    var isHome: Bool { if case .home = owner { true } else { false } }
    var isAsleep: Bool { if case .asleep = owner { true } else { false } }
    var isHolding: Bool { if case .holding = borrower { true } else { false } }
    var isAsking: Bool { if case .asking = borrower { true } else { false } }

    /// An owner has answered, with its shard or without.
    mutating func receive(_ loan: ShardLoan?, from core: CoreID) {
        guard case .asking(let awaited) = borrower else {
            preconditionFailure("a shard arrives that nobody asked for")
        }
        loans.add(loan, from: core)
        borrower = awaited > 1 ? .asking(awaited - 1) : .answered
    }

    /// Returns the owners that have to be asked for these shards.
    mutating func ask(for held: ShardSet, on core: CoreID, coreCount: Int) -> [CoreID] {
        let owners = held.members(coreCount: coreCount).filter { $0 != core && !loans.declined.contains($0) }
        borrower = owners.isEmpty ? .answered : .asking(owners.count)
        return owners
    }

    /// Gives the borrowed shards back.
    mutating func endLoans(at now: Instant) {
        borrower = .idle
        guard loans.giveBack() else { return }
        restsUntil = now.advanced(byNanoseconds: min(now.nanoseconds(since: askedAt), Self.restNanosMax))
    }

    /// Waits for the shard, if it is away. Only a core that may not block returns without it.
    mutating func restore(_ shard: inout Shard) -> Bool {
        guard let loan = ownLoan, case .waiting(let looks) = owner else { return true }
        repeat {
            if mayBlock { loan.wait(millisMax: Self.patienceMillis) }
            if mayBlock || looks >= Self.patienceLooks { loan.withdraw() }
            if loan.restore(&shard) {
                owner = .home
                return true
            }
        } while mayBlock
        owner = .waiting(looks: looks + 1)
        return false
    }
}
