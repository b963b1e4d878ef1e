import Buffers
import Hooks
import Keyspace
import Reactor
import Wire

extension CoreState {
    /// The connection's reply buffer ends with the frame of a value that this shard has lent. Returns the bytes not copied.
    @inline(never) mutating func attach(_ loan: ValueLoan, to index: ConnectionIndex) -> Int {
        let value = LentValue(loan, from: id)
        if connections[index].order.isEmpty, attach(value, to: index, frameBytes: 0) { return loan.byteCount }
        value.fillFrame(endingIn: &connections[index].reply.buffer)
        endLoan(of: value)
        return 0
    }

    /// Delivers the reply to a request of a batch. False if its value is not lent.
    @inline(never) mutating func deliverLoan(
        _ request: Int, of body: borrowing HopBatch.Body, to socket: SocketID, _ ticket: UInt32
    ) -> Bool {
        guard let value = body.loans[request] else { return false }
        let (index, frame) = (socket.index, body.reply(request))
        let isNext = isCurrent(socket) && connections[index].order.isNext(ticket)
        if isNext, attach(value, to: index, frameBytes: frame.byteCount) {
            connections[index].order.narrowWindow(for: value.loan.byteCount)
            fulfil(socket, ticket: ticket, with: frame)
        } else {
            let reply = value.reply(in: frame)
            fulfil(socket, ticket: ticket, with: reply.bytes)
            endLoan(of: value)
        }
        return true
    }

    /// False if the value has to be copied: the reply may yet be read, moved, replaced or dropped, or is sent in another way.
    private mutating func attach(_ value: LentValue, to index: ConnectionIndex, frameBytes: Int) -> Bool {
        let copies = connections[index].flags.contains(anyOf: [
            .tls, .memcached, .scriptClient, .replicationLink, .silenced, .executing, .attempting, .tracking,
            .hasWaitingReads, .awaitsReplicas, .dropsOutput, .closing,
        ])
        guard !copies, zeroCopy == nil, handOver.borrower != .holding else { return false }
        connections[index].loans.add(value, frameEnd: connections[index].reply.buffer.count + frameBytes)
        return true
    }

    @inline(never) mutating func endLoans(_ index: ConnectionIndex, isClosed: Bool) {
        for value in connections[index].loans.endSend(isClosed: isClosed) { endLoan(of: value) }
    }

    private mutating func endLoan(of value: LentValue) {
        if value.owner == id { return shard.endLoan(value.loan) }
        tell(value.owner) { $0.shard.endLoan(value.loan) }
    }

    /// Prepares a zero-copy send of the connection's replies in flight. Returns false if they have to be copied.
    @inline(never)
    mutating func offerZeroCopy(_ index: ConnectionIndex) -> Bool {
        guard let zeroCopy, connections[index].flags.isDisjoint(with: [.tls, .unixSocket]) else {
            return false
        }
        reclaimZeroCopyBuffers()
        return zeroCopy.offer(&connections[index].inFlight)
    }

    /// Call before the connection's buffer in flight is reused or freed. Returns whether the buffer was taken.
    @inline(never) @discardableResult
    mutating func holdZeroCopyBuffer(_ index: ConnectionIndex) -> Bool {
        zeroCopy?.holdIfInUse(&connections[index].inFlight) ?? false
    }

    mutating func reclaimZeroCopyBuffers() {
        zeroCopy?.reclaim(into: &bufferPool, bytesMax: tuning.pooledBytesMax)
    }

    /// Call when the event loop has ended.
    mutating func abandonZeroCopyBuffers() {
        guard let zeroCopy else { return }
        for index in connections.indices { holdZeroCopyBuffer(index) }
        zeroCopy.keepUntilExit()
    }
}
