import Bounds
import Cluster
import Commands
import Hooks
import Keyspace
import Reactor
import Scripting
import Wire

/// What a client has queued since MULTI, and the keys it watches. Lives on the connection's core; once EXEC has been said
/// the other cores read what is watched, and nobody changes that while they do.
///
/// Where each command has one owner or divides by key, every shard gets its shares in one message, and executes them at once
/// (`execDivided`). Otherwise a step holds all keys of the commands and those that are watched (`HeldLocks`), and the connection executes the
/// commands like any others, except that they pass their own locks.
package final class Transaction: @unchecked Sendable {
    /// What becomes of the connection afterwards.
    package enum Ending: Comparable {
        case stays
        case closesAfterReply
        /// Its client has gone.
        case closes
    }

    var ending = Ending.stays
    /// What TIME has answered in it.
    var shownMicros: Int64?
    /// The commands, as they came.
    let commands: HopBatch
    /// How they divide, taken together: `whole` if one core runs them all. Nil while there is none.
    private(set) var division: Division?
    /// One of them is an MSET that divides, of which no shard may refuse its part.
    private(set) var dividesMSET = false
    /// The shortest TTL that one of them counts from its own time.
    private var leastTTLMillis = Int64.max
    /// One of them writes a key only if it is missing, as for a lock.
    private var claimsKey = false
    /// It travels in a wave, and not as a step. Settled when it is scheduled.
    var fitsWave = false
    /// One was refused: EXEC runs none.
    var hasErrors = false
    var routing = TransactionRouting()
    /// The error that EXEC gives because a script keeps its keys, or because they are not on this node, as the core of their slot finds.
    var redirect: String?
    /// One of them may change something.
    private(set) var writes = false
    /// One of them is a script, or changes functions: whether it writes is not known.
    var runsScripts = false
    /// If so, the shards that it holds whole.
    var shards = ShardSet.all
    /// The functions that those were chosen for. Its FCALLs use these, even if a library is replaced while it waits for its locks.
    var functions: FunctionSet?
    /// The keys of all its commands, if its scripts provably use no others.
    var declaredKeys: [Locks.Key]?
    /// One of them is no write, but waits for CLIENT PAUSE WRITE.
    private(set) var pausesAsWrite = false
    /// The node was full when EXEC began: scripts without a shebang line run, but may not add data.
    var lacksMemory = false
    var mayWrite: Bool { writes || runsScripts }
    /// What decides whether the node's state refuses EXEC: its own flags, combined with those of each command.
    var flags: CommandFlags = [.loading, .stale]
    /// One of them may need memory.
    var needsMemory = false
    /// One of them may need far more memory than its request's size.
    var mayOutgrowRequests = false
    /// One of its commands adds data, although a full node runs it.
    var grows = false
    /// One of them concerns all keys.
    private(set) var wantsAllKeys = false
    /// One of them changes the node, so all other clients wait while it runs (`NodeChange`).
    private(set) var changesNode = false
    var watched = WatchList()

    /// How many of the commands the connection has executed.
    package var executed = 0
    /// An empty place among the client's replies, while it waits for its keys.
    var ticket: UInt32?

    /// - Parameter commands: an empty batch.
    init(commands: HopBatch) {
        self.commands = commands
    }

    /// A wait for a busy core could use up much of a TTL that it sets.
    var setsShortTTL: Bool { leastTTLMillis <= Bound.fixed(60_000, .promised) && !isReplayed }

    /// That matters even if no core is known to be busy.
    var mindsAnyWait: Bool { claimsKey || leastTTLMillis < Bound.fixed(1000, .promised) }

    /// How many commands there are.
    var count: Int { commands.body.requests.count }

    /// Memory that it takes, about.
    var bytes: Int { commands.body.capacity + watched.bytes }

    /// The part of it that is in use.
    var usedBytes: Int { commands.body.requests.usedBytes + watched.bytes }

    /// The core that has all its keys, those that are watched included.
    var soleCore: CoreID? {
        guard case .whole(let core) = division, watched.watches.allSatisfy({ $0.core.index == core }) else {
            return nil
        }
        return CoreID(core)
    }

    /// Whether it is worth copying into a batch of requests, and needs nothing of this object where it is executed.
    var fitsBatch: Bool {
        count <= Bound.varied(64, atLeast: 1)
            && commands.body.requests.byteCount <= Bound.varied(16 << 10, atLeast: 32) && routing.check == nil
    }

    /// Its commands come from a primary.
    var isReplayed: Bool { commands.body.requests.first?.flags.contains(.replays) == true }

    /// Adds a command.
    func queue(
        _ call: borrowing Call, _ profile: CommandProfile, _ division: Division, from client: SocketID,
        version: RESPVersion
    ) {
        if profile.flags.contains(.write) {
            writes = true
            if let millis = call.relativeTTLMillis { leastTTLMillis = min(leastTTLMillis, millis) }
            if call.claimsKey { claimsKey = true }
        }
        if call.command == .publish || call.command == .spublish || call.command == .pfcount {
            pausesAsWrite = true
        }
        if profile.deniesOOM(call.command, call.arguments) { needsMemory = true }
        if profile.flags.contains(.grows), !call.command.isContainer { grows = true }
        if case .everyShard = profile.route { wantsAllKeys = true }
        if call.command.readsUndeclaredKeys(call.arguments) { wantsAllKeys = true }
        // CONFIG may end the AOF, which must not happen in the middle of another client's write. REWRITE only waits for a file.
        if call.command == .config, call.arguments.count < 2 || !call.arguments[1].spells("rewrite") {
            wantsAllKeys = true
        }
        // From a primary, that is Valkey's CLUSTER FLUSHSLOT.
        if call.command == .cluster, call.flags.contains(.replays) { wantsAllKeys = true }
        if call.command == .function { (runsScripts, wantsAllKeys) = (true, true) }
        if call.command.runsScript { runsScripts = true }
        if case .connection = profile.route, !call.flags.contains(.replays),
            call.command.changesNode(call.arguments)
        {
            changesNode = true
        }
        if division == .byKey, call.command == .mset, !call.flags.contains(.replays) { dividesMSET = true }
        let before = self.division ?? division
        self.division =
            before == division
            ? division : before == .indivisible || division == .indivisible ? .indivisible : .byKey
        commands.body.append(call, from: .connection(client, ticket: 0), version: version)
    }

    /// What EXEC answers when nothing was executed.
    func writeAbort(to reply: inout ReplyWriter) {
        if let redirect { reply.error(redirect) } else { reply.nullArray() }
    }
}

extension Transaction {
    /// By WATCH, or because its slot is moving.
    var canAbort: Bool { !watched.isEmpty || routing.check != nil }
}
