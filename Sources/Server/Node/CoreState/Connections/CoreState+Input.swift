import Buffers
import Hooks
import Reactor

// Noting received bytes, and the limits of a connection's query buffer.
extension CoreState {
    /// Notes that bytes came. Returns false if they are for nobody: the connection is being closed.
    @inline(__always)
    mutating func noteReceived(_ socket: SocketID, bytes: Int) -> Bool {
        let index = socket.index
        guard index.offset < clients.connections.count, clients.connections[index].socket == socket,
            !clients.connections[index].flags.contains(.closing)
        else { return false }
        clients.pacing.noteReceived(from: socket)
        clients.connections[index].lastActiveAt = base.now.rawValue
        if exclusive.stage != .idle { exclusive.noteInput(of: index, at: base.instant) }
        base.statistics.counters.bytesReceived &+= UInt64(bytes)
        base.statistics.counters.receives &+= 1
        return true
    }

    /// A connection that waits or trickles may buffer so much and no more.
    mutating func limitQueryBuffer(_ index: ConnectionIndex) {
        if clients.isPrimaryLink(index) { return }
        enforceLimits(index)
        let count = clients.connections[index].queryBuffer.count
        let flags = clients.connections[index].flags
        if flags.contains(.throttled), !flags.contains(.shared),
            count > max(base.tuning.blockedInputLimit, clients.connections[index].outputBytes)
        {
            // What it asks takes more room by now than what it does not read: most replies are shorter than their requests.
            clients.connections[index].patience = UInt32(
                clamping: (clients.connections[index].outputBytes + count) >> 10)
            return clients.endThrottle(index)
        }
        // While it is blocked the peer's window fills instead. Not so for one that is throttled: many clients write all of a
        // pipeline before they read, and would never get there. Nor while it must be seen whether the client leaves.
        // A proxy reads while it writes, so its shared connection is always paused rather than closed.
        let mayPause =
            flags.contains(.shared)
            ? flags.contains(anyOf: [.waiting, .executing])
            : flags.contains(anyOf: [.blocked, .resuming, .executing])
                && !flags.contains(.throttled) && !clients.connections[index].waitsOpenEnded
        let limit =
            flags.contains(.authenticated)
            ? base.tuning.queryBufferLimit : CoreTuning.unauthenticatedQueryBufferLimit
        if count > limit, !mayPause {
            base.statistics.counters.queryBufferLimitDisconnections += 1
            return requestClose(clients.connections[index].socket)
        }
        let isPaused = flags.contains(.receivePaused)
        let most = isPaused ? base.tuning.blockedInputLimit / 2 : base.tuning.blockedInputLimit
        if count == 0 { clients.connections[index].flags.remove(.receivesBulk) }
        let mustPause = mayPause && count > (flags.contains(.receivesBulk) ? BulkInput.bytesMin : most)
        guard mustPause != isPaused, !flags.contains(.peerClosed) else { return }
        clients.connections[index].flags.formSymmetricDifference(.receivePaused)
        clients.receiveList.append(
            ReceiveChange(socket: clients.connections[index].socket, isPause: mustPause))
    }
}
