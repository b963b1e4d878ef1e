import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

extension CoreState {
    /// Runs a call that `pinsValues` for a connection of this core. Returns the bytes not copied.
    @inline(never) mutating func executePinning(
        _ index: ConnectionIndex, _ call: borrowing Call, since start: Int
    )
        -> Int
    {
        // A script reads its replies.
        if !clients.connections[index].flags.contains(.scriptClient) {
            own.shard.pins = []
        }
        if own.effects.isOn {
            executeLogged(index, call)
        } else {
            Executor.execute(call, on: &own.shard, reply: &clients.connections[index].reply)
        }
        return attachPins(
            to: index, since: start,
            isSingleRead: !call.flags.contains(.holdsKeys) && call.command.readsOneValue(call.arguments))
    }

    /// The reply since `start` has the frames of the values in `shard.pins`. Returns the bytes not copied.
    @discardableResult @inline(__always)
    mutating func attachPins(
        to index: ConnectionIndex, since start: Int, isSingleRead: @autoclosure () -> Bool
    ) -> Int {
        guard let pins = own.shard.pins.take(), !pins.isEmpty else { return 0 }
        return attach(
            pins.map { PinnedValue($0, from: own.lender ?? base.id, since: start) }, to: index, since: start,
            isSingleRead: isSingleRead())
    }

    /// The reply since `start` ends with the frame of a value that this shard has pinned. Returns the bytes not copied.
    @inline(never) mutating func attach(_ pin: ValuePin, to index: ConnectionIndex, since start: Int) -> Int {
        let placed = PlacedPin(pin, frameEnd: clients.connections[index].reply.buffer.count)
        return attach(
            [PinnedValue(placed, from: own.lender ?? base.id, since: start)], to: index, since: start,
            isSingleRead: true)
    }

    /// The reply since `start` has the frames of values that this shard has pinned. Returns the bytes not copied.
    @discardableResult
    mutating func attach(
        _ pinned: [PinnedValue], to index: ConnectionIndex, since start: Int, isSingleRead: Bool
    )
        -> Int
    {
        // A reply that `endReply` will drop needs no values.
        guard !clients.connections[index].flags.silencesReply else {
            own.endPins(of: pinned, &base)
            return pinned.byteCount
        }
        let isNext = clients.connections[index].order.isEmpty
        if !clients.connections[index].reply.isOverLimit {
            if mayAttach(to: index, isSimple: isSingleRead && isNext) {
                if isNext {
                    clients.connections[index].pins.add(pinned, at: start)
                } else {
                    clients.connections[index].pins.park(
                        pinned, ticket: clients.connections[index].order.nextTicket)
                }
                return pinned.byteCount
            }
            var whole = ByteBuffer()
            pinned.fill(clients.connections[index].reply.buffer.bytes.from(start), into: &whole)
            clients.connections[index].reply.buffer.truncate(to: start)
            clients.connections[index].reply.buffer.append(whole.bytes)
        }
        own.endPins(of: pinned, &base)
        return 0
    }

    /// Delivers a reply that has the frames of pinned values.
    @inline(never) mutating func fulfil(
        _ socket: SocketID, ticket: UInt32, with frames: RawSpan, pinned: [PinnedValue], isSingleRead: Bool
    ) {
        let index = socket.index
        guard clients.isCurrent(socket), clients.connections[index].order.isWanted(ticket) else {
            fulfil(socket, ticket: ticket, with: RawSpan())
            return own.endPins(of: pinned, &base)
        }
        guard mayAttach(to: index, isSimple: isSingleRead && clients.connections[index].order.isNext(ticket))
        else {
            var whole = ByteBuffer()
            pinned.fill(frames, into: &whole)
            fulfil(socket, ticket: ticket, with: whole.bytes)
            return own.endPins(of: pinned, &base)
        }
        noteSituation(
            "a large reply arrives after CLIENT REPLY has silenced later ones",
            if: clients.connections[index].flags.contains(anyOf: .silenced))
        clients.connections[index].pins.park(pinned, ticket: ticket)
        clients.connections[index].order.narrowWindow(for: pinned.byteCount)
        fulfil(socket, ticket: ticket, with: frames)
    }

    /// False if values have to be copied: the reply may yet be read, moved, replaced or dropped, or is sent in another way.
    /// - Parameter isSimple: it is the reply to a read of one key, and no other comes before it. `stampede-prefix` may rewrite all others.
    private func mayAttach(to index: ConnectionIndex, isSimple: Bool) -> Bool {
        let flags = clients.connections[index].flags
        // Outside EXEC, CLIENT REPLY concerns only later commands: both callers have seen that this reply is wanted.
        let copies =
            flags.contains(anyOf: [
                .scriptClient, .replicationLink, .hasWaitingReads, .awaitsReplicas, .dropsOutput,
                .closing,
            ]) || flags.contains(.executing) && flags.contains(anyOf: .silenced)
        return !copies && clients.connections[index].wait != .firstAttempt
            && (isSimple || !caching.stampedePrefixes.isOn)
    }

    /// Puts as much of a connection's output into flight as may leave. False if that is nothing.
    @inline(never) mutating func beginPartialSend(_ index: ConnectionIndex) -> Bool {
        if clients.connections[index].flags.contains(.hasWaitingReads) {
            return beginSendAheadOfWaitingReads(index)
        }
        let count = releasable(index)
        if count > 0 { clients.connections[index].beginSend(count) }
        return count > 0
    }

    @inline(never) mutating func endPins(_ index: ConnectionIndex, isClosed: Bool) {
        own.endPins(of: clients.connections[index].pins.endSend(isClosed: isClosed), &base)
    }
}

extension CommandID {
    /// Of a request that has pinned a value: whether that is all of its reply.
    func readsOneValue(_ arguments: Arguments) -> Bool {
        self == .mcread ? Stampede.isSingleRead(self, arguments) : self != .mget && self != .exec
    }
}
