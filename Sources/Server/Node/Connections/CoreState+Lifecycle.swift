import Access
import Admin
import Buffers
import BasicContainers
import Commands
import Glibc
import Hooks
import MemoryBudget
import Reactor
import Service
import Wire

extension Core where Ring: ~Copyable {
    /// A connection came in. It is refused with a sentence when it comes from elsewhere and nobody has set a password.
    /// On a full node it is left to the reserve.
    @inline(never)
    mutating func accepted(_ event: Event) {
        let origin = ListenerIndex(listener: Int(event.count))
        let descriptor = ring.descriptor(of: event.socket)
        if origin == .bus { return state.acceptBusLink(event.socket, descriptor: descriptor) }
        acceptPacing.noteAccepted()
        state.open(event.socket, descriptor: descriptor, through: origin)
        if ListenerIndex.isTLS(Int(event.count)) {
            state.connections[Int(event.socket.slot)].flags.insert(.tls)
        }
        if state.node.connections > state.tuning.maxClients { makeRoom() }
        if state.letIn(Int(event.socket.slot), through: origin) { ring.startReceiving(event.socket) }
    }

    /// The node seems full: those whose peers have left in this very turn go first.
    private mutating func makeRoom() {
        executeBatch()
        for index in state.flushList.indices { state.closeIfDone(slot: Int(state.flushList[index])) }
    }
}

extension CoreState {
    // MARK: Opening

    /// Makes the slot of `socket` a new connection.
    mutating func open(_ socket: SocketID, descriptor: Int32, through listener: ListenerIndex) {
        let slot = Int(socket.slot)
        while connections.count <= slot {
            connections.append(Connection(socket: .none, id: 0, now: 0))
        }
        connections[slot] = Connection(
            socket: socket, descriptor: descriptor, id: node.takeClientID(), now: now.rawValue)
        connections[slot].flags = [.open, .counted]
        logOut(slot)
        if listener == .unix { connections[slot].flags.insert(.unixSocket) }
        if listener == .corePort { connections[slot].flags.insert(.corePort) }
        if listener == .memcached { beginMemcachedSession(slot) }
        connectionCount += 1
        node.clientCount.value.add(1, ordering: .relaxed)
        reportAccepted(slot: slot)
    }

    /// Whether a new connection may stay.
    fileprivate mutating func letIn(_ index: Int, through listener: ListenerIndex) -> Bool {
        let descriptor = connections[index].descriptor
        if admitsLoopbackOnly, listener != .unix, !SocketAddress.isLoopback(peerOf: descriptor) {
            // Who has gone already (a health check that ends with a reset) comes from nowhere: no warning for that.
            if !SocketAddress.hasPeer(descriptor) { admin.excuseRejection() }
            turnAway(index, with: Refusal.protectedMode)
        } else if node.connections <= tuning.maxClients {
            statistics.counters.connectionsAccepted += 1
        } else if listener == .memcached {
            turnAway(index)
        } else {
            uncount(slot: index)
            connections[index].flags.insert(.inReserve)
            follow(
                admin.reserve.enter(connections[index].socket, isLocal: listener == .unix, at: instant), index
            )
            if let surplus = admin.reserve.surplus { turnAway(Int(surplus.slot)) }
        }
        return !connections[index].isLeaving
    }

    // MARK: Beyond maxclients

    /// Before a request of a connection in the reserve. False if it has been turned away.
    mutating func passesReserve(_ index: Int, _ command: CommandID?, _ arguments: Arguments) -> Bool {
        let (client, user) = (connections[index].socket, loggedInUser(of: index))
        if !takesFreePlace(index) {
            follow(admin.reserve.judge(command, arguments, of: client, as: user, at: instant), index)
        }
        return !connections[index].isLeaving
    }

    /// Once a second.
    mutating func reviewReserve() {
        for client in admin.reserve.clients where !connections[Int(client.slot)].isLeaving {
            let (index, user) = (Int(client.slot), loggedInUser(of: Int(client.slot)))
            if !takesFreePlace(index) { follow(admin.reserve.review(client, as: user, at: instant), index) }
        }
    }

    private func loggedInUser(of index: Int) -> User? {
        connections[index].flags.contains(.authenticated) ? user(of: index) : nil
    }

    /// Makes it an ordinary client if the node is no longer full.
    private mutating func takesFreePlace(_ index: Int) -> Bool {
        let isCounted = connections[index].flags.contains(.counted)
        guard node.connections + (isCounted ? 0 : 1) <= tuning.maxClients else { return false }
        follow(.holds(displaced: nil), index)
        leaveReserve(index)
        return true
    }

    mutating func leaveReserve(_ index: Int) {
        if connections[index].flags.remove(.inReserve) != nil {
            admin.reserve.remove(connections[index].socket)
        }
    }

    private mutating func follow(_ verdict: ClientReserve.Verdict, _ index: Int) {
        if verdict == .refused { turnAway(index) }
        guard case .holds(let displaced) = verdict else { return }
        if let displaced { turnAway(Int(displaced.slot)) }
        guard connections[index].flags.insert(.counted).inserted else { return }
        connectionCount += 1
        node.clientCount.value.add(1, ordering: .relaxed)
        statistics.counters.connectionsAccepted += 1
    }

    private mutating func turnAway(
        _ index: Int, with error: StaticString = "ERR max number of clients reached"
    ) {
        statistics.counters.connectionsRejected += 1
        leaveReserve(index)
        uncount(slot: index)
        // One that is busy, or does not read, would keep its descriptor.
        guard connections[index].flags.isDisjoint(with: [.refusing, .executing]),
            connections[index].outputBytes < OutputSize.worthChecking
        else { return requestClose(connections[index].socket) }
        let start = beginReply(slot: index)
        connections[index].reply.error(error)
        endReply(slot: index, since: start)
        closeAfterReply(slot: index)
    }

    // MARK: The end of the input

    /// Answers a protocol error and closes behind the answer.
    mutating func refuse(slot: Int, _ error: ProtocolError) {
        statistics.counters.protocolErrors += 1
        statistics.noteError("ERR")
        let start = beginReply(slot: slot)
        connections[slot].reply.error(error)
        endReply(slot: slot, since: start)
        closeAfterReply(slot: slot)
    }

    /// The peer sends no more. What it asked is still answered; then the connection is closed.
    @inline(never)
    mutating func peerClosed(_ socket: SocketID) {
        let slot = Int(socket.slot)
        guard isCurrent(socket) else { return }
        connections[slot].flags.insert(.peerClosed)
        if connections[slot].flags.contains(.openEnded) { return giveUp(slot: slot) }
        addToFlushList(slot: slot)
    }

    /// The connection is broken: a client that sends, reads nothing and leaves ends like that. Every command that arrived
    /// whole is still executed, up to one that may block for ever; then the connection is closed.
    @inline(never)
    mutating func lost(_ socket: SocketID, whileSending: Bool, errno code: Int32 = 0) {
        let slot = Int(socket.slot)
        guard isCurrent(socket),
            connections[slot].flags.isDisjoint(with: [
                .openEnded, .closing, .closingAfterReply, .replicationLink,
            ])
        else { return requestClose(socket) }
        if whileSending {
            connections[slot].flags.remove(.sending)
            recycleBuffer(slot: slot)
        }
        // After a reset the kernel still delivers what it had received, and then reports the end of the stream.
        let mayReceiveMore = whileSending && (code == EPIPE || code == ECONNRESET)
        if !mayReceiveMore { connections[slot].flags.insert(.peerClosed) }
        stopReplying(slot)
    }

    /// The client has been silent for longer than `timeout`. Commands that waited for it to read run before it is closed.
    mutating func closeForTimeout(_ index: Int) {
        guard connections[index].flags.contains(anyOf: [.throttled, .resuming]), !connections[index].isLeaving
        else {
            return requestClose(connections[index].socket)
        }
        hearNoMore(slot: index)
        stopReplying(index)
    }

    private mutating func stopReplying(_ index: Int) {
        connections[index].dropOutput()
        if connections[index].flags.contains(.throttled) { endThrottle(slot: index) }
        addToFlushList(slot: index)
    }

    /// Blocks a connection until something happens that may never come. If the client leaves, it waits no longer.
    mutating func blockOpenEnded(slot: Int) {
        block(slot: slot)
        connections[slot].flags.insert(.openEnded)
        if connections[slot].flags.contains(.receivePaused) { limitCarry(slot) }
        if connections[slot].flags.contains(.peerClosed) { giveUp(slot: slot) }
    }

    /// What CLIENT PAUSE holds back is forgotten: the same client may have said something newer elsewhere.
    @inline(never)
    private mutating func giveUp(slot: Int) {
        if endWait(of: connections[slot].socket, .clientLeft) { return }
        if cutLeaseWaitShort(slot) { return }
        if replication.cutWaitShort(of: connections[slot].socket) { return }
        if !cutAOFWaitShort(of: connections[slot].socket) { closeAfterReply(slot: slot) }
    }

    // MARK: Closing

    /// Executes nothing more, sends what is to be said, then closes.
    mutating func closeAfterReply(slot: Int) {
        // All of a transaction, or nothing.
        if connections[slot].flags.contains(.executing) {
            connections[slot].flags.insert(.closingAfterExecuting)
            return
        }
        connections[slot].flags.insert(.closingAfterReply)
        connections[slot].carry.removeAll()
        addToFlushList(slot: slot)
    }

    /// Everything said, nothing awaited: close those that were to go then.
    mutating func closeIfDone(slot: Int) {
        let flags = connections[slot].flags
        guard !flags.isDisjoint(with: [.closingAfterReply, .peerClosed]) else { return }
        let isSent = connections[slot].reply.buffer.isEmpty && !flags.contains(.sending)
        let isSilent = (isSent || connections[slot].dropsOutput) && connections[slot].order.isEmpty
        let isBusy = flags.contains(anyOf: .waiting) && !flags.contains(.closingAfterReply)
        if isSilent && !isBusy { requestClose(connections[slot].socket) }
    }

    /// Closes at the end of this turn, whatever is still to be said.
    @inline(never)
    mutating func requestClose(_ socket: SocketID) {
        guard isCurrent(socket), !connections[Int(socket.slot)].flags.contains(.closing) else { return }
        if isPrimaryLink(Int(socket.slot)) { return withReplication { $0.dropPrimaryLink(&$1) } }
        // All of a transaction, or nothing; but nobody hears of it any more.
        if connections[Int(socket.slot)].flags.contains(.executing) {
            connections[Int(socket.slot)].flags.formUnion([.lostWhileExecuting, .replyOff])
            return
        }
        if connections[Int(socket.slot)].flags.contains(.replicaLink) {
            withReplication { replication, _ in replication.closeFeed(on: socket) }
        }
        reportClosed(slot: Int(socket.slot))
        connections[Int(socket.slot)].flags.insert(.closing)
        uncount(slot: Int(socket.slot))
        closeList.append(socket)
        abandonWait(of: socket)
    }

    /// The ring is done with the socket: the slot is free.
    @inline(never)
    mutating func closed(_ socket: SocketID) {
        let slot = Int(socket.slot)
        guard isCurrent(socket) else { return }
        if connections[slot].flags.contains(.monitor) { forgetMonitor(socket) }
        abandonWait(of: socket)
        aof.clientClosed(socket)
        placement.clientClosed(slot)
        endSubscriptions(of: slot)
        endCaching(slot, isClosed: true)
        if replication.isInUse { replication.clientClosed(socket) }
        leaveReserve(slot)
        uncount(slot: slot)
        clientBudget.bytes -= connections[slot].countedBytes
        if connections[slot].countedBytes > 0 { publishClientBytes() }
        forgetTransaction(slot)
        holdZeroCopyBuffer(slot)
        endLoans(slot, isClosed: true)
        connections[slot] = Connection(socket: .none, id: 0, now: 0)
        memory.clientClosed()
    }

    /// Gives up the places behind the last connection when most places are free: they count toward `maxmemory`.
    mutating func trimConnections() {
        guard connections.count > Self.placesKept, connectionCount < connections.count / 2 else { return }
        var used = Self.placesKept
        // Who has gone in this very turn is looked at once more.
        for index in flushList.indices { used = max(used, Int(flushList[index]) + 1) }
        while connections.count > used, connections[connections.count - 1].socket == .none {
            connections.removeLast()
        }
        if connections.capacity > 2 * connections.count {
            connections.reallocate(capacity: connections.count)
        }
    }

    private static var placesKept: Int { 1024 }

    /// The connection makes room for another client: it was refused, or is on its way out.
    mutating func uncount(slot: Int) {
        guard connections[slot].flags.contains(.counted) else { return }
        connections[slot].flags.remove(.counted)
        connectionCount -= 1
        node.clientCount.value.subtract(1, ordering: .relaxed)
    }

    /// The node stops: who is not in the middle of something goes, at the latest when the replies under way have left. A
    /// client that asks again with each of them would else never be idle; one that waits is not heard any more. Who is
    /// paused goes too: behind the last snapshot no write comes.
    mutating func closeIdleConnections() {
        for slot in 0..<connections.count where connections[slot].flags.contains(.open) {
            let flags = connections[slot].flags
            // Replicas stay until they have the last write.
            if flags.contains(.replicaLink) { uncount(slot: slot) }
            guard flags.isDisjoint(with: [.throttled, .closingAfterReply, .replicationLink]) else { continue }
            guard !flags.contains(anyOf: [.blocked, .executing, .resuming]) || flags.contains(.paused) else {
                hearNoMore(slot: slot)
                continue
            }
            let isSilent =
                connections[slot].order.isEmpty && connections[slot].reply.buffer.isEmpty
                && !connections[slot].flags.contains(.sending)
            if isSilent { requestClose(connections[slot].socket) } else { closeAfterReply(slot: slot) }
        }
    }

    /// As if the peer had closed its side: what it has asked is answered, and then it goes.
    private mutating func hearNoMore(slot: Int) {
        guard !connections[slot].flags.contains(.peerClosed) else { return }
        connections[slot].flags.formUnion([.peerClosed, .receivePaused])
        receiveList.append(ReceiveChange(socket: connections[slot].socket, isPause: true))
    }

    /// Whether the slot still belongs to this very connection.
    @inline(__always)
    func isCurrent(_ socket: SocketID) -> Bool {
        let slot = Int(socket.slot)
        return slot < connections.count && connections[slot].socket == socket
    }

    mutating func acceptFailed(errno code: Int32) {
        statistics.counters.acceptsFailed += 1
        statistics.acceptErrnoLast = code
    }

    // MARK: Sending

    /// The client reads a long reply: so much of it has left.
    mutating func sentPart(_ socket: SocketID, byteCount: Int) {
        guard isCurrent(socket) else { return }
        connections[Int(socket.slot)].takenKiB += UInt32(byteCount >> 10)
        statistics.counters.bytesSent &+= UInt64(byteCount & ~1023)
        enforceLimits(Int(socket.slot))
        connections[Int(socket.slot)].lastActiveAt = now.rawValue
    }

    /// The kernel has taken the replies that were in flight.
    @inline(__always)
    mutating func sent(_ socket: SocketID) {
        guard isCurrent(socket) else { return }
        let slot = Int(socket.slot)
        connections[slot].flags.remove(.sending)
        connections[slot].lastActiveAt = now.rawValue
        let rest = connections[slot].sendingBytes - Int(connections[slot].takenKiB) << 10
        statistics.counters.bytesSent &+= UInt64(rest)
        recycleBuffer(slot: slot)
        enforceLimits(slot)
        if connections[slot].flags.contains(.throttled),
            connections[slot].outputBytes < OutputSize.throttled
        {
            endThrottle(slot: slot)
        }
        let hasMore = !connections[slot].reply.buffer.isEmpty
        if hasMore || !connections[slot].flags.isDisjoint(with: [.closingAfterReply, .peerClosed]) {
            addToFlushList(slot: slot)
        }
    }

    /// Puts a connection on the flush list once.
    @inline(__always)
    mutating func addToFlushList(slot: Int) {
        guard !connections[slot].flags.contains(.inFlushList) else { return }
        connections[slot].flags.insert(.inFlushList)
        flushList.append(UInt32(truncatingIfNeeded: slot))
    }

    /// The sent buffer goes to the pool.
    @inline(__always)
    private mutating func recycleBuffer(slot: Int) {
        connections[slot].takenKiB = 0
        if connections[slot].loans.sendingBytes > 0 { endLoans(slot, isClosed: false) }
        if connections[slot].inFlight.isMarked, holdZeroCopyBuffer(slot) { return }
        var buffer = ByteBuffer()
        swap(&buffer, &connections[slot].inFlight)
        bufferPool.takeBack(buffer, bytesMax: tuning.pooledBytesMax)
    }

    /// Lends a reply buffer from the pool to a connection that has none.
    @inline(__always)
    mutating func lendBuffer(slot: Int) {
        guard connections[slot].reply.buffer.capacity == 0, var buffer = bufferPool.lend() else { return }
        swap(&buffer, &connections[slot].reply.buffer)
    }
}
