import CacheTables
import Keyspace
import Reactor

/// One core's blocked clients. docs/blocking.md describes the whole.
///
///     client's core                          core of each key
///     attempt: an ordinary command ───────▶  replies, or says what it would wait for (`Wait`)
///     parks a `Waiter` ───────────────────▶  queues it, and tries it once: a write may have come in between
///                                            after each write: claims the oldest waiter and runs its command
///     replies, unblocks ◀──────────────────  the reply
///
/// Bound: one waiter for each connection.
package struct BlockingState {
    var attempts: [SocketID: Waiter.Attempt] = [:]
    package var waiters: [SocketID: Waiter] = [:]
    /// Why waits end whose waiters another core had claimed at that moment.
    var endings: [SocketID: Waiter.Ending] = [:]
    /// Those with a time-out, the latest first.
    package var timed: [Waiter] = []
    /// The role and the routes that the waiters were last checked against.
    var wasReplica = false
    package var routesVersion: UInt64 = 0
}

/// The clients of any core that are blocked on one shard's keys. Lives on that shard's core.
struct WaiterQueues {
    /// The waiters in the queues of `Shard.awaited`, by their numbers.
    var queued = FlatMap<UInt64, Waiter>()
    /// Written keys whose waiters could not be served yet: a lock, a pause or a slot migration is in the way.
    var deferred: Set<KeyHash> = []
    /// A share of a transaction has written keys whose waiters are not served yet. It may have filled their keys on other cores too.
    var followsShare = false
    /// The steps that run waiters' commands for this shard's keys.
    var retryCount = 0
    /// When all waiters are tried again, for keys that expired or were evicted or loaded.
    var nextSweep = Instant(nanoseconds: 0)

    /// Brings the next sweep forward, but keeps sweeps apart: by 1 ms for few waiters, and by up to 20 ms for many.
    mutating func sweep(inMillis millis: UInt64, from now: Instant) {
        nextSweep = min(
            nextSweep, now.advanced(byMillis: min(max(millis, UInt64(min(20, 1 + queued.count / 16))), 1000)))
    }
}
