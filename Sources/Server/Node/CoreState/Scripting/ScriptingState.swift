import Commands
import Hooks
import Keyspace
import Reactor
import Scripting
import Synchronization
import Wire

// How a script runs:
//
// 1. The caller's core finds the script, admits it and chooses its scope: one shard, several or all (`CoreState+Eval`).
// 2. A script on one shard runs on that shard's core (`CoreState+RunScript`), and any other on the caller's, inside an
//    exclusive step (`ExclusiveState`). Each `redis.call` is dispatched like a command inside EXEC, on an internal connection:
//    the script client (`CoreState+ScriptCalls`).
// 3. A script on one shard takes no lock unless it has to stop, for another core's answer or because its time slice
//    is over. Then, and for all other scripts, a step holds the shards (`HeldLocks`), and its block takes
//    the writes to the journal.
//
// Whoever runs a script holds the core's whole shard, so a core runs one at a time.

/// One core's interpreters and the script that it is running.
package struct ScriptingState: ~Copyable {
    /// The script client's index among the connections; nil on a core whose ring has reserved none.
    var client: ConnectionIndex?
    package var code: CoreScripts
    /// Holds the locks of the exclusive step.
    var stepHolder: HeldLocks?
    /// A script that goes on in a later turn.
    var suspended: RunningScript?
    /// This core's part of the last step that has given up the whole shard for its keys.
    var narrowed: Part?
    /// The reply of the script that has just ended.
    var reply = ReplyWriter()
    /// Whether that script has written.
    var hasWritten = false
}

/// Where the reply of a script goes if it ends in its first slice.
enum ScriptReplying {
    /// To the end of the output of its caller, who is of this core and has taken no place for it.
    case atOnce
    /// Nowhere: it stays in `ScriptingState.reply`.
    case inBatch
    /// To the place that its caller has taken.
    case later
}

/// A script between its start and its end.
struct RunningScript {
    enum Next {
        /// This is to be answered next.
        case event(Interpreter.Event)
        /// The script client has a command under way.
        case awaitingReply
    }

    var request: ScriptRequest
    let interpreter: Interpreter
    /// The time that all its commands see.
    let time: RequestTime
    let beganCycles: UInt64
    /// Holds its shards; nil while nobody else has had a chance to run.
    var holder: HeldLocks?
    var next = Next.event(.ticked)
    /// The block of the batch that has brought it, which takes its records and awaits its end.
    var block: WaveBlock?
    /// Its keys, if it has begun without a lock while steps held others.
    var keysBesideSteps: [Locks.Key]?
    /// Its EVAL or FCALL, once it has been suspended.
    var arguments: RequestCopy?
    /// In cluster mode: the hash slot of its keys.
    var slot: Slot?
    /// That slot was moving when the script began. No key leaves while it runs.
    var isInMovingSlot = false
    /// In a moving slot: its declared keys, and the others that were here.
    var foundKeys: Set<[UInt8]> = []
    var hasWritten = false
    var hasPublished = false
    var repeatsError = false
    /// It is among `SharedScripting.running`.
    var isLong = false
    var isOverdue = false
}

extension Connection.Flags {
    /// EXEC's array already shows that its commands ran.
    var marksScriptError: Bool { contains(.marksScriptErrors) && !contains(.executing) }
    /// No limit on output applies to it.
    static let unlimited: Connection.Flags = [.replicationLink, .scriptClient]
}
