import Hooks
import Reactor

extension CoreState {
    /// Later requests of the connection wait in its carry buffer.
    /// A later call replaces the reason.
    mutating func block(_ index: ConnectionIndex, for reason: WaitReason) {
        connections[index].flags.formUnion([.blocked, .stepping])
        connections[index].wait = reason
        guard reason.isOpenEnded else { return }
        if connections[index].flags.contains(.receivePaused) { limitCarry(index) }
        if connections[index].flags.contains(.peerClosed) { giveUp(index) }
    }

    /// Ends a wait ahead of its time, with the reply that it would have had at its end. False if it cannot be ended so.
    mutating func cancelWait(of index: ConnectionIndex, _ ending: Waiter.Ending) -> Bool {
        let socket = connections[index].socket
        return switch connections[index].wait {
        case .keys: endWait(of: socket, ending)
        case .lease: cutLeaseWaitShort(index)
        case .replicas: replication.cutWaitShort(of: socket)
        case .aof: cutAOFWaitShort(of: socket)
        case nil, .earlierReplies, .firstAttempt, .transactionKeys, .exclusiveStep, .shards, .deferredReply,
            .heldWrites,
            .ownNodeChange, .briefPause, .pause:
            false
        }
    }

    /// The client has left in an open-ended wait. What CLIENT PAUSE holds back is forgotten: the same client may have said something
    /// newer elsewhere.
    @inline(never)
    mutating func giveUp(_ index: ConnectionIndex) {
        if !cancelWait(of: index, .clientLeft) { closeAfterReply(index) }
    }

    /// The request at hand, and all behind it, wait until everything asked before has been answered.
    mutating func stopUntilAnswered(_ index: ConnectionIndex) -> Progress {
        block(index, for: .earlierReplies)
        resumeWhenAnswered.append(connections[index].socket)
        return .stopBefore
    }

    /// The connection goes on with what it carries, later in this turn.
    mutating func unblock(_ socket: SocketID) {
        guard isCurrent(socket) else { return }
        let index = socket.index
        connections[index].flags.remove(.blocked)
        connections[index].wait = nil
        goOn(index)
    }

    /// So many replies wait to be sent that making more would only fill memory.
    mutating func throttle(_ index: ConnectionIndex) {
        // Others wait for its keys: it goes on, whether it reads or not.
        guard !connections[index].flags.contains(.executing) else { return }
        connections[index].flags.insert(.throttled)
        limitCarry(index)
    }

    /// The client has read enough to be worked for again.
    mutating func endThrottle(_ index: ConnectionIndex) {
        connections[index].flags.remove(.throttled)
        goOn(index)
    }

    /// For `timeout` its silence begins now. Who is paused again keeps its place among the others.
    mutating func noteResumed(_ index: ConnectionIndex) {
        guard !connections[index].isPaused else { return }
        connections[index].lastActiveAt = now.rawValue
    }

    /// The request at hand, and all behind it, go on in the next turn.
    mutating func postpone(_ index: ConnectionIndex, at place: Int? = nil) -> Progress {
        connections[index].flags.insert(.resuming)
        postponed.insert(connections[index].socket, at: min(place ?? .max, postponed.count))
        return .stopBefore
    }

    /// A new turn begins.
    mutating func takeUpPostponed() {
        slice.hasLeftWork = false
        if slice.standstillMicros > 0 { standStill() }
        guard !postponed.isEmpty else { return }
        resumeList += postponed
        postponed.removeAll(keepingCapacity: true)
    }

    /// There is no time left for the request at hand in this turn.
    mutating func putOff(_ index: ConnectionIndex) {
        slice.hasLeftWork = true
        _ = postpone(index)
    }

    /// The connection goes on with what it carries, unless something else is in its way.
    mutating func goOn(_ index: ConnectionIndex) {
        guard connections[index].flags.isDisjoint(with: .waiting) else { return }
        connections[index].flags.insert(.resuming)
        resumeList.append(connections[index].socket)
        addToFlushList(index)
    }

    /// Unblocks the connections whose earlier requests have all been answered by now.
    @inline(__always)
    mutating func unblockAnswered() {
        if !resumeWhenAnswered.isEmpty { unblockAnsweredNow() }
    }

    @inline(never)
    private mutating func unblockAnsweredNow() {
        var waiting: [SocketID] = []
        for socket in resumeWhenAnswered where isCurrent(socket) {
            if connections[socket.index].order.isEmpty { unblock(socket) } else { waiting.append(socket) }
        }
        resumeWhenAnswered = waiting
    }
}

extension Core where Ring: ~Copyable {
    /// Executes what connections carried while they were blocked. That may block them, or others, again.
    mutating func resume() {
        state.unblockAnswered()
        guard !state.resumeList.isEmpty else { return }
        state.slice.begin()
        // Those that had no turn come first in the next.
        var late: [SocketID] = []
        while !state.resumeList.isEmpty {
            var list: [SocketID] = []
            swap(&list, &state.resumeList)
            for socket in list where state.isCurrent(socket) {
                if state.slice.isOver {
                    late.append(socket)
                    continue
                }
                let index = socket.index
                state.connections[index].flags.remove(.resuming)
                if state.connections[index].flags.contains(.executing) { _ = state.continueExecuting(index) }
                state.addToFlushList(index)
                if state.connections[index].flags.isDisjoint(with: .refusing),
                    !state.connections[index].carry.isEmpty
                {
                    executeCarried(index)
                }
                state.noteResumed(index)
            }
            state.deliverToSelf()
            state.unblockAnswered()
        }
        guard !late.isEmpty else { return }
        state.slice.hasLeftWork = true
        state.postponed.insert(contentsOf: late, at: 0)
    }
}
