import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

extension CoreState {
    /// Runs a call that `lendsValues` for a connection of this core. Returns the bytes not copied.
    @inline(never) mutating func executeLending(
        _ index: ConnectionIndex, _ call: borrowing Call, since start: Int
    )
        -> Int
    {
        // A script reads its replies, and a borrowed shard's loans would be ended on the wrong core.
        if !connections[index].flags.contains(.scriptClient), !lending.isHolding { shard.loans = [] }
        if effects.isOn {
            executeLogged(index, call)
        } else {
            Executor.execute(call, on: &shard, reply: &connections[index].reply)
        }
        guard let loans = shard.loans.take(), !loans.isEmpty else { return 0 }
        return attach(
            loans.map { LentValue($0, from: id, since: start) }, to: index, since: start, isPlainGet: false)
    }

    /// The reply since `start` ends with the frame of a value that this shard has lent. Returns the bytes not copied.
    @inline(never) mutating func attach(_ loan: ValueLoan, to index: ConnectionIndex, since start: Int) -> Int
    {
        let placed = PlacedLoan(loan, frameEnd: connections[index].reply.buffer.count)
        return attach([LentValue(placed, from: id, since: start)], to: index, since: start, isPlainGet: true)
    }

    /// The reply since `start` has the frames of values that this shard has lent. Returns the bytes not copied.
    @discardableResult
    mutating func attach(_ lent: [LentValue], to index: ConnectionIndex, since start: Int, isPlainGet: Bool)
        -> Int
    {
        let isNext = connections[index].order.isEmpty
        if !connections[index].reply.isOverLimit {
            if mayAttach(to: index, isSimple: isPlainGet && isNext) {
                if isNext {
                    connections[index].loans.add(lent, at: start)
                } else {
                    connections[index].loans.park(lent, ticket: connections[index].order.nextTicket)
                }
                return lent.byteCount
            }
            var whole = ByteBuffer()
            lent.fill(connections[index].reply.buffer.bytes.from(start), into: &whole)
            connections[index].reply.buffer.truncate(to: start)
            connections[index].reply.buffer.append(whole.bytes)
        }
        endLoans(of: lent)
        return 0
    }

    /// Delivers a reply that has the frames of lent values.
    @inline(never) mutating func fulfil(
        _ socket: SocketID, ticket: UInt32, with frames: RawSpan, lent: [LentValue], isPlainGet: Bool
    ) {
        let index = socket.index
        guard isCurrent(socket), connections[index].order.isWanted(ticket) else {
            fulfil(socket, ticket: ticket, with: RawSpan())
            return endLoans(of: lent)
        }
        guard mayAttach(to: index, isSimple: isPlainGet && connections[index].order.isNext(ticket)) else {
            var whole = ByteBuffer()
            lent.fill(frames, into: &whole)
            fulfil(socket, ticket: ticket, with: whole.bytes)
            return endLoans(of: lent)
        }
        connections[index].loans.park(lent, ticket: ticket)
        connections[index].order.narrowWindow(for: lent.byteCount)
        fulfil(socket, ticket: ticket, with: frames)
    }

    /// False if values have to be copied: the reply may yet be read, moved, replaced or dropped, or is sent in another way.
    /// - Parameter isSimple: it is the reply to a GET, and no other comes before it. `stampede-prefix` may rewrite all others.
    private func mayAttach(to index: ConnectionIndex, isSimple: Bool) -> Bool {
        let copies = connections[index].flags.contains(anyOf: [
            .scriptClient, .replicationLink, .silenced, .tracking, .hasWaitingReads,
            .awaitsReplicas, .dropsOutput, .closing,
        ])
        return !copies && connections[index].wait != .firstAttempt && zeroCopy == nil
            && lending.borrower != .holding && (isSimple || !caching.stampedePrefixes.isOn)
    }

    /// Puts as much of a connection's output into flight as may leave. False if that is nothing.
    /// - Parameter copiesLoans: it has lent values, and the flags of that name. The send then ends behind the first.
    @inline(never) mutating func beginPartialSend(_ index: ConnectionIndex, copiesLoans: Bool) -> Bool {
        if connections[index].flags.contains(.hasWaitingReads) {
            guard beginSendAheadOfWaitingReads(index) else { return false }
        } else {
            let count = feedsAOF ? releasable(index) : connections[index].reply.buffer.count
            guard count > 0 else { return false }
            let end = copiesLoans ? min(count, connections[index].loans.firstFrameEnd ?? count) : count
            if connections[index].heldCount > 0 {
                connections[index].heldCount =
                    UInt32(exactly: Int(connections[index].heldCount) + count - end) ?? 0
            }
            connections[index].beginSend(end)
        }
        if copiesLoans { copyLoansInFlight(index) }
        return true
    }

    /// Copies the lent values into the replies that are about to be encrypted or translated.
    private mutating func copyLoansInFlight(_ index: ConnectionIndex) {
        let lent = connections[index].loans.take(before: connections[index].inFlight.count)
        guard !lent.isEmpty else { return }
        var whole = lendBuffer(holding: connections[index].inFlight.count + lent.byteCount)
        lent.fill(connections[index].inFlight.bytes, into: &whole)
        swap(&whole, &connections[index].inFlight)
        bufferPool.takeBack(whole, bytesMax: tuning.pooledBytesMax)
        endLoans(of: lent)
    }

    /// An empty buffer for a large reply. A new one has room to spare, so that it fits the next value of that size too.
    mutating func lendBuffer(holding byteCount: Int) -> ByteBuffer {
        bufferPool.lend(holding: byteCount) ?? ByteBuffer(capacity: byteCount + (4 << 10))
    }

    @inline(never) mutating func endLoans(_ index: ConnectionIndex, isClosed: Bool) {
        endLoans(of: connections[index].loans.endSend(isClosed: isClosed))
    }

    mutating func endLoans(of values: some Sequence<LentValue>) {
        for value in values {
            if value.owner == id {
                shard.endLoan(value.loan)
            } else {
                tell(value.owner) { $0.shard.endLoan(value.loan) }
            }
        }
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

extension Connection.Flags {
    /// Its output is encrypted or translated, so a lent value is copied when its turn to be sent has come.
    static var copiesLoans: Self { [.tls, .memcached] }
}
