import Hooks
import Journal
import Commands
import Keyspace
import Locking
import MemoryBudget
import Reactor
import Synchronization
import Wire

/// A command that touches several shards and must look like one step to everybody.
///
/// Shared: it travels between cores inside messages. Its constants are written before the first message; each
/// `MultiPart` is touched only by its own core between `lock` and `arrived` and between `apply` and `done`, and by
/// the origin in between.
///
///     origin                                shards involved
///       │ ── lock (behind a fence) ───────────────▶│  queue the keys; when they are ours: read the clock
///       │ ◀─────────────────────────── arrived ────│
///       │ ── gather ──────────────────────────────▶│  at the latest of those times, once for each round
///       │ ◀─────────────────────────── arrived ────│
///       │ combine                                  │
///       │ ── store ───────────────────────────────▶│  if several shards write: what needs memory first,
///       │ ◀──────────────────────────── stored ────│  so that a full shard can still stop all of it
///       │ ── apply ───────────────────────────────▶│  write, release the keys
///       │ ◀─────────────────────────────── done ───│
///       ▼ reply
///
/// While the journal has a consumer, shards keep their keys after `apply`: the origin appends the call's block when all are
/// `done`, and then says `release`.
///
/// Where no shard needs to know what another one has (MSET, DEL, a read), each does its part as soon as the keys are its
/// own, and keeps them until all have done so. A call whose rounds leave nothing to write ends in the same way:
///
///       │ ◀─────────────────────────── arrived ────│  done, and still locked
///       ▼ reply
///       │ ── release ─────────────────────────────▶│
///
/// MSET does that too, but stores its pairs so that they can be taken back (`reversible`). If a shard is full,
/// `apply` takes the place of `release`, and the reply waits for `done`.
///
/// **A call has one time:** the latest at which a part got its keys. From then until the release, the part's shard expires nothing that
/// was alive. Parts that are done on arrival cannot know that time yet. A read uses the origin's, and is repeated if a shard has expired
/// something since. A DEL reports the deadlines of its keys, and the origin does not count those that have passed. MSET needs no time.
final class MultiCall: @unchecked Sendable {
    let origin: CoreID
    let asker: SocketID
    /// The place of its reply.
    let ticket: UInt32
    let command: CommandID
    let route: Route
    /// Arguments from one key to the next.
    let step: Int
    let database: DatabaseIndex
    let flags: CallFlags
    let version: RESPVersion
    /// The request, copied: its receive buffer goes back to the ring at once.
    let request: RequestCopy
    let parts: [MultiPart]
    /// The cores of the first parts, and the parts of the other cores: a core finds its own without touching another's.
    private let firstCores: SIMD16<UInt16>
    private let laterParts: [CoreID: Int]?
    /// Changes something: readers that gather without locks must notice it.
    let isWrite: Bool
    /// The call's time. Until `isTimed`, when it was asked for.
    var now: UnixMillis
    /// A command of a transaction has the transaction's time, and what a primary has sent sees no key expire.
    var isTimed: Bool
    /// Instead of a command: what each shard does when all of it is ours, and what the origin does in the end. Of
    /// such a call nobody waits for a reply.
    let wholeNodeStep: WholeNodeStep?
    /// Or whose commands are executed when all keys are held: each core's own (`MultiPart.commands`), or all by the connection.
    let transaction: Transaction?
    /// How the parts depend on each other.
    enum Strategy {
        /// They do not: each is done on arrival.
        case independent
        /// An MSET: each is stored on arrival, and settled when all shards have found room.
        case reversible
        /// They are done when all have arrived.
        case coordinated
    }

    /// What the shards do with the call's writes. The origin sets it before it sends the next step.
    enum Phase {
        /// The keys are being locked and read. If one shard writes, it does so at `apply`.
        case reading
        /// Several shards write. They store what needs memory before anything is removed.
        case storing
        /// A shard has no room: what was stored is taken back.
        case undoing
    }

    let strategy: Strategy
    var phase = Phase.reading
    var isIndependent: Bool { strategy != .coordinated }
    /// There is one shard only, and its part is done when it has arrived there: its keys are free at once.
    var endsOnArrival: Bool { isIndependent && parts.count == 1 }
    /// It will read again after its arrival, so nothing may expire in between.
    var stopsExpiry: Bool { !isTimed && !endsOnArrival && !(isIndependent && isWrite) }
    /// A read whose parts need not know of each other.
    var readsOnArrival: Bool { !isWrite && transaction == nil && route != .multiKey }
    /// The connection executes the commands itself and holds the keys meanwhile.
    var isHeldByConnection: Bool { transaction != nil && parts[0].commands == nil }
    /// Parts that have not reported the current step; touched by the origin only.
    var partsAwaited: Int
    /// The sides of a `PairRun` that hold their keys.
    let readyParts = Atomic<Int>(0)
    /// What it has written, on its way to the journal.
    let block = JournalBlock()
    /// Who receives the block. Set by the origin when all parts have arrived.
    var audience = Journal.Audience()
    var hasBlock: Bool { !audience.isEmpty }
    /// The transaction that this call is a command of: it holds the keys, and its block takes the effects. Set before `lock`.
    var parent: MultiCall?
    /// Of a command whose data flows between keys. Changed by the origin between rounds.
    var plan: Plan?
    /// The commands that `request` was merged from, if there are several. Set before `lock`.
    var run: WriteRun?
    /// In place of a request: commands on two shards, which travel between them with `visit` once both are `ready`. Set before `lock`.
    var pair: PairCall?
    /// It reads again what a gathering has read, and counted. Set before `lock`.
    var repeatsGathering = false
    /// The blocked client whose command this is, and the key that has woken it.
    var retried: (waiter: Waiter, key: KeyHash)?
    /// The reply of `combine`; written and read by the origin only.
    var reply: [UInt8] = []

    init(
        origin: CoreID, asker: SocketID, ticket: UInt32, command: CommandID, route: Route, step: Int,
        database: DatabaseIndex, flags: CallFlags, version: RESPVersion, request: RequestCopy,
        parts: [MultiPart], isWrite: Bool, now: UnixMillis, isReversible: Bool = false,
        wholeNodeStep: WholeNodeStep? = nil, transaction: Transaction? = nil
    ) {
        self.origin = origin
        self.asker = asker
        self.ticket = ticket
        self.command = command
        self.step = step
        self.route = route
        self.database = database
        self.flags = flags
        self.version = version
        self.request = request
        self.parts = parts
        var first = SIMD16<UInt16>(repeating: .max)
        for index in 0..<min(parts.count, first.scalarCount) { first[index] = parts[index].core.rawValue }
        firstCores = first
        let later = parts.indices.dropFirst(first.scalarCount)
        laterParts = later.isEmpty ? nil : Dictionary(later.map { (parts[$0].core, $0) }) { old, _ in old }
        self.isWrite = isWrite
        self.now = now
        isTimed = wholeNodeStep != nil || !flags.isDisjoint(with: [.holdsKeys, .replays])
        self.wholeNodeStep = wholeNodeStep
        self.transaction = transaction
        let isIndependent =
            if case .eachKey = route { true } else { transaction?.isIndependent(in: parts) ?? false }
        strategy = isReversible && parts.count > 1 ? .reversible : isIndependent ? .independent : .coordinated
        partsAwaited = parts.count
    }

    /// A transaction.
    convenience init(
        executing transaction: Transaction, request: RequestCopy = RequestCopy(), origin: CoreID,
        asker: SocketID, ticket: UInt32, version: RESPVersion, parts: [MultiPart], now: UnixMillis
    ) {
        self.init(
            origin: origin, asker: asker, ticket: ticket, command: .exec, route: .multiKey, step: 1,
            database: DatabaseIndex(rawValue: 0), flags: [], version: version, request: request, parts: parts,
            isWrite: transaction.mayWrite, now: now, transaction: transaction)
    }

    /// The commands that the origin has to record, when all parts are done.
    var verbatimRecords: [RequestCopy] {
        guard phase != .undoing else { return [] }
        let isWhole = parts.contains(where: \.needsVerbatimRecord)
        guard let run else { return isWhole ? [request] : [] }
        return run.members.indices.filter { index in
            isWhole || parts.contains { $0.results[index].needsRecord }
        }.map(run.request)
    }

    /// The part of core `core`.
    func part(of core: CoreID) -> MultiPart {
        for index in 0..<firstCores.scalarCount where firstCores[index] == core.rawValue {
            return parts[index]
        }
        guard let index = laterParts?[core] else {
            preconditionFailure("a core was asked for a call that does not involve it")
        }
        return parts[index]
    }
}

/// Something done to all shards at one point of the order of all writes.
struct WholeNodeStep: Sendable {
    /// On each core.
    let body: @Sendable (inout CoreState) -> Void
    /// On the core that asked, after every body and before any shard is released: no core can append a write.
    let whileHeld: @Sendable (inout CoreState) -> Void
    /// On the core that asked, when all have done it.
    let finish: @Sendable (inout CoreState) -> Void
    /// Everybody else waits until the core that asked says `release`.
    let keepsShards: Bool
}

/// One shard's share of a multi-shard call.
final class MultiPart: @unchecked Sendable {
    let core: CoreID
    /// Positions of its keys among the request's arguments; nil for the whole shard.
    let keyIndices: [Int]?
    /// Where the call stands among those that want its keys, and whether it has yet to arrive; touched by this part's core only.
    var place: Locks.Place?
    var isQueued = false
    /// Those commands of a transaction that are executed here, and their replies.
    let commands: HopBatch?
    /// A key that the transaction's client watches is not what it was.
    var hasChanged = false
    /// When it got its keys, by its own clock.
    var looked = UnixMillis(rawValue: 0)
    /// `looked` is in `OrderingState.heldSince`.
    var stopsExpiry = false
    /// Of a read: its shard could not show the origin's time any more.
    var isLate = false
    /// Of a DEL: the deadlines of the keys that it has removed, each with the member of the run that named it.
    private(set) var deadlines: [(member: Int, time: UnixMillis)] = []
    private(set) var earliestDeadline = UnixMillis(rawValue: .max)
    /// What `gather` found, by the index of a key.
    var images: [(index: Int, image: KeyImage)] = []
    /// What `apply` has to write.
    var writes: [KeyWrite] = []
    /// This shard's reply.
    var reply: [UInt8] = []
    /// Of a run that is not reversible: one for each member.
    var results: [WriteRun.Result] = []
    /// What it counts against.
    private(set) var charge: ReplyCharge?
    /// Processor cycles that this core spent on it.
    var cycles: UInt64 = 0
    /// How many of `writes` have stored something.
    var stores = 0
    /// Of an MSET: what its keys held before, until that is settled.
    var replaced: [Replaced] = []
    /// Bytes that came here from another shard, which removes them in the next step.
    var bytesMoved = 0
    /// Who receives this core's writes, as of the call's arrival; empty if they go into no block.
    var audience = Journal.Audience()
    /// It has changed its shard and left it to the origin to record the whole command, once.
    var needsVerbatimRecord = false
    /// Of a `PairRun`: its keys and hash fields that active expiry has removed, and that the journal has not got yet.
    var expired: [(database: DatabaseIndex, key: [UInt8], field: [UInt8]?)] = []
    /// Its `PairRun` does not come back: it has released its keys without being told.
    var isLast = false
    /// A write found no memory: what it should have stored is not there.
    var hasFailed = false

    init(core: CoreID, keyIndices: [Int]?, commands: HopBatch? = nil) {
        self.core = core
        self.keyIndices = keyIndices
        self.commands = commands
    }

    func takeDeadlines(_ noted: inout [UnixMillis]?, of member: Int) {
        guard noted?.isEmpty == false else { return }
        for time in noted ?? [] {
            deadlines.append((member, time))
            earliestDeadline = min(earliestDeadline, time)
        }
        noted?.removeAll(keepingCapacity: true)
    }

    /// The part's replies count against an account.
    func charge(to account: OutputAccount?) {
        guard let account else { return }
        guard let commands else { return charge = ReplyCharge(account) }
        let count = commands.body.requests.count
        commands.body.charge(last: count, to: account)
    }
}
