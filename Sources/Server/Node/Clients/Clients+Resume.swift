import Commands
import Hooks
import Reactor

// Letting connections go on that have waited.
extension Clients {
    /// The connection goes on with what it has buffered, later in this turn.
    package mutating func unblock(_ socket: SocketID) {
        guard isCurrent(socket) else { return }
        let index = socket.index
        connections[index].unblock()
        goOn(index)
    }

    /// The client has read enough to be worked for again.
    mutating func endThrottle(_ index: ConnectionIndex) {
        connections[index].endThrottle()
        goOn(index)
    }

    /// For `timeout` its silence begins now. Who is paused again keeps its place among the others.
    mutating func noteResumed(_ index: ConnectionIndex, _ base: borrowing CoreBase) {
        guard !connections[index].isPaused else { return }
        connections[index].lastActiveAt = base.now.rawValue
    }

    /// The request at hand, and all behind it, go on in the next turn.
    package mutating func postpone(_ index: ConnectionIndex, at place: Int? = nil) -> Progress {
        connections[index].queueToResume()
        postponed.insert(connections[index].socket, at: min(place ?? .max, postponed.count))
        return .stopBefore
    }

    /// There is no time left for the request at hand in this turn.
    mutating func putOff(_ index: ConnectionIndex, _ base: inout CoreBase) {
        base.slice.hasLeftWork = true
        _ = postpone(index)
    }

    /// The connection goes on with what it has buffered, unless something else is in its way.
    mutating func goOn(_ index: ConnectionIndex) {
        guard connections[index].flags.isDisjoint(with: .waiting) else { return }
        connections[index].queueToResume()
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
        for socket in resumeWhenAnswered where isCurrent(socket) && connections[socket.index].wait != .room {
            if connections[socket.index].order.isEmpty { unblock(socket) } else { waiting.append(socket) }
        }
        resumeWhenAnswered = waiting
    }

    /// Whether a pause can hold a client's command. CLIENT never waits: it ends the pause.
    func isPausable(_ index: ConnectionIndex, _ command: CommandID) -> Bool {
        command != .client && connections[index].flags.isDisjoint(with: [.executing, .replicationLink])
    }

    /// Those whose commands may run now go on, who came first before the others; they are looked at again, and may be paused
    /// again.
    package mutating func letPausedGo() {
        var paused: [(since: Int64, socket: SocketID)] = []
        for index in connections.indices where connections[index].isPaused {
            paused.append((connections[index].lastActiveAt, connections[index].socket))
        }
        for one in paused.sorted(by: { $0.since < $1.since }) { unblock(one.socket) }
    }
}
