import Commands
import Hooks
import Journal
import Keyspace
import Reactor
import Synchronization
import Wire

/// What the cores of a step say to each other.
enum StepMessage {
    case run(Phase)
    case answer(Outcome)
    case release
    /// The origin no longer wants the whole shards that it has asked for.
    case withdraw
}

/// Work on several shards that everybody sees as one instant. It locks its keys on all of them in one order, runs phases, and releases them.
///
/// Shared: it travels between cores inside messages. The origin changes it only while no part is at work.
///
///     origin                                   each shard
///       │ ── run(first), behind a fence ────────▶│  queues for the keys; then does what it can alone
///       │ ◀──────────────────────────── answer ──│
///       │ ── further phases, as `Stage` says ───▶│
///       │ ◀──────────────────────────── answer ──│
///       ▼ reply
///       │ ── release ───────────────────────────▶│  unless the last phase has released the keys
///
/// While the journal has a consumer, the shards keep their keys until the origin has appended the step's block. A planned command reads in
/// its first phase, and a part hears only of the later phases in which it has something to do.
///
/// **A step has one time.** Like a wave, a step on several shards has the time of its fence, and until its release their keys do not
/// expire. So times never decrease along a key's queue. If it has had to wait, has not read yet and nothing waits behind it, it catches up with the
/// present when all parts have their keys. The TTLs that it sets count from then in any case (`RequestTime`).
package final class Step: @unchecked Sendable {
    /// A client, the place of the reply among its others, and its dialect.
    package typealias Client = (socket: SocketID, ticket: UInt32, version: RESPVersion)

    let work: Work
    /// The arguments that `Part.keyIndices` point into. A copy, since the receive buffer goes back to the ring at once.
    let request: RequestCopy
    let flags: CallFlags
    let parts: [Part]
    let dependence: Dependence
    /// It may change something.
    let isWrite: Bool
    /// That may be something for a blocked client.
    let mayEndWaits: Bool
    /// It is the command of a blocked client.
    private let isRetry: Bool
    /// While it waits behind an overdue script, its clients get BUSY.
    let isRefusable: Bool
    let origin: CoreID
    let client: Client
    private(set) var stage: Stage
    /// The step's time. Until `isTimed`, when it was asked for.
    var time: RequestTime
    var now: UnixMillis { time.now }
    /// A command of a transaction has the transaction's time, and what a primary has sent sees no key expire.
    var isTimed: Bool
    /// The shards judge whether there is memory for what it stores, which may be far more than its request.
    var needsMemory = false

    /// What to call once the originals are gone of the values that it has renamed within key groups. Bound: one for each command.
    var groupMoveEndings: [@Sendable () -> Void] = []
    /// What it has written, on its way to the journal, and who receives that. The audience is known when all parts have their keys.
    let block = JournalBlock()
    var audience = Journal.Audience()
    /// A shard has tracking clients. Known when all parts have their keys.
    var isTracked = false
    /// The step that holds the keys already, and whose block takes the effects. Set before the first phase.
    var parent: Step?
    /// Set by the first part that does what cannot be taken back, or that refuses.
    private let fate = Atomic<UInt8>(0)
    /// The cores of the first parts, and the parts of the other cores: a core finds its own without touching another's.
    private let firstCores: SIMD16<UInt16>
    private let laterParts: [CoreID: Int]?

    init(
        _ work: Work, of request: RequestCopy = RequestCopy(), flags: CallFlags = [], parts: [Part],
        isWrite: Bool,
        origin: CoreID, at now: UnixMillis, answering client: Client = (.none, 0, .v2)
    ) {
        precondition(!parts.isEmpty, "a step has a part")
        (self.work, self.request, self.flags, self.parts) = (work, request, flags, parts)
        (self.isWrite, self.origin, self.client, time) = (isWrite, origin, client, RequestTime(now: now))
        dependence = work.dependence(partCount: parts.count)
        mayEndWaits = isWrite && work.command?.id.mayEndWaits != false
        isRetry = if case .planned(_, let planning) = work { planning.retried != nil } else { false }
        isRefusable = !flags.contains(.replays) && work.isRefusable
        stage = .running(.first, awaited: parts.count, .done)
        isTimed = if case .task = work { true } else { !flags.isDisjoint(with: [.holdsKeys, .replays]) }
        var first = SIMD16<UInt16>(repeating: .max)
        for index in 0..<min(parts.count, first.scalarCount) { first[index] = parts[index].core.rawValue }
        firstCores = first
        let later = parts.indices.dropFirst(first.scalarCount)
        laterParts = later.isEmpty ? nil : Dictionary(later.map { (parts[$0].core, $0) }) { old, _ in old }
    }

    var resultWindow: Int { parts.reduce(.max) { min($0, $1.resultWindow) } }
    var hasBlock: Bool { !audience.isEmpty }
    /// No part releases its keys before the records and invalidations of all parts are on their way, or the next waiter may have its turn.
    var releasesTogether: Bool { hasBlock || isTracked || isRetry }
    var isDoneInFirstPhase: Bool { dependence == .alone || dependence == .independent }
    /// It will read after its first phase, so nothing may expire in between.
    var stopsExpiry: Bool { !isTimed && !isDoneInFirstPhase }

    /// The time at which a part that has its keys works.
    func now(of part: Part) -> UnixMillis { isTimed ? now : part.looked }

    /// On the origin.
    func handle(_ event: Stage.Event, on core: CoreID) -> Stage.Next {
        precondition(core == origin, "only its origin drives a step")
        guard let next = stage.handle(event, dependence, partCount: parts.count) else {
            preconditionFailure("a step that is \(stage) cannot handle \(event)")
        }
        return next
    }

    enum Fate: UInt8 {
        case runs = 1
        case isRefused
    }

    /// On any of its cores: settles what becomes of the step, unless a part has done so before. Returns what that one has settled.
    func settle(_ wanted: Fate) -> Fate? {
        Fate(
            rawValue: fate.compareExchange(expected: 0, desired: wanted.rawValue, ordering: .relaxed).original
        )
    }

    /// The error of a step whose outcome is `busy`.
    var busyError: String? { stage.outcome == .busy ? parts.lazy.compactMap(\.error).first : nil }

    package func part(of core: CoreID) -> Part {
        for index in 0..<firstCores.scalarCount where firstCores[index] == core.rawValue {
            return parts[index]
        }
        guard let index = laterParts?[core] else {
            preconditionFailure("a core was asked for a step that does not involve it")
        }
        return parts[index]
    }
}
