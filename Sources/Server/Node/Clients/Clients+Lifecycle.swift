import Access
import Bounds
import Buffers
import Glibc
import Hooks
import Reactor
import Wire

// The parts of a connection's life that concern no feature.
extension Clients {
    func loggedInUser(of index: ConnectionIndex, _ base: borrowing CoreBase) -> User? {
        connections[index].flags.contains(.authenticated) ? user(of: index, base) : nil
    }

    mutating func stopReplying(_ index: ConnectionIndex) {
        connections[index].dropOutput()
        if connections[index].flags.contains(.throttled) { endThrottle(index) }
        addToFlushList(index)
    }

    /// Executes nothing more, sends what is to be said, then closes.
    package mutating func closeAfterReply(_ index: ConnectionIndex) {
        if connections[index].leaveAfterReply() { addToFlushList(index) }
    }

    /// Gives up the places behind the last connection when most places are free: they count toward `maxmemory`.
    mutating func trimConnections() {
        guard connections.count > ConnectionTable.placesKept, connectionCount < connections.count / 2 else {
            return
        }
        // Who has gone in this very turn is looked at once more.
        var used = ConnectionTable.placesKept
        for position in flushList.indices { used = max(used, flushList[position].offset + 1) }
        connections.trim(keeping: used)
    }

    /// The connection makes room for another client: it was refused, or is on its way out.
    package mutating func uncount(_ index: ConnectionIndex, _ base: borrowing CoreBase) {
        guard connections[index].giveUpClientPlace() else { return }
        connectionCount -= 1
        base.node.clientCount.value.subtract(1, ordering: .relaxed)
    }

    /// As if the peer had closed its side: what it has asked is answered, and then it goes.
    mutating func hearNoMore(_ index: ConnectionIndex) {
        guard !connections[index].flags.contains(.peerClosed) else { return }
        connections[index].endInput(pausing: true)
        receiveList.append(ReceiveChange(socket: connections[index].socket, isPause: true))
    }

    /// Whether the slot still belongs to this very connection.
    @inline(__always)
    package func isCurrent(_ socket: SocketID) -> Bool {
        let index = socket.index
        return index.offset < connections.count && connections[index].socket == socket
    }

    /// Puts a connection on the flush list once.
    @inline(__always)
    package mutating func addToFlushList(_ index: ConnectionIndex) {
        if connections[index].enterFlushList() { flushList.append(index) }
    }

    /// Lends a reply buffer from the pool to a connection that has none.
    @inline(__always)
    mutating func lendBuffer(_ index: ConnectionIndex) {
        guard connections[index].reply.buffer.capacity == 0, var buffer = bufferPool.lend() else { return }
        swap(&buffer, &connections[index].reply.buffer)
    }

    /// An empty buffer for large replies. A new one has room to spare, so that it fits the next of that size too.
    mutating func lendBuffer(holding byteCount: Int) -> ByteBuffer {
        bufferPool.lend(holding: byteCount) ?? ByteBuffer(capacity: byteCount + (4 << 10))
    }

    /// The replies that it was lent for have come to nothing.
    mutating func takeBackBuffer(of index: ConnectionIndex, _ base: borrowing CoreBase) {
        guard connections[index].reply.buffer.capacity > 0 else { return }
        var buffer = ByteBuffer()
        swap(&buffer, &connections[index].reply.buffer)
        bufferPool.takeBack(buffer, bytesMax: base.tuning.pooledBytesMax)
    }

    /// Whether a client has been silent for longer than `timeout`: not while it waits for us, nor while it reads a long reply at
    /// any reasonable speed.
    func isIdle(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        guard connections[index].flags.isDisjoint(with: [.monitor, .replicationLink, .subscribed]),
            !connections[index].waitsForNode
        else { return false }
        let awaited = min(connections[index].sendingBytes, Self.sentPartBytes)
        let readingSeconds = Int64(awaited / Self.readerBytesPerSecondMin)
        let silence = base.now.rawValue - connections[index].lastActiveAt
        return silence > (base.tuning.timeoutSeconds + readingSeconds) * 1000
    }

    /// Who reads more slowly has gone.
    private static var readerBytesPerSecondMin: Int { Bound.fixed(64 << 10, .promised) }

    /// After so much of a long reply at the latest the ring says that it has left.
    private static var sentPartBytes: Int { Bound.fixed(1 << 20, .notSimulated) }
}
