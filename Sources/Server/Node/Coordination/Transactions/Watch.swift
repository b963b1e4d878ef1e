import Hooks
import Keyspace
import Reactor
import Wire

/// The keys that one WATCH names on one core, and what they were when that core looked at them.
///
/// Shared by the client's core and the keys' core. The first fills it and then sends it; only the second touches the states. So the
/// client's core can send EXEC or UNWATCH right behind it, without waiting for the states.
final class Watch: @unchecked Sendable {
    struct Key {
        let hash: KeyHash
        let range: Range<Int>
    }

    /// The core of the keys.
    let core: CoreID
    let origin: CoreID
    let client: SocketID
    let database: DatabaseIndex
    /// The request.
    let bytes: [UInt8]
    var keys: [Key] = []
    /// On the client's core: the keys' core has not reported yet that the watch has begun.
    var isAwaited = false

    /// One for each key, from `begin` until `end`.
    private var states: [WatchedState] = []
    private var hasEnded = false
    /// The first time at which a key expires. The client's core reads it after a message from the keys' core, as it does the next.
    private var earliest: WatchedState?
    /// The shard remembers missing keys for it.
    private var watchesMissingKeys = false

    init(core: CoreID, origin: CoreID, client: SocketID, database: DatabaseIndex, bytes: [UInt8]) {
        (self.core, self.origin, self.client) = (core, origin, client)
        (self.database, self.bytes) = (database, bytes)
    }

    /// On the client's core: whether the keys' core has to be told to `end` it.
    var needsEnd: Bool { isAwaited || watchesMissingKeys }

    /// Whether a key will be gone by itself. Only after it has begun.
    func hasExpired(at time: UnixMillis) -> Bool { earliest?.hasExpired(at: time) ?? false }

    func forEachKey(_ body: (RawSpan) -> Void) {
        let bytes = bytes
        for key in keys { body(bytes.span.raw.extracting(key.range)) }
    }

    // MARK: On the keys' core

    func begin(on shard: inout Shard, at now: UnixMillis) {
        guard !hasEnded else { return }
        let (bytes, keys) = (bytes, keys)
        var (states, earliest, isAnyMissing) = ([WatchedState](), WatchedState?.none, false)
        states.reserveCapacity(keys.count)
        for key in keys {
            let state = shard.watch(bytes.span.raw.extracting(key.range), key.hash, in: database, at: now)
            if state.expires(before: earliest) { earliest = state }
            if Shard.keepsWatch(since: state) { isAnyMissing = true }
            states.append(state)
        }
        (self.states, self.earliest, watchesMissingKeys) = (states, earliest, isAnyMissing)
    }

    func end(on shard: inout Shard) {
        hasEnded = true
        for (key, state) in zip(keys, exchange(&states, with: [])) {
            shard.endWatch(key.hash, in: database, since: state)
        }
    }

    /// Whether a key is not what it was. That ends the watch.
    func hasChanged(on shard: inout Shard, at now: UnixMillis) -> Bool {
        defer { end(on: &shard) }
        var hasChanged = states.isEmpty
        for position in states.indices where differs(position, on: &shard, at: now) { hasChanged = true }
        return hasChanged
    }

    /// The same for one key, and the watch goes on. False before `begin` and after `end`.
    func differs(_ position: Int, on shard: inout Shard, at now: UnixMillis) -> Bool {
        guard position < states.count else { return false }
        let (bytes, key) = (bytes, keys[position])
        return shard.differs(
            bytes.span.raw.extracting(key.range), key.hash, in: database, from: states[position], at: now)
    }
}
