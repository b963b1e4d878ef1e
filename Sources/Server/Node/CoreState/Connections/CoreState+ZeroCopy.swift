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
        if !clients.connections[index].flags.contains(.scriptClient), !lending.isHolding { own.shard.loans = [] }
        if own.effects.isOn {
            executeLogged(index, call)
        } else {
            Executor.execute(call, on: &own.shard, reply: &clients.connections[index].reply)
        }
        guard let loans = own.shard.loans.take(), !loans.isEmpty else { return 0 }
        return attach(
            loans.map { LentValue($0, from: base.id, since: start) }, to: index, since: start, isPlainGet: false)
    }

    /// The reply since `start` ends with the frame of a value that this shard has lent. Returns the bytes not copied.
    @inline(never) mutating func attach(_ loan: ValueLoan, to index: ConnectionIndex, since start: Int) -> Int
    {
        let placed = PlacedLoan(loan, frameEnd: clients.connections[index].reply.buffer.count)
        return attach([LentValue(placed, from: base.id, since: start)], to: index, since: start, isPlainGet: true)
    }

    /// The reply since `start` has the frames of values that this shard has lent. Returns the bytes not copied.
    @discardableResult
    mutating func attach(_ lent: [LentValue], to index: ConnectionIndex, since start: Int, isPlainGet: Bool)
        -> Int
    {
        let isNext = clients.connections[index].order.isEmpty
        if !clients.connections[index].reply.isOverLimit {
            if mayAttach(to: index, isSimple: isPlainGet && isNext) {
                if isNext {
                    clients.connections[index].loans.add(lent, at: start)
                } else {
                    clients.connections[index].loans.park(lent, ticket: clients.connections[index].order.nextTicket)
                }
                return lent.byteCount
            }
            var whole = ByteBuffer()
            lent.fill(clients.connections[index].reply.buffer.bytes.from(start), into: &whole)
            clients.connections[index].reply.buffer.truncate(to: start)
            clients.connections[index].reply.buffer.append(whole.bytes)
        }
        own.endLoans(of: lent, &base)
        return 0
    }

    /// Delivers a reply that has the frames of lent values.
    @inline(never) mutating func fulfil(
        _ socket: SocketID, ticket: UInt32, with frames: RawSpan, lent: [LentValue], isPlainGet: Bool
    ) {
        let index = socket.index
        guard clients.isCurrent(socket), clients.connections[index].order.isWanted(ticket) else {
            fulfil(socket, ticket: ticket, with: RawSpan())
            return own.endLoans(of: lent, &base)
        }
        guard mayAttach(to: index, isSimple: isPlainGet && clients.connections[index].order.isNext(ticket)) else {
            var whole = ByteBuffer()
            lent.fill(frames, into: &whole)
            fulfil(socket, ticket: ticket, with: whole.bytes)
            return own.endLoans(of: lent, &base)
        }
        clients.connections[index].loans.park(lent, ticket: ticket)
        clients.connections[index].order.narrowWindow(for: lent.byteCount)
        fulfil(socket, ticket: ticket, with: frames)
    }

    /// False if values have to be copied: the reply may yet be read, moved, replaced or dropped, or is sent in another way.
    /// - Parameter isSimple: it is the reply to a GET, and no other comes before it. `stampede-prefix` may rewrite all others.
    private func mayAttach(to index: ConnectionIndex, isSimple: Bool) -> Bool {
        let copies = clients.connections[index].flags.contains(anyOf: [
            .scriptClient, .replicationLink, .silenced, .tracking, .hasWaitingReads,
            .awaitsReplicas, .dropsOutput, .closing,
        ])
        return !copies && clients.connections[index].wait != .firstAttempt && clients.zeroCopy == nil
            && lending.borrower != .holding && (isSimple || !caching.stampedePrefixes.isOn)
    }

    /// Puts as much of a connection's output into flight as may leave. False if that is nothing.
    /// - Parameter copiesLoans: it has lent values, and the flags of that name. The send then ends behind the first.
    @inline(never) mutating func beginPartialSend(_ index: ConnectionIndex, copiesLoans: Bool) -> Bool {
        if clients.connections[index].flags.contains(.hasWaitingReads) {
            guard beginSendAheadOfWaitingReads(index) else { return false }
        } else {
            let count = own.feedsAOF ? releasable(index) : clients.connections[index].reply.buffer.count
            guard count > 0 else { return false }
            let end = copiesLoans ? min(count, clients.connections[index].loans.firstFrameEnd ?? count) : count
            if clients.connections[index].heldCount > 0 {
                clients.connections[index].heldCount =
                    UInt32(exactly: Int(clients.connections[index].heldCount) + count - end) ?? 0
            }
            clients.connections[index].beginSend(end)
        }
        if copiesLoans { copyLoansInFlight(index) }
        return true
    }

    /// Copies the lent values into the replies that are about to be encrypted or translated.
    private mutating func copyLoansInFlight(_ index: ConnectionIndex) {
        let lent = clients.connections[index].loans.take(before: clients.connections[index].inFlight.count)
        guard !lent.isEmpty else { return }
        var whole = clients.lendBuffer(holding: clients.connections[index].inFlight.count + lent.byteCount)
        lent.fill(clients.connections[index].inFlight.bytes, into: &whole)
        swap(&whole, &clients.connections[index].inFlight)
        clients.bufferPool.takeBack(whole, bytesMax: base.tuning.pooledBytesMax)
        own.endLoans(of: lent, &base)
    }


    @inline(never) mutating func endLoans(_ index: ConnectionIndex, isClosed: Bool) {
        own.endLoans(of: clients.connections[index].loans.endSend(isClosed: isClosed), &base)
    }
}

extension Connection.Flags {
    /// Its output is encrypted or translated, so a lent value is copied when its turn to be sent has come.
    static var copiesLoans: Self { [.tls, .memcached] }
}
