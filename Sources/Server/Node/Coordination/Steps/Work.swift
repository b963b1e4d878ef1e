import Commands
import Hooks
import Keyspace
import Reactor
import ReplicationProtocol
import Scripting

/// What a step does with its keys.
enum Work {
    /// Data flows between the keys, by way of the origin: LMOVE, RENAME, SINTERSTORE.
    case planned(StepCommand, Planning)
    /// Each shard runs its share of a command or transaction.
    case divided(DividedWork)
    /// A replica's form of that: each shard takes its shares out of the primary's frames.
    case applying(ApplyPhase)
    /// The origin runs a transaction or scripts while the keys are held.
    case hold(HeldLocks)
    /// Closures of Node: a snapshot point, MIGRATE. With `keepsKeys` the step goes on until the origin lets go.
    case task(AnyObject, keepsKeys: Bool)

    var heldLocks: HeldLocks? { if case .hold(let hold) = self { hold } else { nil } }

    var command: StepCommand? {
        switch self {
        case .planned(let command, _): command
        case .divided(let work): work.command
        default: nil
        }
    }

    var transaction: Transaction? {
        switch self {
        case .divided(let work): work.transaction
        case .hold(let hold): hold.transaction
        default: nil
        }
    }

    func dependence(partCount: Int) -> Dependence {
        let independent = partCount == 1 ? Dependence.alone : .independent
        switch self {
        case .divided(let work): if partCount == 1 || !work.awaitsAllLocks { return independent }
        case .applying: return independent
        case .planned: return .planned
        case .hold, .task(_, keepsKeys: true): return .held
        case .task: break
        }
        return .together
    }

    /// A client has asked for it, who can be given BUSY instead.
    var isRefusable: Bool {
        switch self {
        case .divided: true
        case .planned(_, let planning): planning.retried == nil
        case .hold(let hold):
            hold.transaction.map { !$0.isReplayed && !$0.changesNode } ?? (hold.script != nil)
        case .applying, .task: false
        }
    }

    /// Its parts write as soon as they have their keys, in a way that cannot be taken back.
    var writesAtOnce: Bool {
        if case .divided(let work) = self { !work.awaitsAllLocks && !work.storesForNow } else { false }
    }
}

/// The command of a step that has only one.
struct StepCommand {
    let id: CommandID
    let route: Route
    let database: DatabaseIndex

    init(_ call: borrowing Call, _ profile: CommandProfile) {
        (id, route, database) = (call.command, profile.route, call.database)
    }

    /// Whether a part may read before the others have their keys. XREADGROUP and PFCOUNT change what they read, and the TTL of
    /// MSETEX counts from then.
    var readsAtOnce: Bool { route == .multiKey && id != .xreadgroup && id != .pfcount && id != .msetex }
}

/// A planned command between its phases. Only the origin changes it, while no part is at work.
final class Planning {
    var plan: Plan
    var reply: [UInt8] = []
    /// In place of the reply.
    var wait: Wait?
    /// The journal gets the command as it came, and not its writes.
    var isVerbatim = false
    /// The blocked client whose command this is, and the key that has woken it.
    var retried: (waiter: Waiter, key: KeyHash)?

    init(_ plan: Plan) { self.plan = plan }
}

/// Keys that are held for a transaction or for scripts. Other cores read only `transaction`.
///
/// Scripts and transactions that run in one exclusive step each have their own, with the same `step`.
package final class HeldLocks {
    /// Nil for scripts outside MULTI.
    let transaction: Transaction?
    /// The shards that are held whole, if it `runsScripts`.
    let shards: ShardSet
    /// Nil once the keys are let go.
    package var step: Step?
    /// The time that all commands see.
    var time = RequestTime()
    /// A script that begins when the shards are held.
    var script: (request: ScriptRequest, arguments: RequestCopy)?
    /// A long script has given up the shards, and kept these keys.
    var lockedKeys: Set<LockKey>?
    var hasScriptWritten = false
    /// The block of the batch that has brought the script. It takes the script's records, so the script waits for no mark.
    var block: WaveBlock?

    init(_ shards: ShardSet, for transaction: Transaction? = nil) {
        (self.shards, self.transaction) = (shards, transaction)
    }

    var runsScripts: Bool { transaction?.runsScripts ?? true }
}
