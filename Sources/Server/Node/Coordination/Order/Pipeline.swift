import Bounds
import Hooks

/// The order of one connection's requests. Pure, and the only owner of that rule.
///
/// **The problem.** A connection's requests run on several cores, and everybody must see them in the order in which they were sent. To wait
/// for each reply would do that, at the price of a round trip for each request.
///
/// **The rule.** A request has its place in one order of the node: when it runs at once, when its owner opens it, or with its fence. So a request
/// behind an unanswered one travels behind the turn's fence, also to its own core. Two things leave a core at the end of its turn instead,
/// whatever place their write had. Records and invalidations are put in order by blocks (`WriteOrder`). Keyspace events are not, so a write that
/// somebody hears of waits for the one before it. A pipeline that keeps waiting borrows the shards, where nothing is in flight.
///
/// For example, behind `SET a` on another core, `GET b` travels even if `b` is here, `RENAME b c` is a step, and `BLPOP` waits.
struct Pipeline {
    /// What a request needs. Commands, transactions, scripts and messages only work this out.
    enum Need {
        /// All that the earlier requests leave: administration, a blocking command, a script on several shards.
        case allReplies
        /// INFO and the like, which ask other cores and change nothing.
        case report
        /// One shard after the other: SCAN, RANDOMKEY.
        case scan
        /// PUBLISH. A large message is not kept for the replicas while earlier writes are on their way.
        case message(isLarge: Bool)
        /// WATCH, which begins at once for a key of this core.
        case watch(hasOwnKey: Bool)
        case shard(CoreID)
        /// This core's shard, where a key of it is locked or marked.
        case lockedKey
        /// Several shards that need nothing from each other.
        case shares
        /// Locks, for the time that data flows between shards or a decision is made.
        case locks
    }

    /// What others learn of a write.
    struct Write {
        /// Its records can go into the block of a wave.
        var joinsBlock = true
        /// It may cause a keyspace event that somebody receives.
        var isHeard = false
    }

    /// The connection and its core, at the moment of a request.
    struct Facts {
        var core = CoreID(0)
        var hasPeers = true
        var awaitsReplies = false
        /// One more request may wait for its reply.
        var hasRoom = true
        /// `pipeline-order strict`. Otherwise only the requests for one shard keep their order.
        var isStrict = true
        /// The request is a command of a transaction or script that holds its keys, so no lock keeps it in its place.
        var holdsKeys = false
        /// All shards that it needs are here, on loan.
        var hasShards = false
        /// Writes cause records or invalidations.
        var needsBlocks = false
        /// Blocks can put those in order.
        var mayFormBlocks = true
        /// Some client has tracking on.
        var isTracked = false

        /// Whether every request behind an unanswered one takes its place by a fence.
        @inline(__always) var keepsOneOrder: Bool { isStrict && hasPeers && !holdsKeys }
    }

    enum Decision: Equatable {
        /// At once, on this core's shard or on borrowed ones.
        case runHere
        /// Until all earlier requests are answered.
        case wait
        case send(Permit)
    }

    /// Lets one request into the outbox. Only `schedule` makes one.
    struct Permit: Equatable {
        /// What it needs of this core's own shard travels behind the turn's fence, like the rest.
        let isFenced: Bool

        fileprivate init(isFenced: Bool) { self.isFenced = isFenced }
    }

    /// What has left since the connection last had all its replies.
    private struct Sent: OptionSet {
        let rawValue: UInt8

        static var request: Self { Self(rawValue: 1) }
        /// Mail that this core may not have queued for its own keys yet.
        static var ownMail: Self { Self(rawValue: 2) }
        /// A step without locks of its own, which any request could overtake.
        static var heldStep: Self { Self(rawValue: 4) }
        /// A scan or a report, which may ask a shard later.
        static var scan: Self { Self(rawValue: 8) }
        static var write: Self { Self(rawValue: 16) }
        static var writeOutsideBlock: Self { Self(rawValue: 32) }
        static var heardWrite: Self { Self(rawValue: 64) }

        @inline(__always) func has(_ others: Self) -> Bool { rawValue & others.rawValue != 0 }
    }

    /// The chain of its latest write (`WriteOrder`).
    private var chain: UInt32 = 0
    /// The one core of all its heard writes; `.max` if they have several.
    private var heardCore = UInt16.max
    private var sent: Sent = []
    /// Counts the round trips that `schedule` causes.
    var credit = LoanCredit()

    init() {}

    /// Decides how the connection's next request goes, and notes that it does.
    /// - Parameter needsFence: set if the turn has to end with a fence.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    mutating func schedule(
        _ need: Need, _ write: Write?, _ facts: Facts, _ blocks: inout WriteOrder, needsFence: inout Bool
    ) -> Decision {
        assert(!facts.hasShards || facts.hasPeers, "only another core lends a shard")
        if case .allReplies = need {} else if !facts.awaitsReplies { sent = [] }
        let (travels, isFenced) = way(of: need, facts)
        let mustWait = facts.awaitsReplies && mustWait(need, write, facts, blocks)
        if !facts.holdsKeys, mustWait || takesRoundTrip(need, write, facts) { credit.noteRoundTrip() }
        if mustWait || travels && !facts.hasRoom { return .wait }
        if facts.hasPeers, isFenced || facts.awaitsReplies && followsFence(need, write, facts) {
            needsFence = true
        }
        if case .report = need { sent.formUnion(.scan) }
        guard travels else { return .runHere }
        note(need, facts)
        if let write { note(write, need, facts, &blocks) }
        return .send(Permit(isFenced: isFenced))
    }

    /// Whether a request for this core's shard has to travel, so that it stays behind the earlier ones.
    @inline(__always)
    func followsMail(_ facts: Facts) -> Bool {
        facts.awaitsReplies && (facts.keepsOneOrder || sent.has(.ownMail))
    }

    /// Whether only scans and reports are in flight, given that anything is.
    var isScanning: Bool { sent.has(.scan) }

    /// Whether a transaction's commands, of which some are in flight, are sure to run before a later message to their cores.
    var keepsOrderOfMail: Bool { !sent.has([.ownMail, .heldStep, .scan]) }

    @inline(__always)
    private func way(of need: Need, _ facts: Facts) -> (travels: Bool, isFenced: Bool) {
        let mayFence = facts.hasPeers && !facts.holdsKeys
        switch need {
        case .allReplies, .report: return (false, false)
        case .message: return (followsMail(facts), false)
        case .scan: return (true, false)
        case .watch: return (!facts.hasShards, false)
        case .shard(let core) where core == facts.core:
            return followsMail(facts) ? (true, mayFence) : (false, false)
        case .shard: return (!facts.hasShards, false)
        case .lockedKey: return (true, mayFence)
        case .shares, .locks: return (!facts.hasShards, mayFence && !facts.hasShards)
        }
    }

    /// Behind unanswered requests.
    @inline(__always)
    private func mustWait(_ need: Need, _ write: Write?, _ facts: Facts, _ blocks: borrowing WriteOrder)
        -> Bool
    {
        switch need {
        case .allReplies: return true
        case .report, .scan: return !sent.has(.scan)
        case .message(let isLarge):
            // A fence does not order the events and invalidations that the earlier writes have yet to cause. One core has no fence.
            return !facts.hasRoom || isLarge && sent.has(.request) || sent.has(.heardWrite)
                || facts.isTracked && sent.has(.write) || !facts.hasPeers && sent.has(.ownMail)
        case .watch(let hasOwnKey): return sent.has(.scan) || hasOwnKey && followsMail(facts)
        case .shard, .lockedKey, .shares, .locks: break
        }
        if sent.has([.scan, .heldStep]) || facts.hasShards && sent.has(.ownMail) { return true }
        guard let write, facts.keepsOneOrder, sent.has(.write) else { return false }
        if write.isHeard, sent.has(.heardWrite), soleCore(of: need, facts)?.rawValue != heardCore {
            return true
        }
        return facts.needsBlocks
            && (!joinsBlock(write, need, facts) || sent.has(.writeOutsideBlock) || !blocks.hasBlocks(chain))
    }

    /// Whether it takes one of its own, or would without the loan that it runs on.
    @inline(__always)
    private func takesRoundTrip(_ need: Need, _ write: Write?, _ facts: Facts) -> Bool {
        switch need {
        case .allReplies, .locks: true
        case .scan, .watch: facts.hasShards
        case .message(let isLarge): facts.hasShards && (isLarge || facts.isTracked)
        default: facts.hasShards && facts.isStrict && write?.isHeard == true
        }
    }

    /// Whether whoever sees its effect has to find the earlier requests queued for their keys.
    @inline(__always)
    private func followsFence(_ need: Need, _ write: Write?, _ facts: Facts) -> Bool {
        if case .message = need { sent.has(.request) } else { facts.keepsOneOrder || write != nil }
    }

    @inline(__always)
    private func joinsBlock(_ write: Write, _ need: Need, _ facts: Facts) -> Bool {
        if case .locks = need { false } else { write.joinsBlock && facts.mayFormBlocks }
    }

    @inline(__always)
    private func soleCore(of need: Need, _ facts: Facts) -> CoreID? {
        switch need {
        case .shard(let core): core
        case .lockedKey: facts.core
        default: nil
        }
    }

    @inline(__always)
    private mutating func note(_ need: Need, _ facts: Facts) {
        switch need {
        case .allReplies, .report: assertionFailure("it does not travel")
        case .message: break
        case .scan: sent.formUnion([.request, .scan])
        case .watch, .shard: sent.formUnion(.request)
        case .lockedKey, .shares: sent.formUnion([.request, .ownMail])
        case .locks: sent.formUnion(facts.holdsKeys ? [.request, .heldStep] : [.request, .ownMail])
        }
    }

    @inline(__always)
    private mutating func note(_ write: Write, _ need: Need, _ facts: Facts, _ blocks: inout WriteOrder) {
        if write.isHeard {
            let core = soleCore(of: need, facts)?.rawValue ?? .max
            heardCore = sent.has(.heardWrite) && heardCore != core ? .max : core
            sent.formUnion(.heardWrite)
        }
        if !sent.has(.write) { chain = blocks.chain }
        sent.formUnion(.write)
        if !joinsBlock(write, need, facts) {
            sent.formUnion(.writeOutsideBlock)
        } else if facts.needsBlocks, facts.keepsOneOrder, facts.awaitsReplies {
            blocks.follow(&chain)
        }
    }
}
