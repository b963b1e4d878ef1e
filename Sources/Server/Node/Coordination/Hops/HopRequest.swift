import Commands
import Keyspace
import Reactor
import Wire

/// One request on its way to the core that owns its key.
struct HopRequest: Sendable {
    /// Where its arguments lie in its `RequestBlock`, which sets these three.
    var offset = 0
    var length: UInt32 = 0
    var argumentCount: UInt32 = 0
    /// Where its reply ends among those of the batch.
    var replyEnd = 0
    var hash: KeyHash
    /// Of a share with several answers: how many of their lengths follow its reply.
    var answerCount: UInt32 = 0
    /// Who asked, on the origin core.
    var asker: Asker
    var command: CommandID
    var database: DatabaseIndex
    /// Its place among the requests of its block, on all cores.
    var number: UInt16 = 0
    var version: RESPVersion
    var flags: CallFlags
    /// A redirect names the port of the transport that the cluster bus does not use.
    var usesOtherPort = false
    /// It has not run, and its reply says why. Of a share, that is the reply to the whole request.
    /// The share of a trial that has found no room is refused with an empty reply.
    var isRefused = false
    /// The owner decides when it runs whether there is memory for it.
    var needsMemory = false
    /// It does not run in its place, where its reply is empty: a command of the EXEC before it.
    var isServedApart = false
    /// A tracked read: the owner enters its keys into the tracking table.
    var isTracked = false
    /// Of EXEC, WATCH and scripts: its place among the batch's `attachments`.
    var attachment: UInt8?
    /// Of EXEC and scripts, whose profiles do not say it, and of shares.
    var writes = false
    /// Its bytes are not in the block, but in `RequestBlock.outside`.
    var isOutside = false
    /// Its reply waits until the batch's block is in the journal.
    var isHeld = false
    /// Its step has said already whose writes these are.
    var isAttributed = false
    /// A read that runs again if there is no room for its reply.
    var isTrial = false

    /// A request without arguments: its attachment says all.
    init(_ command: CommandID, of asker: Asker, version: RESPVersion) {
        (self.asker, self.command, self.version) = (asker, command, version)
        (hash, database, flags) = (.none, DatabaseIndex(rawValue: 0), [])
    }

    @inline(__always)
    init(_ call: borrowing Call, of asker: Asker, version: RESPVersion) {
        (self.asker, command, self.version) = (asker, call.command, version)
        (hash, database, flags) = (call.hash, call.database, call.flags)
    }
}

/// Where a reply goes on the core that asked.
enum Asker: Sendable {
    /// The place `ticket` in the reply order of a connection.
    case connection(SocketID, ticket: UInt32)
    /// The place of a step of SCAN or RANDOMKEY on shard `shard`: the cursor in the reply is the shard's own. `goesOn`: the step has begun on
    /// the shard before. `isInSlowLog`: and took so long there that the slow log has it.
    case scanning(SocketID, ticket: UInt32, shard: UInt16, goesOn: Bool, isInSlowLog: Bool)
    /// One shard's share of a divided command or transaction, by its `number` in the batch's `Wave`. `command` is the divided command
    /// there. A transaction has no `command`, and the commands inside its share have no `number`: those are negative.
    case share(SocketID, number: Int32, command: Int32, isFirst: Bool)
    /// The repeat of a read that waits under `stampede-prefix`.
    case waitingRead(SocketID, number: UInt32)
    /// An empty place for a WATCH, which has no reply of its own.
    case watching(SocketID, ticket: UInt32)
    /// The place of a trial whose reply has found no room.
    case lackingRoom(SocketID, ticket: UInt32)
    /// The client wants no reply, or it travels elsewhere.
    case nobody
}

extension Asker {
    /// Whether the request is a call of its own; of those that are one part of a call, the first stands for all.
    @inline(__always)
    var isWholeCall: Bool {
        switch self {
        case .scanning(_, _, _, let goesOn, _): !goesOn
        case .share(_, _, _, let isFirst): isFirst
        case .waitingRead: false
        default: true
        }
    }

    var isShare: Bool { if case .share = self { true } else { false } }

    /// Whether the reply goes straight to a connection, which can end its pins.
    var takesPins: Bool { if case .connection = self { true } else { isShare } }

    /// The connection that has asked.
    var client: SocketID? {
        switch self {
        case .connection(let socket, _), .scanning(let socket, _, _, _, _),
            .waitingRead(let socket, _), .watching(let socket, _), .lackingRoom(let socket, _),
            .share(let socket, _, _, _):
            socket
        case .nobody: nil
        }
    }

    /// The slow log has the call, because of an earlier shard.
    var isInSlowLog: Bool {
        get {
            switch self {
            case .scanning(_, _, _, _, let isInSlowLog): isInSlowLog
            default: false
            }
        }
        set {
            switch self {
            case .scanning(let socket, let ticket, let shard, let goesOn, _):
                self = .scanning(socket, ticket: ticket, shard: shard, goesOn: goesOn, isInSlowLog: newValue)
            default: return
            }
        }
    }
}

extension HopRequest {
    /// On its origin, which does not know yet whether a script will.
    var mayWrite: Bool {
        writes || command.runsScript || CommandTable.profile(of: command).flags.contains(.write)
    }
}
