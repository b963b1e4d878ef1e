import Reactor

/// A wave that travels as a step, and keeps its keys locked until the origin has all answers.
///
/// With an AOF or a replica, a write across cores has to reach the journal as one block, ahead of all later writes to its keys. So such
/// writes, and the requests that depend on them, share one step at the end of their turn. A transaction that can abort takes one alone,
/// and so does a command that cannot share a wave: a flush, a large write, or a script's command on borrowed shards.
struct LockingWave {
    /// It holds all its keys at once, so it is short.
    private static var commandsMax: Int { 128 }
    private static var bytesMax: Int { 32 << 10 }

    private(set) var clients: [SocketID] = []
    private(set) var isWrite = false
    private(set) var isReplayed = false
    /// It has only divided MSETs and DELs, which the origin records as they came. Otherwise the shards record their shares.
    private(set) var isVerbatim = true
    /// Its requests need a core that is stalled. Those that do not travel in another wave, so that they need not wait.
    private(set) var needsStalledCore = false
    private var (commandCount, byteCount) = (0, 0)
    /// A transaction that WATCH or a slot migration can abort. It is then the only request of the wave.
    var transaction: Transaction?
    /// No shard runs its batch before all have their keys, so that each of them can still refuse it.
    var awaitsAllLocks = false
    /// Set if this divided command is all that it has.
    private(set) var command: StepCommand?
    /// The `Wave` of its divided requests, if it has any.
    var number: Int32?

    init() {}

    /// A wave of one command, which the origin records as it came if it writes on several shards.
    init(only command: StepCommand, isWrite: Bool, isReplayed: Bool, partCount: Int) {
        (self.command, self.isWrite, self.isReplayed) = (command, isWrite, isReplayed)
        isVerbatim = isWrite && partCount > 1
    }

    /// That command is an MSET for which a shard may have no room, so all of them store in a way that can be taken back.
    var storesForNow: Bool { command?.id == .mset }

    var isEmpty: Bool { clients.isEmpty }
    var isFull: Bool { commandCount >= Self.commandsMax || byteCount >= Self.bytesMax }

    /// What the wave has to know of a request that joins it.
    struct Member {
        var commandCount = 1
        var byteCount: Int
        var isWrite: Bool
        var isReplayed: Bool
        /// It is a divided MSET or DEL outside a transaction.
        var isVerbatim = false
        var needsStalledCore = false
    }

    mutating func add(_ member: Member, of client: SocketID) {
        if clients.isEmpty { clients.reserveCapacity(16) }
        if clients.last != client { clients.append(client) }
        (commandCount, byteCount) = (commandCount + member.commandCount, byteCount + member.byteCount)
        (isWrite, isReplayed) = (isWrite || member.isWrite, isReplayed || member.isReplayed)
        (isVerbatim, needsStalledCore) = (isVerbatim && member.isVerbatim, member.needsStalledCore)
    }
}
