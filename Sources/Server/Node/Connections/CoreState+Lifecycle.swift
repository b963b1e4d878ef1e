import Access
import Admin
import BasicContainers
import Buffers
import Commands
import Glibc
import Hooks
import Links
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
            state.connections[event.socket.index].flags.insert(.tls)
        }
        if state.node.connections > state.entryRules.maxClients { makeRoom() }
        if state.letIn(event.socket.index, through: origin) { ring.startReceiving(event.socket) }
    }

    /// The node seems full: those whose peers have left in this very turn go first.
    private mutating func makeRoom() {
        executeBatch()
        for index in state.flushList.indices { state.closeIfDone(state.flushList[index]) }
    }
}

extension CoreState {
    // MARK: Opening

    /// Makes the slot of `socket` a new connection.
    mutating func open(_ socket: SocketID, descriptor: Int32, through listener: ListenerIndex) {
        let index = socket.index
        connections.makePlace(index)
        connections[index] = Connection(
            socket: socket, descriptor: descriptor, id: node.takeClientID(), now: now.rawValue)
        connections[index].flags = [.open, .counted]
        logOut(index)
        if listener == .unix { connections[index].flags.insert(.unixSocket) }
        if listener == .corePort { connections[index].flags.insert(.corePort) }
        if listener == .memcached { beginMemcachedSession(index) }
        connectionCount += 1
        node.clientCount.value.add(1, ordering: .relaxed)
        reportAccepted(index)
    }

    /// Whether a new connection may stay.
    fileprivate mutating func letIn(_ index: ConnectionIndex, through listener: ListenerIndex) -> Bool {
        let descriptor = connections[index].descriptor
        if admitsLoopbackOnly, listener != .unix, !SocketAddress.isLoopback(peerOf: descriptor) {
            // Who has gone already (a health check that ends with a reset) comes from nowhere: no warning for that.
            if !SocketAddress.hasPeer(descriptor) { admin.excuseRejection() }
            turnAway(index, with: Refusal.protectedMode)
        } else if node.connections <= entryRules.maxClients {
            statistics.counters.connectionsAccepted += 1
        } else if listener == .memcached {
            turnAway(index)
        } else {
            uncount(index)
            connections[index].flags.insert(.inReserve)
            follow(
                admin.reserve.enter(connections[index].socket, isLocal: listener == .unix, at: instant), index
            )
            if let surplus = admin.reserve.surplus { turnAway(surplus.index) }
        }
        return !connections[index].isLeaving
    }

    // MARK: Beyond maxclients

    /// Before a request of a connection in the reserve. False if it has been turned away.
    mutating func passesReserve(_ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments)
        -> Bool
    {
        let (client, user) = (connections[index].socket, loggedInUser(of: index))
        if !takesFreePlace(index) {
            follow(admin.reserve.judge(command, arguments, of: client, as: user, at: instant), index)
        }
        return !connections[index].isLeaving
    }

    /// Once a second.
    mutating func reviewReserve() {
        for client in admin.reserve.clients where !connections[client.index].isLeaving {
            let (index, user) = (client.index, loggedInUser(of: client.index))
            if !takesFreePlace(index) { follow(admin.reserve.review(client, as: user, at: instant), index) }
        }
    }

    private func loggedInUser(of index: ConnectionIndex) -> User? {
        connections[index].flags.contains(.authenticated) ? user(of: index) : nil
    }

    /// Makes it an ordinary client if the node is no longer full.
    private mutating func takesFreePlace(_ index: ConnectionIndex) -> Bool {
        let isCounted = connections[index].flags.contains(.counted)
        guard node.connections + (isCounted ? 0 : 1) <= entryRules.maxClients else { return false }
        follow(.holds(displaced: nil), index)
        leaveReserve(index)
        return true
    }

    mutating func leaveReserve(_ index: ConnectionIndex) {
        if connections[index].flags.remove(.inReserve) != nil {
            admin.reserve.remove(connections[index].socket)
        }
    }

    private mutating func follow(_ verdict: ClientReserve.Verdict, _ index: ConnectionIndex) {
        if verdict == .refused { turnAway(index) }
        guard case .holds(let displaced) = verdict else { return }
        if let displaced { turnAway(displaced.index) }
        guard connections[index].flags.insert(.counted).inserted else { return }
        connectionCount += 1
        node.clientCount.value.add(1, ordering: .relaxed)
        statistics.counters.connectionsAccepted += 1
    }

    private mutating func turnAway(
        _ index: ConnectionIndex, with error: StaticString = "ERR max number of clients reached"
    ) {
        statistics.counters.connectionsRejected += 1
        leaveReserve(index)
        uncount(index)
        // One that is busy, or does not read, would keep its descriptor.
        guard connections[index].flags.isDisjoint(with: [.refusing, .executing]),
            connections[index].outputBytes < OutputSize.worthChecking
        else { return requestClose(connections[index].socket) }
        let start = beginReply(index)
        connections[index].reply.error(error)
        endReply(index, since: start)
        closeAfterReply(index)
    }

    // MARK: The end of the input

    /// Answers a protocol error and closes behind the answer.
    mutating func refuse(_ index: ConnectionIndex, _ error: ProtocolError) {
        statistics.counters.protocolErrors += 1
        statistics.noteError("ERR")
        let start = beginReply(index)
        connections[index].reply.error(error)
        endReply(index, since: start)
        closeAfterReply(index)
    }

    /// The peer sends no more. What it asked is still answered; then the connection is closed.
    @inline(never)
    mutating func peerClosed(_ socket: SocketID) {
        let index = socket.index
        guard isCurrent(socket) else { return }
        connections[index].flags.insert(.peerClosed)
        if connections[index].waitsOpenEnded { return giveUp(index) }
        addToFlushList(index)
    }

    /// The connection is broken: a client that sends, reads nothing and leaves ends like that. Every command that arrived
    /// whole is still executed, up to one that may block for ever; then the connection is closed.
    @inline(never)
    mutating func lost(_ socket: SocketID, whileSending: Bool, errno code: Int32 = 0) {
        let index = socket.index
        guard isCurrent(socket), !connections[index].waitsOpenEnded,
            connections[index].flags.isDisjoint(with: [
                .closing, .closingAfterReply, .replicationLink,
            ])
        else { return requestClose(socket) }
        if whileSending {
            connections[index].flags.remove(.sending)
            recycleBuffer(index)
        }
        // After a reset the kernel still delivers what it had received, and then reports the end of the stream.
        let mayReceiveMore = whileSending && (code == EPIPE || code == ECONNRESET)
        if !mayReceiveMore { connections[index].flags.insert(.peerClosed) }
        stopReplying(index)
    }

    /// The client has been silent for longer than `timeout`. Commands that waited for it to read run before it is closed.
    mutating func closeForTimeout(_ index: ConnectionIndex) {
        guard connections[index].flags.contains(anyOf: [.throttled, .resuming]), !connections[index].isLeaving
        else {
            return requestClose(connections[index].socket)
        }
        hearNoMore(index)
        stopReplying(index)
    }

    private mutating func stopReplying(_ index: ConnectionIndex) {
        connections[index].dropOutput()
        if connections[index].flags.contains(.throttled) { endThrottle(index) }
        addToFlushList(index)
    }

    // MARK: Closing

    /// Executes nothing more, sends what is to be said, then closes.
    mutating func closeAfterReply(_ index: ConnectionIndex) {
        // All of a transaction, or nothing.
        if connections[index].flags.contains(.executing) {
            connections[index].afterExec = max(connections[index].afterExec, .closesAfterReply)
            return
        }
        connections[index].flags.insert(.closingAfterReply)
        connections[index].carry.removeAll()
        addToFlushList(index)
    }

    /// Everything said, nothing awaited: close those that were to go then.
    mutating func closeIfDone(_ index: ConnectionIndex) {
        let flags = connections[index].flags
        guard !flags.isDisjoint(with: [.closingAfterReply, .peerClosed]) else { return }
        let isSent = connections[index].reply.buffer.isEmpty && !flags.contains(.sending)
        let isSilent = (isSent || connections[index].dropsOutput) && connections[index].order.isEmpty
        let isBusy = flags.contains(anyOf: .waiting) && !flags.contains(.closingAfterReply)
        if isSilent && !isBusy { requestClose(connections[index].socket) }
    }

    /// Closes at the end of this turn, whatever is still to be said.
    @inline(never)
    mutating func requestClose(_ socket: SocketID) {
        guard isCurrent(socket), !connections[socket.index].flags.contains(.closing) else { return }
        if isPrimaryLink(socket.index) { return withReplication { $0.dropPrimaryLink(&$1) } }
        // All of a transaction, or nothing; but nobody hears of it any more.
        if connections[socket.index].flags.contains(.executing) {
            connections[socket.index].afterExec = .closes
            connections[socket.index].flags.insert(.replyOff)
            return
        }
        if connections[socket.index].flags.contains(.replicaLink) {
            withReplication { replication, _ in replication.closeFeed(on: socket) }
        }
        reportClosed(socket.index)
        connections[socket.index].flags.insert(.closing)
        uncount(socket.index)
        closeList.append(socket)
        abandonWait(of: socket)
    }

    /// The ring is done with the socket: the slot is free.
    @inline(never)
    mutating func closed(_ socket: SocketID) {
        let index = socket.index
        guard isCurrent(socket) else { return }
        if connections[index].flags.contains(.monitor) { forgetMonitor(socket) }
        abandonWait(of: socket)
        aof.clientClosed(socket)
        placement.clientClosed(index.offset)
        endSubscriptions(of: index)
        endCaching(index, isClosed: true)
        if replication.isInUse { replication.clientClosed(socket) }
        leaveReserve(index)
        uncount(index)
        clientBudget.bytes -= connections[index].countedBytes
        if connections[index].countedBytes > 0 { publishClientBytes() }
        forgetTransaction(index)
        settleDependencies(index, isClosed: true)
        holdZeroCopyBuffer(index)
        endLoans(index, isClosed: true)
        connections[index] = Connection(socket: .none, id: 0, now: 0)
        memory.clientClosed()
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
    mutating func uncount(_ index: ConnectionIndex) {
        guard connections[index].flags.contains(.counted) else { return }
        connections[index].flags.remove(.counted)
        connectionCount -= 1
        node.clientCount.value.subtract(1, ordering: .relaxed)
    }

    /// The node stops: who is not in the middle of something goes, at the latest when the replies under way have left. A
    /// client that asks again with each of them would else never be idle; one that waits is not heard any more. Who is
    /// paused goes too: behind the last snapshot no write comes.
    mutating func closeIdleConnections() {
        for index in connections.indices where connections[index].flags.contains(.open) {
            let flags = connections[index].flags
            // Replicas stay until they have the last write.
            if flags.contains(.replicaLink) { uncount(index) }
            guard flags.isDisjoint(with: [.throttled, .closingAfterReply, .replicationLink]) else { continue }
            guard !flags.contains(anyOf: [.blocked, .executing, .resuming]) || connections[index].isPaused
            else {
                hearNoMore(index)
                continue
            }
            let isSilent =
                connections[index].order.isEmpty && connections[index].reply.buffer.isEmpty
                && !connections[index].flags.contains(.sending)
            if isSilent { requestClose(connections[index].socket) } else { closeAfterReply(index) }
        }
    }

    /// As if the peer had closed its side: what it has asked is answered, and then it goes.
    private mutating func hearNoMore(_ index: ConnectionIndex) {
        guard !connections[index].flags.contains(.peerClosed) else { return }
        connections[index].flags.formUnion([.peerClosed, .receivePaused])
        receiveList.append(ReceiveChange(socket: connections[index].socket, isPause: true))
    }

    /// Whether the slot still belongs to this very connection.
    @inline(__always)
    func isCurrent(_ socket: SocketID) -> Bool {
        let index = socket.index
        return index.offset < connections.count && connections[index].socket == socket
    }

    mutating func acceptFailed(errno code: Int32) {
        statistics.counters.acceptsFailed += 1
        statistics.acceptErrnoLast = code
    }

    // MARK: Sending

    /// The client reads a long reply: so much of it has left.
    mutating func sentPart(_ socket: SocketID, byteCount: Int) {
        guard isCurrent(socket) else { return }
        connections[socket.index].takenKiB += UInt32(byteCount >> 10)
        statistics.counters.bytesSent &+= UInt64(byteCount & ~1023)
        enforceLimits(socket.index)
        connections[socket.index].lastActiveAt = now.rawValue
    }

    /// The kernel has taken the replies that were in flight.
    @inline(__always)
    mutating func sent(_ socket: SocketID) {
        guard isCurrent(socket) else { return }
        let index = socket.index
        connections[index].flags.remove(.sending)
        connections[index].lastActiveAt = now.rawValue
        let rest = connections[index].sendingBytes - Int(connections[index].takenKiB) << 10
        statistics.counters.bytesSent &+= UInt64(rest)
        recycleBuffer(index)
        enforceLimits(index)
        if connections[index].flags.contains(.throttled),
            connections[index].outputBytes < OutputSize.throttled
        {
            endThrottle(index)
        }
        let hasMore = !connections[index].reply.buffer.isEmpty
        if hasMore || !connections[index].flags.isDisjoint(with: [.closingAfterReply, .peerClosed]) {
            addToFlushList(index)
        }
    }

    /// Puts a connection on the flush list once.
    @inline(__always)
    mutating func addToFlushList(_ index: ConnectionIndex) {
        guard !connections[index].flags.contains(.inFlushList) else { return }
        connections[index].flags.insert(.inFlushList)
        flushList.append(index)
    }

    /// The sent buffer goes to the pool.
    @inline(__always)
    private mutating func recycleBuffer(_ index: ConnectionIndex) {
        connections[index].takenKiB = 0
        if connections[index].loans.sendingBytes > 0 { endLoans(index, isClosed: false) }
        if connections[index].inFlight.isMarked, holdZeroCopyBuffer(index) { return }
        var buffer = ByteBuffer()
        swap(&buffer, &connections[index].inFlight)
        bufferPool.takeBack(buffer, bytesMax: tuning.pooledBytesMax)
    }

    /// Lends a reply buffer from the pool to a connection that has none.
    @inline(__always)
    mutating func lendBuffer(_ index: ConnectionIndex) {
        guard connections[index].reply.buffer.capacity == 0, var buffer = bufferPool.lend() else { return }
        swap(&buffer, &connections[index].reply.buffer)
    }
}
