import Commands
import Hooks
import Keyspace
import Reactor

/// One core's part in blocking commands. docs/blocking.md describes the whole.
///
///     client's core                          core of each key
///     attempt: an ordinary command ───────▶  replies, or says what it would wait for (`Wait`)
///     parks a `Waiter` ───────────────────▶  queues it, and tries it once: a write may have come in between
///                                            after each write: claims the oldest waiter and runs its command
///     replies, unblocks ◀──────────────────  the reply
///
/// Bound: one waiter for each connection.
struct BlockingState {
    /// A blocking command whose first reply has not come back.
    struct Attempt {
        let command: CommandID
        let request: RequestCopy
        let flags: CallFlags
        /// False under CLIENT REPLY OFF and SKIP.
        let wantsReply: Bool
    }

    /// The waiters for one key of this shard, oldest first.
    struct Queue {
        var waiters: [(waiter: Waiter, keyIndex: Int)] = []
        /// How many of them are retried when the key is gone.
        var endingWithKey = 0
        /// The retry of one is under way on several cores; the others keep their places behind it.
        var isBusy = false
        /// The waiters up to this number have been tried since the last write.
        var resumesAfter: UInt64 = 0
        /// The key has been written since the current pass over the waiters began.
        var needsPass = false
    }

    // MARK: As the client's core

    var attempts: [SocketID: Attempt] = [:]
    var waiters: [SocketID: Waiter] = [:]
    /// Why waits end whose waiters another core had claimed at that moment.
    var endings: [SocketID: Waiter.Ending] = [:]
    /// Those with a time-out, the latest first.
    var timed: [Waiter] = []
    /// The role and the routes that the waiters were last checked against.
    var wasReplica = false
    var routesVersion: UInt64 = 0

    // MARK: As the keys' core

    var queues: [KeyHash: Queue] = [:]
    /// Written keys whose waiters could not be served yet: a lock, a pause or a slot migration is in the way.
    var deferred: Set<KeyHash> = []
    /// When all waiters are tried again, for keys that expired or were evicted or loaded.
    var nextSweep = Instant(nanoseconds: 0)

    var isInUse: Bool { !waiters.isEmpty || !queues.isEmpty }
}

extension Connection.Flags {
    /// The next reply that arrives for it is that of a blocking command's first attempt.
    static var attempting: Self { Self(rawValue: 1 << 48) }
    /// Has a `Waiter`.
    static var awaitsKeys: Self { Self(rawValue: 1 << 49) }
}
