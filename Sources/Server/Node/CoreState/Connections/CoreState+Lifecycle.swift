import Admin
import Buffers
import Commands
import Glibc
import Hooks
import Links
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
            state.clients.connections[event.socket.index].beginTLS()
            if state.base.tuning.tls.userField != nil, let names = ring.peerNames(of: event.socket) {
                state.logIn(event.socket.index, byCertificate: names)
            }
        }
        if state.base.node.connections > state.entryRules.maxClients { makeRoom() }
        if state.letIn(event.socket.index, through: origin) { ring.startReceiving(event.socket) }
    }

    /// The node seems full: those whose peers have left in this very turn go first.
    private mutating func makeRoom() {
        executeBatch()
        for index in state.clients.flushList.indices { state.closeIfDone(state.clients.flushList[index]) }
    }
}

extension CoreState {
    // MARK: Opening

    /// Makes the slot of `socket` a new connection.
    package mutating func open(_ socket: SocketID, descriptor: Int32, through listener: ListenerIndex) {
        let index = socket.index
        clients.connections.makePlace(index)
        clients.connections[index] = Connection(
            socket: socket, descriptor: descriptor, id: base.node.takeClientID(), now: base.now.rawValue)
        let origin: Connection.Origin =
            switch listener {
            case .unix: .unixSocket
            case .corePort: .corePort
            case .memcached: .memcached
            case .memcachedUnix: .memcachedUnixSocket
            default: .mainPort
            }
        clients.connections[index].open(through: origin)
        logOut(index)
        if listener.isMemcached { clients.beginMemcachedSession(index) }
        clients.connectionCount += 1
        base.node.clientCount.value.add(1, ordering: .relaxed)
        clients.reportAccepted(index, base)
    }

    /// Whether a new connection may stay.
    fileprivate mutating func letIn(_ index: ConnectionIndex, through listener: ListenerIndex) -> Bool {
        let descriptor = clients.connections[index].descriptor
        let isGuarded = !listener.isUnix && (listener != .memcached || base.tuning.protectsMemcachedPort)
        if admitsLoopbackOnly, isGuarded, !SocketAddress.isLoopback(peerOf: descriptor) {
            // Who has gone already (a health check that ends with a reset) comes from nowhere: no warning for that.
            if !SocketAddress.hasPeer(descriptor) { admin.excuseRejection() }
            turnAway(index, with: Refusal.protectedMode)
        } else if base.node.connections <= entryRules.maxClients {
            base.statistics.counters.connectionsAccepted += 1
        } else if listener.isMemcached {
            turnAway(index)
        } else {
            clients.uncount(index, base)
            clients.connections[index].enterReserve()
            follow(
                admin.reserve.enter(
                    clients.connections[index].socket, isLocal: listener == .unix, at: base.instant), index
            )
            if let surplus = admin.reserve.surplus { turnAway(surplus.index) }
        }
        return !clients.connections[index].isLeaving
    }

    // MARK: Beyond maxclients

    /// Before a request of a connection in the reserve. False if it has been turned away.
    mutating func passesReserve(_ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments)
        -> Bool
    {
        let (client, user) = (clients.connections[index].socket, clients.loggedInUser(of: index, base))
        if !takesFreePlace(index) {
            follow(admin.reserve.judge(command, arguments, of: client, as: user, at: base.instant), index)
        }
        return !clients.connections[index].isLeaving
    }

    /// Once a second.
    mutating func reviewReserve() {
        for client in admin.reserve.clients where !clients.connections[client.index].isLeaving {
            let (index, user) = (client.index, clients.loggedInUser(of: client.index, base))
            if !takesFreePlace(index) {
                follow(admin.reserve.review(client, as: user, at: base.instant), index)
            }
        }
    }

    /// Makes it an ordinary client if the node is no longer full.
    private mutating func takesFreePlace(_ index: ConnectionIndex) -> Bool {
        let isCounted = clients.connections[index].flags.contains(.counted)
        guard base.node.connections + (isCounted ? 0 : 1) <= entryRules.maxClients else { return false }
        follow(.holds(displaced: nil), index)
        leaveReserve(index)
        return true
    }

    package mutating func leaveReserve(_ index: ConnectionIndex) {
        if clients.connections[index].leaveReserve() {
            admin.reserve.remove(clients.connections[index].socket)
        }
    }

    private mutating func follow(_ verdict: ClientReserve.Verdict, _ index: ConnectionIndex) {
        if verdict == .refused { turnAway(index) }
        guard case .holds(let displaced) = verdict else { return }
        if let displaced { turnAway(displaced.index) }
        guard clients.connections[index].takeClientPlace() else { return }
        clients.connectionCount += 1
        base.node.clientCount.value.add(1, ordering: .relaxed)
        base.statistics.counters.connectionsAccepted += 1
    }

    private mutating func turnAway(
        _ index: ConnectionIndex, with error: StaticString = "ERR max number of clients reached"
    ) {
        base.statistics.counters.connectionsRejected += 1
        leaveReserve(index)
        clients.uncount(index, base)
        // One that is busy, or does not read, would keep its descriptor.
        guard clients.connections[index].flags.isDisjoint(with: [.refusing, .executing]),
            clients.connections[index].outputBytes < OutputSize.worthChecking
        else { return requestClose(clients.connections[index].socket) }
        let start = clients.beginReply(index)
        clients.connections[index].reply.error(error)
        endReply(index, since: start)
        clients.closeAfterReply(index)
    }

    // MARK: The end of the input

    /// Answers a protocol error and closes behind the answer.
    mutating func refuse(_ index: ConnectionIndex, _ error: ProtocolError) {
        base.statistics.counters.protocolErrors += 1
        base.statistics.noteError("ERR")
        let start = clients.beginReply(index)
        clients.connections[index].reply.error(error)
        endReply(index, since: start)
        clients.closeAfterReply(index)
    }

    /// The peer sends no more. What it asked is still answered; then the connection is closed.
    @inline(never)
    mutating func peerClosed(_ socket: SocketID) {
        let index = socket.index
        guard clients.isCurrent(socket) else { return }
        clients.connections[index].endInput()
        if clients.connections[index].waitsOpenEnded { return giveUp(index) }
        clients.addToFlushList(index)
    }

    /// The connection is broken: a client that sends, reads nothing and leaves ends like that. Every command that arrived
    /// whole is still executed, up to one that may block for ever; then the connection is closed.
    @inline(never)
    mutating func lost(_ socket: SocketID, whileSending: Bool, errno code: Int32 = 0) {
        let index = socket.index
        guard clients.isCurrent(socket), !clients.connections[index].waitsOpenEnded,
            clients.connections[index].flags.isDisjoint(with: [
                .closing, .closingAfterReply, .replicationLink,
            ])
        else { return requestClose(socket) }
        if whileSending {
            clients.connections[index].endSend()
            recycleBuffer(index)
        }
        // After a reset the kernel still delivers what it had received, and then reports the end of the stream.
        let mayReceiveMore = whileSending && (code == EPIPE || code == ECONNRESET)
        if !mayReceiveMore { clients.connections[index].endInput() }
        clients.stopReplying(index)
    }

    /// The client has been silent for too long. Commands that waited for it to read run before it is closed.
    mutating func closeForTimeout(_ index: ConnectionIndex) {
        guard clients.connections[index].flags.contains(anyOf: [.throttled, .resuming]),
            !clients.connections[index].isLeaving
        else {
            return requestClose(clients.connections[index].socket)
        }
        clients.hearNoMore(index)
        clients.stopReplying(index)
    }

    // MARK: Closing

    /// Everything said, nothing awaited: close those that were to go then.
    mutating func closeIfDone(_ index: ConnectionIndex) {
        let flags = clients.connections[index].flags
        guard !flags.isDisjoint(with: [.closingAfterReply, .peerClosed]) else { return }
        let isSent = clients.connections[index].reply.buffer.isEmpty && !flags.contains(.sending)
        let isSilent =
            (isSent || clients.connections[index].dropsOutput) && clients.connections[index].order.isEmpty
        let isBusy = flags.contains(anyOf: .waiting) && !flags.contains(.closingAfterReply)
        if isSilent && !isBusy { requestClose(clients.connections[index].socket) }
    }

    /// Closes at the end of this turn, whatever is still to be said.
    @inline(never)
    package mutating func requestClose(_ socket: SocketID) {
        guard clients.isCurrent(socket), !clients.connections[socket.index].flags.contains(.closing) else {
            return
        }
        if clients.isPrimaryLink(socket.index) { return withReplication { $0.dropPrimaryLink(&$1) } }
        if clients.connections[socket.index].flags.contains(.executing) {
            return clients.connections[socket.index].closeAfterExec()
        }
        if clients.connections[socket.index].flags.contains(.replicaLink) {
            withReplication { replication, _ in replication.closeFeed(on: socket) }
        }
        clients.reportClosed(socket.index, base)
        clients.connections[socket.index].beginClosing()
        clients.uncount(socket.index, base)
        clients.closeList.append(socket)
        abandonWait(of: socket)
    }

    /// The ring is done with the socket: the slot is free.
    @inline(never)
    package mutating func closed(_ socket: SocketID) {
        let index = socket.index
        guard clients.isCurrent(socket) else { return }
        if clients.connections[index].flags.contains(.monitor) { forgetMonitor(socket) }
        abandonWait(of: socket)
        aof.clientClosed(socket)
        placement.clientClosed(index.offset)
        endSubscriptions(of: index)
        endCaching(index, isClosed: true)
        if replication.isInUse { replication.clientClosed(socket) }
        leaveReserve(index)
        clients.uncount(index, base)
        clients.clientBudget.bytes -= clients.connections[index].countedBytes
        if clients.connections[index].countedBytes > 0 { clients.publishClientBytes(base) }
        forgetTransaction(index)
        releaseMessages(of: index, before: nil)
        endPins(index, isClosed: true)
        if clients.connections[index].flags.contains(.holdsBudget) { clients.leaveFlight(index) }
        clients.connections[index] = Connection(socket: .none, id: 0, now: 0)
    }

    /// The node stops: who is not in the middle of something goes, at the latest when the replies under way have left. A
    /// client that asks again with each of them would else never be idle; one that waits is not heard any more. Who is
    /// paused goes too: behind the last snapshot no write comes.
    mutating func closeIdleConnections() {
        for index in clients.connections.indices where clients.connections[index].flags.contains(.open) {
            let flags = clients.connections[index].flags
            // Replicas stay until they have the last write.
            if flags.contains(.replicaLink) { clients.uncount(index, base) }
            guard flags.isDisjoint(with: [.throttled, .closingAfterReply, .replicationLink]) else { continue }
            guard
                !flags.contains(anyOf: [.blocked, .executing, .resuming])
                    || clients.connections[index].isPaused
            else {
                clients.hearNoMore(index)
                continue
            }
            let isSilent =
                clients.connections[index].order.isEmpty && clients.connections[index].reply.buffer.isEmpty
                && !clients.connections[index].flags.contains(.sending)
            if isSilent {
                requestClose(clients.connections[index].socket)
            } else {
                clients.closeAfterReply(index)
            }
        }
    }

    mutating func acceptFailed(errno code: Int32) {
        base.statistics.counters.acceptsFailed += 1
        base.statistics.acceptErrnoLast = code
    }

    // MARK: Sending

    /// The client reads a long reply: so much of it has left.
    mutating func sentPart(_ socket: SocketID, byteCount: Int) {
        guard clients.isCurrent(socket) else { return }
        clients.connections[socket.index].takenKiB += UInt32(byteCount >> 10)
        base.statistics.counters.bytesSent &+= UInt64(byteCount & ~1023)
        enforceLimits(socket.index)
        clients.connections[socket.index].lastActiveAt = base.now.rawValue
    }

    /// The kernel has taken the replies that were in flight.
    @inline(__always)
    mutating func sent(_ socket: SocketID) {
        guard clients.isCurrent(socket) else { return }
        let index = socket.index
        clients.connections[index].endSend()
        clients.connections[index].lastActiveAt = base.now.rawValue
        let rest = clients.connections[index].sendingBytes - Int(clients.connections[index].takenKiB) << 10
        base.statistics.counters.bytesSent &+= UInt64(rest)
        recycleBuffer(index)
        enforceLimits(index)
        if clients.connections[index].flags.contains(anyOf: [.throttled, .holdsBudget]) {
            sentLargeOutput(index)
        }
        let hasMore = !clients.connections[index].reply.buffer.isEmpty
        if hasMore || !clients.connections[index].flags.isDisjoint(with: [.closingAfterReply, .peerClosed]) {
            clients.addToFlushList(index)
        }
    }

    @inline(never)
    private mutating func sentLargeOutput(_ index: ConnectionIndex) {
        if clients.connections[index].flags.contains(.holdsBudget) { recountFlight(index) }
        if clients.connections[index].flags.contains(.throttled),
            clients.connections[index].outputBytes < OutputSize.throttled
        {
            clients.endThrottle(index)
        }
    }

    /// The sent buffer goes to the pool.
    @inline(__always)
    private mutating func recycleBuffer(_ index: ConnectionIndex) {
        clients.connections[index].takenKiB = 0
        if clients.connections[index].pins.sendingBytes > 0 { endPins(index, isClosed: false) }
        var buffer = ByteBuffer()
        swap(&buffer, &clients.connections[index].inFlight)
        clients.bufferPool.takeBack(buffer, bytesMax: base.tuning.pooledBytesMax)
    }
}
