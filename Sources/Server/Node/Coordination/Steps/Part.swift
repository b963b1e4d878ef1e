import Buffers
import Commands
import Hooks
import Journal
import Keyspace
import Reactor

/// One shard's share of a step. Its core touches it during a phase, and the origin between phases.
package final class Part: @unchecked Sendable {
    enum State {
        case waiting
        case holding
        case released
        /// It has given up waiting behind a long script. Its place stays in the queues, and passes when its turn comes.
        case refused
    }

    let core: CoreID
    /// Positions of its keys among the request's arguments; nil for the whole shard.
    let keyIndices: [Int]?
    /// Where the step stands among those that want its keys. Only this part's core touches these two.
    var place: Locks.Place?
    var state = State.waiting
    /// This shard's share of divided work or of a replica's phase, and their replies. The origin takes them back when it replies.
    var commands: HopBatch?
    /// `ExpiryPins.mark` when it asked for its keys.
    var mark: UInt64 = 0
    /// The time of the step's fence. Without one, when it got its keys.
    var looked = UnixMillis(rawValue: 0)
    var hasFenceTime = false
    /// Keeps the shard's keys from expiring after `looked`, until the part releases its own.
    var expiryPin: ExpiryPin?
    /// What a planned command has read, by the index of a key.
    var images: [(index: Int, image: KeyImage)] = []
    /// What it has to write.
    var writes: [KeyWrite] = []
    /// The error that it was refused with, or the first one of a replica's phase.
    var error: String?
    /// Its share of a divided command has changed the shard.
    var hasChanged = false
    /// What it counts against.
    private(set) var charge: ReplyCharge?
    /// Processor cycles that this core spent on it.
    var cycles: UInt64 = 0
    /// How many of `writes` have stored something; nil before they have been tried.
    var stores: Int?
    /// Of an MSET: what its keys held before, and its share if there are keyspace events, until all shards have had room.
    var replaced: [Replaced] = []
    var announced: RequestCopy?
    /// Bytes that came here from another shard, which removes them in the next phase.
    var bytesMoved = 0
    /// Who receives this core's writes, as of the moment when it got its keys; empty if they go into no block.
    var audience = Journal.Audience()
    /// Whether `writes` stores a value; and the error if a memory limit has left no room for it.
    var hasResult: Bool { writes.contains { if case .store = $0.change { true } else { false } } }
    var hasRemovals: Bool { writes.contains(where: \.frees) }

    var refusal: String?
    /// How many results like the one that it has stored a connection may have on their way.
    var resultWindow = Int.max
    /// Its shard has tracking clients.
    var isTracked = false
    /// It releases its keys after the phase that it has been sent, and is told nothing more.
    var hasLeft = false

    init(core: CoreID, keyIndices: [Int]? = nil, commands: HopBatch? = nil) {
        self.core = core
        self.keyIndices = keyIndices
        self.commands = commands
    }

    /// Whether the part of a planned command has nothing to do in a phase.
    func isIdle(in phase: Phase) -> Bool {
        switch phase {
        case .store: !hasResult
        case .apply: writes.isEmpty || stores != nil && !hasRemovals
        case .first, .read, .undo: false
        }
    }

    /// The part's replies count against an account.
    func charge(to account: OutputAccount?) { charge = account.map { ReplyCharge($0) } }
}
