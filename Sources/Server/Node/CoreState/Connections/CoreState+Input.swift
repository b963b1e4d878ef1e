import Buffers
import Hooks
import MemoryBudget
import Reactor
import Wire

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
        if exclusive.stage != .idle {
            exclusive.noteInput(
                of: index, behind: clients.connections[index].queryBuffer.count, at: base.instant)
        }
        base.statistics.counters.bytesReceived &+= UInt64(bytes)
        base.statistics.counters.receives &+= 1
        return true
    }

    /// A connection that waits or trickles may buffer so much and no more.
    mutating func limitQueryBuffer(_ index: ConnectionIndex) {
        if clients.isPrimaryLink(index) { return }
        enforceLimits(index)
        if clients.flight.isOn || clients.connections[index].flags.contains(.holdsBudget) {
            clients.admitUpload(index, &base)
            clients.countFlight(index)
        }
        let flags = clients.connections[index].flags
        let count =
            clients.connections[index].queryBuffer.count
            + (flags.contains(.memcached) ? clients.heldMemcachedBytes(index) : 0)
        let output = clients.connections[index].outputBytes
        let verdict = InputVerdict(
            flags, waitsOpenEnded: clients.connections[index].waitsOpenEnded, input: count, output: output,
            pausesAbove: clients.flightLooks.isShort
                ? min(FlightBudget.allowance, base.tuning.blockedInputLimit) : base.tuning.blockedInputLimit,
            closesAbove: flags.contains(.authenticated)
                ? clients.inputBytesMax(index, base) : BeforeLogin.inputBytesMax)
        if count == 0 { clients.connections[index].usedUpInput() }
        switch verdict {
        case .unchanged: break
        case .pauseReceiving, .resumeReceiving:
            let change = clients.connections[index].changeReceiving(isPause: verdict == .pauseReceiving)
            clients.receiveList.append(change)
        case .close:
            base.statistics.counters.queryBufferLimitDisconnections += 1
            requestClose(clients.connections[index].socket)
        case .endThrottle:
            clients.connections[index].patience = UInt32(clamping: (output + count) >> 10)
            clients.endThrottle(index)
        }
    }
}
