import Hooks
import Reactor

extension CoreState {
    /// Later requests of the connection wait in its query buffer.
    /// A later call replaces the reason.
    package mutating func block(_ index: ConnectionIndex, for reason: WaitReason) {
        clients.connections[index].block(for: reason)
        guard reason.isOpenEnded else { return }
        if clients.connections[index].flags.contains(.receivePaused) { limitQueryBuffer(index) }
        if clients.connections[index].flags.contains(.peerClosed) { giveUp(index) }
    }

    /// Ends a wait ahead of its time, with the reply that it would have had at its end. False if it cannot be ended so.
    mutating func cancelWait(of index: ConnectionIndex, _ ending: Waiter.Ending) -> Bool {
        let socket = clients.connections[index].socket
        return switch clients.connections[index].wait {
        case .keys: endWait(of: socket, ending)
        case .lease: cutLeaseWaitShort(index)
        case .replicas: replication.cutWaitShort(of: socket)
        case .aof: cutAOFWaitShort(of: socket)
        case nil, .earlierReplies, .firstAttempt, .transactionKeys, .exclusiveStep, .shards, .deferredReply,
            .heldWrites,
            .ownNodeChange, .briefPause, .room, .pause:
            false
        }
    }

    /// The client has left in an open-ended wait. What CLIENT PAUSE holds back is forgotten: the same client may have said something
    /// newer elsewhere.
    @inline(never)
    mutating func giveUp(_ index: ConnectionIndex) {
        guard blocking.waiters[clients.connections[index].socket]?.wait.onlyPrepares != true else { return }
        if !cancelWait(of: index, .clientLeft) { clients.closeAfterReply(index) }
    }

    /// The request at hand, and all behind it, wait until everything asked before has been answered.
    package mutating func stopUntilAnswered(_ index: ConnectionIndex) -> Progress {
        block(index, for: .earlierReplies)
        clients.resumeWhenAnswered.append(clients.connections[index].socket)
        return .stopBefore
    }

    /// So many replies wait to be sent that making more would only fill memory.
    mutating func throttle(_ index: ConnectionIndex) {
        // Others wait for its keys: it goes on, whether it reads or not.
        guard !clients.connections[index].flags.contains(.executing) else { return }
        clients.connections[index].throttle()
        limitQueryBuffer(index)
    }

    /// A new turn begins.
    mutating func takeUpPostponed() {
        base.slice.hasLeftWork = false
        if base.slice.standstillMicros > 0 { standStill() }
        guard !clients.postponed.isEmpty else { return }
        clients.resumeList += clients.postponed
        clients.postponed.removeAll(keepingCapacity: true)
    }
}

extension Core where Ring: ~Copyable {
    /// Executes what connections have buffered while they were blocked. That may block them, or others, again.
    mutating func resume() {
        state.clients.unblockAnswered()
        guard !state.clients.resumeList.isEmpty else { return }
        state.base.slice.begin()
        // Those that had no turn come first in the next.
        var late: [SocketID] = []
        while !state.clients.resumeList.isEmpty {
            var list: [SocketID] = []
            swap(&list, &state.clients.resumeList)
            for socket in list where state.clients.isCurrent(socket) {
                if state.base.slice.isOver {
                    late.append(socket)
                    continue
                }
                let index = socket.index
                state.clients.connections[index].resume()
                if state.clients.connections[index].flags.contains(.executing) {
                    _ = state.continueExecuting(index)
                }
                state.clients.addToFlushList(index)
                if state.clients.connections[index].flags.isDisjoint(with: .refusing),
                    !state.clients.connections[index].queryBuffer.isEmpty
                {
                    executeBuffered(index)
                }
                if state.clients.connections[index].flags.contains(.memcached) { resumeMemcached(index) }
                state.clients.noteResumed(index, state.base)
            }
            state.deliverToSelf()
            state.clients.unblockAnswered()
        }
        guard !late.isEmpty else { return }
        state.base.slice.hasLeftWork = true
        state.clients.postponed.insert(contentsOf: late, at: 0)
    }
}
