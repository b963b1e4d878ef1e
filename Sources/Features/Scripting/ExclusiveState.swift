import Reactor

/// The exclusive step: one core locks the shards that its clients' scripts need, and runs those scripts one after the other.
///
/// A script that provably uses only its declared keys needs their shards and this core's; any other needs all. While clients keep
/// waiting, each step also takes the shards of the one before, so that a busy core runs many scripts in a step.
///
/// A client that needs a step only waits; its request stays in its query buffer. So the script is admitted when it runs, and nothing
/// that was admitted earlier is left over when a step ends. Each script reaches the journal as a block of its own.
package struct ExclusiveState {
    package enum Stage: Equatable {
        case idle
        case locking
        /// The shards are locked. No script starts after this count of cycles; nil until the first has ended.
        case locked(until: UInt64?)
        /// No more scripts start. The step ends when the last one has.
        case ending
    }

    package var stage = Stage.idle
    /// The clients that wait for a step, oldest first, from `firstWaiting` on. Bound: each connection once.
    private var waiting: [SocketID] = []
    private var firstWaiting = 0
    /// What the next step locks; nil while nobody has waited since the last one.
    package var wanted: ShardSet?
    /// A client of `waiting` is being served: its scripts, and those of others that go on with it, may start.
    package var isServing = false

    package init() {}

    package var hasWaiting: Bool { firstWaiting < waiting.count }
    package var isLocked: Bool { stage != .idle && stage != .locking }

    /// Whether another script may start.
    package var isOpen: Bool {
        guard case .locked(let until) = stage else { return false }
        return until.map { Cycles.now() < $0 } ?? true
    }

    package mutating func end() { if isLocked { stage = .ending } }

    package mutating func enqueue(_ client: SocketID) { waiting.append(client) }

    package mutating func dequeue() -> SocketID? {
        guard hasWaiting else { return nil }
        if firstWaiting > waiting.count / 2 {
            waiting.removeFirst(firstWaiting)
            firstWaiting = 0
        }
        firstWaiting += 1
        return waiting[firstWaiting - 1]
    }
}
