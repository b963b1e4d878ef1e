import Buffers
import Hooks
import Keyspace
import Reactor
import Wire

// Query buffers, and the limits of parsing.
extension Clients {
    /// Bytes of a connection that cannot be executed now. Much at once is part of a large request or of a long pipeline, which
    /// grows into a buffer that has been large before; little goes where it takes little.
    mutating func bufferInput(_ bytes: RawSpan, for index: ConnectionIndex) {
        if !prepareLargeRequest(index, for: bytes.byteCount), bytes.byteCount >= CoreTuning.inputWorthPooling,
            connections[index].queryBuffer.capacity < CoreTuning.inputWorthPooling,
            let buffer = bufferPool.lend()
        {
            connections[index].queryBuffer.move(into: buffer)
        }
        connections[index].queryBuffer.append(bytes)
    }

    /// Receives straight into a connection's query buffer.
    mutating func receive(upTo count: Int, from socket: SocketID, _ ring: inout some RingDriver & ~Copyable)
        -> Int
    {
        _ = prepareLargeRequest(socket.index, for: count)
        return connections[socket.index].queryBuffer.receive(
            upTo: count, from: socket, &ring, pool: &bufferPool)
    }

    /// False unless the connection is in the middle of a request that `requestBuffers` serves.
    @inline(__always)
    private mutating func prepareLargeRequest(_ index: ConnectionIndex, for incoming: Int) -> Bool {
        guard connections[index].parser.awaitedLength >= RequestBuffers.sizes.lowerBound else { return false }
        let missing = connections[index].parser.missingBytes(after: connections[index].queryBuffer.count)
        let mayWait = mayWaitForRoom(index)
        return connections[index].queryBuffer.prepare(
            for: incoming, missing: missing, mayWait: mayWait, from: &requestBuffers)
    }

    /// Gives up the beginning of a request if it still lies at the end of `bytes`, and may be parsed there. Returns its length.
    mutating func dropQueryBuffer(
        ifEndOf bytes: RawSpan, for index: ConnectionIndex, _ base: borrowing CoreBase
    ) -> Int? {
        guard connections[index].flags.isDisjoint(with: .refusing),
            connections[index].queryBuffer.isEnd(of: bytes)
        else { return nil }
        let count = connections[index].queryBuffer.count
        var buffer = ByteBuffer()
        _ = connections[index].queryBuffer.moveOut(to: &buffer)
        recycle(buffered: buffer, base)
        connections[index].parser.reset()
        return count
    }

    /// A small buffer has not come from the pool, which would fill up with its like.
    mutating func recycle(buffered buffer: consuming ByteBuffer, _ base: borrowing CoreBase) {
        guard buffer.capacity >= CoreTuning.inputWorthPooling else { return }
        if RequestBuffers.owns(buffer) {
            let limit = Thresholds(base.tuning.maxMemory, cores: base.coreCount)
            requestBuffers.takeBack(buffer, bytesMax: limit.limit > 0 ? limit.unusedBuffers : .max)
        } else {
            bufferPool.takeBack(buffer, bytesMax: base.tuning.pooledBytesMax)
        }
    }

    /// They are tight before a client has authenticated, and wide for what a primary has accepted.
    @inline(__always)
    func parserLimits(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> RequestParser.Limits {
        let flags = connections[index].flags.intersection([.authenticated, .primaryLink])
        if flags == .authenticated { return base.tuning.parserLimits }
        return flags.contains(.primaryLink)
            ? RequestParser.Limits(maxBulkLength: 512 << 20) : .unauthenticated
    }

    /// Before a client has authenticated, the next request is parsed when this one has been executed: it may lift
    /// the limits that the next one would break. And where this one is likely to block the connection.
    @inline(__always)
    func mustParseSingly(_ index: ConnectionIndex) -> Bool {
        connections[index].flags.intersection([.authenticated, .stepping]) != .authenticated
    }

    mutating func beginMemcachedSession(_ index: ConnectionIndex) {
        connections[index].memcached = MemcachedClient()
    }

    /// Requests of a Memcached client that wait untranslated for the outcome of a login.
    func heldMemcachedBytes(_ index: ConnectionIndex) -> Int {
        guard let client = connections[index].memcached else { return 0 }
        return client.session.holdsRequests ? client.session.pendingBytes : 0
    }
}
