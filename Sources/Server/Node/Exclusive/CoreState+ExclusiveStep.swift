import Reactor
import Scripting

/// The exclusive step: one core locks the shards that its clients' scripts need, and runs those scripts one after the other.
///
/// A script that provably uses only its declared keys needs their shards and this core's; any other needs all. While clients keep
/// waiting, each step also takes the shards of the one before, so that a busy core runs many scripts in a step.
///
/// A client that needs a step only waits; its request stays in its query buffer. So the script is admitted when it runs, and nothing
/// that was admitted earlier is left over when a step ends. Each script reaches the journal as a block of its own.
struct ExclusiveState {
    enum Stage: Equatable {
        case idle
        case locking
        /// The shards are locked. No script starts after this count of cycles; nil until the first has ended.
        case locked(until: UInt64?)
        /// No more scripts start. The step ends when the last one has.
        case ending
    }

    var stage = Stage.idle
    /// Holds the locks.
    var holder: Transaction?
    /// The clients that wait for a step, oldest first, from `firstWaiting` on. Bound: each connection once.
    private var waiting: [SocketID] = []
    private var firstWaiting = 0
    /// What the next step locks; nil while nobody has waited since the last one.
    var wanted: ShardSet?
    /// A client of `waiting` is being served: its scripts, and those of others that go on with it, may start.
    var isServing = false

    var hasWaiting: Bool { firstWaiting < waiting.count }
    var isLocked: Bool { stage != .idle && stage != .locking }

    /// Whether another script may start.
    var isOpen: Bool {
        guard case .locked(let until) = stage else { return false }
        return until.map { Cycles.now() < $0 } ?? true
    }

    mutating func end() { if isLocked { stage = .ending } }

    mutating func enqueue(_ client: SocketID) { waiting.append(client) }

    mutating func dequeue() -> SocketID? {
        guard hasWaiting else { return nil }
        if firstWaiting > waiting.count / 2 {
            waiting.removeFirst(firstWaiting)
            firstWaiting = 0
        }
        firstWaiting += 1
        return waiting[firstWaiting - 1]
    }
}

extension CoreState {
    /// The holder under which a script may start now; nil if it has to wait for a step.
    mutating func joinExclusiveStep(needing shards: ShardSet) -> Transaction? {
        guard exclusive.isServing, exclusive.isOpen, scripting.suspended == nil, let holder = exclusive.holder
        else { return nil }
        guard holder.shards.isSuperset(of: shards) else {
            exclusive.end()
            return nil
        }
        holder.time = max(holder.time, now)
        return holder
    }

    /// The request at hand is dispatched again inside a step.
    mutating func awaitExclusiveStep(_ index: Int, needing shards: ShardSet) -> Progress {
        exclusive.wanted = shards.union(exclusive.wanted ?? shards, coreCount: coreCount)
        block(slot: index)
        exclusive.enqueue(connections[index].socket)
        if exclusive.stage == .idle { beginExclusiveStep() }
        return .stopBefore
    }

    private mutating func beginExclusiveStep() {
        let call = holdShards(for: nil, on: id, shards: exclusive.wanted ?? .all)
        (exclusive.stage, exclusive.holder) = (.locking, call.transaction)
        launch(call)
    }

    /// A script of the step has ended. Others may start for a millisecond from the end of the first.
    mutating func endScriptOfStep(_ call: MultiCall) {
        publishBlock(of: call)
        call.block.reopen()
        if shard.awaited.hasWritten { exclusive.end() }
        guard exclusive.stage == .locked(until: nil) else { return }
        let (until, isEndless) = Cycles.now().addingReportingOverflow(tuning.milliCycles)
        exclusive.stage = .locked(until: isEndless ? .max : until)
    }

    fileprivate mutating func endExclusiveStep() {
        if let holder = exclusive.holder.take() { letGo(holder) }
        exclusive.stage = .idle
        if exclusive.hasWaiting { beginExclusiveStep() } else { exclusive.wanted = nil }
    }
}

extension Core where Ring: ~Copyable {
    /// Lets the waiting clients go on while the step is open, and ends it unless a script is still under way.
    @inline(never)
    mutating func runExclusiveStep() {
        while state.exclusive.isOpen, state.scripting.suspended == nil, let client = state.exclusive.dequeue()
        {
            state.unblock(client)
            state.exclusive.isServing = true
            resume()
            state.exclusive.isServing = false
        }
        if state.scripting.suspended == nil { state.endExclusiveStep() }
    }
}
