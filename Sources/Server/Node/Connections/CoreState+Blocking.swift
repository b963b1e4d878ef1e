import Reactor

extension CoreState {
    /// Later requests of the connection wait in its carry buffer.
    mutating func block(slot: Int) { connections[slot].flags.formUnion([.blocked, .stepping]) }

    /// The request at hand, and all behind it, wait until everything asked before has been answered.
    mutating func stopUntilAnswered(_ slot: Int) -> Progress {
        block(slot: slot)
        connections[slot].flags.insert(.awaitsAnswers)
        resumeWhenAnswered.append(connections[slot].socket)
        return .stopBefore
    }

    /// The connection goes on with what it carries, later in this turn.
    mutating func unblock(_ socket: SocketID) {
        guard isCurrent(socket) else { return }
        let slot = Int(socket.slot)
        connections[slot].flags.subtract([.blocked, .paused, .openEnded, .awaitsAnswers])
        goOn(slot: slot)
    }

    /// So many replies wait to be sent that making more would only fill memory.
    mutating func throttle(slot: Int) {
        // Others wait for its keys: it goes on, whether it reads or not.
        guard !connections[slot].flags.contains(.executing) else { return }
        connections[slot].flags.insert(.throttled)
        limitCarry(slot)
    }

    /// The client has read enough to be worked for again.
    mutating func endThrottle(slot: Int) {
        connections[slot].flags.remove(.throttled)
        goOn(slot: slot)
    }

    /// For `timeout` its silence begins now. Who is paused again keeps its place among the others.
    mutating func noteResumed(slot: Int) {
        guard !connections[slot].flags.contains(.paused) else { return }
        connections[slot].lastActiveAt = now.rawValue
    }

    /// The request at hand, and all behind it, go on in the next turn.
    mutating func postpone(_ slot: Int) -> Progress {
        connections[slot].flags.insert(.resuming)
        postponed.append(connections[slot].socket)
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
    mutating func putOff(_ slot: Int) {
        slice.hasLeftWork = true
        _ = postpone(slot)
    }

    /// The connection goes on with what it carries, unless something else is in its way.
    mutating func goOn(slot: Int) {
        guard connections[slot].flags.isDisjoint(with: .waiting) else { return }
        connections[slot].flags.insert(.resuming)
        resumeList.append(connections[slot].socket)
        addToFlushList(slot: slot)
    }

    /// Unblocks the connections whose earlier requests have all been answered by now.
    mutating func unblockAnswered() {
        guard !resumeWhenAnswered.isEmpty else { return }
        var waiting: [SocketID] = []
        for socket in resumeWhenAnswered where isCurrent(socket) {
            if connections[Int(socket.slot)].order.isEmpty { unblock(socket) } else { waiting.append(socket) }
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
                let slot = Int(socket.slot)
                state.connections[slot].flags.remove(.resuming)
                if state.connections[slot].flags.contains(.executing) { _ = state.continueExecuting(slot) }
                state.addToFlushList(slot: slot)
                if state.connections[slot].flags.isDisjoint(with: .refusing),
                    !state.connections[slot].carry.isEmpty
                {
                    executeCarried(slot: slot)
                }
                state.noteResumed(slot: slot)
            }
            state.deliverToSelf()
            state.unblockAnswered()
        }
        guard !late.isEmpty else { return }
        state.slice.hasLeftWork = true
        state.postponed.insert(contentsOf: late, at: 0)
    }
}
