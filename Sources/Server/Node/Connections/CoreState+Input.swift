import Buffers
import Hooks
import Reactor
import Wire

// A connection's query buffer: filling it, its limits, and where its memory comes from.
extension CoreState {
    /// Notes that bytes came. Returns false if they are for nobody: the connection is being closed.
    @inline(__always)
    mutating func noteReceived(_ socket: SocketID, bytes: Int) -> Bool {
        let index = socket.index
        guard index.offset < connections.count, connections[index].socket == socket,
            !connections[index].flags.contains(.closing)
        else { return false }
        pacing.noteReceived(from: socket)
        connections[index].lastActiveAt = now.rawValue
        if exclusive.stage != .idle { exclusive.noteInput(of: index, at: instant) }
        statistics.counters.bytesReceived &+= UInt64(bytes)
        statistics.counters.receives &+= 1
        return true
    }

    /// A connection that waits or trickles may carry so much and no more.
    mutating func limitCarry(_ index: ConnectionIndex) {
        if isPrimaryLink(index) { return }
        enforceLimits(index)
        let count = connections[index].carry.count
        let flags = connections[index].flags
        if flags.contains(.throttled), !flags.contains(.shared),
            count > max(tuning.blockedCarryLimit, connections[index].outputBytes)
        {
            // What it asks takes more room by now than what it does not read: most replies are shorter than their requests.
            connections[index].patience = UInt32(clamping: (connections[index].outputBytes + count) >> 10)
            return endThrottle(index)
        }
        // While it is blocked the peer's window fills instead. Not so for one that is throttled: many clients write all of a
        // pipeline before they read, and would never get there. Nor while it must be seen whether the client leaves.
        // A proxy reads while it writes, so its shared connection is always paused rather than closed.
        let mayPause =
            flags.contains(.shared)
            ? flags.contains(anyOf: [.waiting, .executing])
            : flags.contains(anyOf: [.blocked, .resuming, .executing])
                && !flags.contains(.throttled) && !connections[index].waitsOpenEnded
        let limit =
            flags.contains(.authenticated)
            ? tuning.queryBufferLimit : CoreTuning.unauthenticatedQueryBufferLimit
        if count > limit, !mayPause {
            statistics.counters.queryBufferLimitDisconnections += 1
            return requestClose(connections[index].socket)
        }
        let isPaused = flags.contains(.receivePaused)
        let most = isPaused ? tuning.blockedCarryLimit / 2 : tuning.blockedCarryLimit
        if count == 0 { connections[index].flags.remove(.receivesBulk) }
        let mustPause = mayPause && count > (flags.contains(.receivesBulk) ? BulkInput.bytesMin : most)
        guard mustPause != isPaused, !flags.contains(.peerClosed) else { return }
        connections[index].flags.formSymmetricDifference(.receivePaused)
        receiveList.append(ReceiveChange(socket: connections[index].socket, isPause: mustPause))
    }

    /// Bytes of a connection that cannot be executed now. Much at once is part of a large request or of a long pipeline, which
    /// grows into a buffer that has been large before; little goes where it takes little.
    mutating func carry(_ bytes: RawSpan, for index: ConnectionIndex) {
        if bytes.byteCount >= CoreTuning.carryWorthPooling,
            connections[index].carry.capacity < CoreTuning.carryWorthPooling, let buffer = bufferPool.lend()
        {
            connections[index].carry.move(into: buffer)
        }
        connections[index].carry.append(bytes)
    }

    /// Receives straight into a connection's query buffer.
    mutating func receive(upTo count: Int, from socket: SocketID, _ ring: inout some RingDriver & ~Copyable)
        -> Int
    {
        connections[socket.index].carry.receive(upTo: count, from: socket, &ring, pool: &bufferPool)
    }

    /// Gives up the beginning of a request if it still lies at the end of `bytes`, and may be parsed there. Returns its length.
    mutating func dropCarry(ifEndOf bytes: RawSpan, for index: ConnectionIndex) -> Int? {
        guard connections[index].flags.isDisjoint(with: .refusing), connections[index].carry.isEnd(of: bytes)
        else { return nil }
        let count = connections[index].carry.count
        var buffer = ByteBuffer()
        _ = connections[index].carry.moveOut(to: &buffer)
        recycle(carried: buffer)
        connections[index].parser.reset()
        return count
    }

    /// A small buffer has not come from the pool, which would fill up with its like.
    mutating func recycle(carried buffer: consuming ByteBuffer) {
        guard buffer.capacity >= CoreTuning.carryWorthPooling else { return }
        bufferPool.takeBack(buffer, bytesMax: tuning.pooledBytesMax)
    }
}
