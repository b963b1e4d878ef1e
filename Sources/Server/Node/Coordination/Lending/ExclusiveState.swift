import Bounds
import Hooks
import Keyspace
import Reactor

/// The exclusive step: one core locks the shards that its clients need, borrows them, and runs their requests one after the other.
///
/// **The problem.** A script, and a pipeline whose requests have to wait for each other, would take a round trip for each key on another core.
/// **The rule.** While the step is open, this core is a node of one core for the shards that it holds. Any of its clients with nothing in flight
/// runs there at once.
///
/// A script that provably uses only its declared keys needs their shards and this core's; any other needs all. While clients keep
/// waiting, each step also takes the shards of the one before, so that a busy core runs many scripts in a step.
///
/// A client that needs a step only waits; its request stays in its query buffer. So the script is admitted when it runs, and nothing
/// that was admitted earlier is left over when a step ends. Each script reaches the journal as a block of its own.
///
/// **Keeping a step.** Starting a step wakes two cores, which costs several times as much as a script. So a step that holds all shards
/// stays open after its turn while nobody else wants anything of them, and the next script starts at once. It ends when a request waits
/// for its locks, when this core sends any message, or when an owner recalls its shard (`ShardLoan`). No other core has a turn meanwhile,
/// so nobody can have seen a write that the scripts miss. A recall costs wake-ups too, so after a kept step that no script used, the
/// next 1, 3, 7, up to 63 steps are not kept.
struct ExclusiveState {
    enum Stage: Equatable {
        case idle
        case locking
        /// The shards are locked. No script starts after this count of cycles; nil until the first has ended.
        case locked(until: UInt64?)
        /// No more scripts start. The step ends when the last one has.
        case ending
    }

    /// A client, and the start of the turn by which the request that needs a step had come.
    typealias Waiting = (client: SocketID, since: Instant)

    /// The shards that a step has got serve nobody while it waits for a busy one.
    private static var patienceNanos: UInt64 { Bound.varied(2_000_000, atLeast: 1000) }

    var stage = Stage.idle
    /// The client of `waiting` that is being served.
    var served: Waiting?
    /// The client for whose input the step has last caught up with the present.
    private var caughtUp: SocketID?
    /// For the connections that have received bytes since the step began: how many of the earlier ones have yet to run.
    private var earlyBytes: [ConnectionIndex: Int] = [:]
    /// The start of the turn that has begun the step.
    var beganAt = Instant.past
    /// The clients that wait for a step, oldest first, from `firstWaiting` on. Bound: each connection once.
    private var waiting: [Waiting] = []
    private var firstWaiting = 0
    /// What the next step locks; nil while nobody has waited since the last one.
    var wanted: ShardSet?
    /// Some of that is for a pipeline, which can do without.
    var isOptional = false
    /// When a step with such shards is given up, unless it has them all.
    private(set) var givesUpAt: Instant?
    /// A script that needs several shards has come since the last step ended.
    var isNeeded = false
    /// A client of `waiting` is being served: its scripts, and those of others that go on with it, may start.
    var isServing = false

    /// The step has outlasted its turn, and waits for more scripts.
    private(set) var isKept = false
    private var wasReused = false
    /// How many steps are not kept after the next useless one, and how many are still not to be kept.
    private var backOff = 0
    private var stepsToSkip = 0

    /// The connection whose command or EXEC runs in the step. Nothing else starts until it has ended.
    var activeClient: ConnectionIndex?
    /// All shards of the step have been here since it began, so its commands run on them directly.
    var activeClientHasShards = false

    init() {}

    var hasWaiting: Bool { firstWaiting < waiting.count }
    var isLocked: Bool { stage != .idle && stage != .locking }

    /// Whether another script may start.
    var isOpen: Bool {
        guard case .locked(let until) = stage else { return false }
        return until.map { Cycles.now() < $0 } ?? true
    }

    /// Whether a script for one of the step's shards should run in it. Otherwise it would wait behind the step's locks, and the scripts
    /// after it for the next step. Such scripts alone do not keep steps going.
    var takesLocalScripts: Bool { stage == .locking ? isNeeded : isServing && isOpen }

    mutating func end() { if isLocked { stage = .ending } }

    /// A script of the step has ended. Others may start for so many cycles from the end of the turn's first.
    mutating func noteScript(openFor cycles: UInt64) {
        wasReused = isKept
        guard stage == .locked(until: nil) else { return }
        let (until, isEndless) = Cycles.now().addingReportingOverflow(cycles)
        stage = .locked(until: isEndless ? .max : until)
    }

    /// At the end of a turn in which nothing else stands in the way: keeps the step, unless that has not paid lately.
    mutating func keep(_ shards: BorrowedShards) -> Bool {
        guard stage != .ending, !hasWaiting else { return false }
        guard stepsToSkip == 0 else {
            stepsToSkip -= 1
            return false
        }
        guard shards.keep() else { return false }
        (stage, isKept, isServing) = (.locked(until: nil), true, true)
        return true
    }

    /// The shards go back to their owners.
    mutating func stopKeeping() {
        activeClientHasShards = false
        guard isKept else { return }
        backOff = wasReused ? 0 : min(2 * backOff + 1, Bound.varied(63, atLeast: 1))
        (stepsToSkip, isKept, wasReused, isServing) = (backOff, false, false, false)
    }

    mutating func begin(at instant: Instant) {
        (stage, beganAt, caughtUp) = (.locking, instant, nil)
        givesUpAt = isOptional ? instant.advanced(byNanoseconds: Self.patienceNanos) : nil
        earlyBytes.removeAll()
    }

    // MARK: Which requests had come before the step began

    /// - Parameter buffered: the bytes that the connection had before.
    @inline(never)
    mutating func noteInput(of index: ConnectionIndex, behind buffered: Int, at instant: Instant) {
        if instant > beganAt, earlyBytes[index] == nil { earlyBytes[index] = buffered }
    }

    /// A request of so many bytes is dispatched; or, with a negative count, has to be dispatched again.
    mutating func noteRequest(of index: ConnectionIndex, bytes: Int) {
        if !earlyBytes.isEmpty { earlyBytes[index]? -= bytes }
    }

    /// Nothing waits behind the step, so it is as if it began now.
    mutating func noteCaughtUp(with client: SocketID) {
        caughtUp = client
        if !earlyBytes.isEmpty { earlyBytes[client.index] = nil }
    }

    /// For the request that is being dispatched.
    func cameBefore(_ client: SocketID) -> Bool {
        (caughtUp == client || served.map { $0.client == client && $0.since <= beganAt } == true)
            && (earlyBytes.isEmpty || earlyBytes[client.index] ?? 0 >= 0)
    }

    // MARK: The clients that wait

    mutating func enqueue(_ client: SocketID, since: Instant) { waiting.append((client, since)) }

    /// The client is served first when the shards have come, however long that takes.
    mutating func enqueueFirst(_ client: SocketID, since: Instant) {
        waiting.insert((client, since), at: firstWaiting)
        stage = .locked(until: nil)
    }

    mutating func dequeue() -> Waiting? {
        guard hasWaiting else { return nil }
        if firstWaiting > waiting.count / 2 {
            waiting.removeFirst(firstWaiting)
            firstWaiting = 0
        }
        firstWaiting += 1
        return waiting[firstWaiting - 1]
    }
}
