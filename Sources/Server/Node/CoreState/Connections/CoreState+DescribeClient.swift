import Admin
import Hooks

// A connection as CLIENT LIST and the logs show it.
extension CoreState {

    /// The connection's line of CLIENT LIST, without its line feed.
    package func clientDescription(_ index: ConnectionIndex) -> String { info(of: index).description }

    package func info(of index: ConnectionIndex) -> ClientInfo {
        let (flags, socket, identity) = (
            clients.connections[index].flags, clients.connections[index].socket,
            clients.connections[index].identity
        )
        let states: [(Connection.Flags, ClientInfo.State)] = [
            (.monitor, .monitor), (.replicaLink, .replica), (.primaryLink, .primary),
            (.subscribed, .subscribed),
            ([.inTransaction, .executing], .inTransaction), (.closingAfterReply, .closingAfterReply),
            (.unixSocket, .unixSocket), (.readOnly, .readOnly), (.noEvict, .noEvict), (.noTouch, .noTouch),
            (.importSource, .importSource),
        ]
        var info = ClientInfo(clients.traits(of: index, base))
        info.states = states.filter { flags.contains(anyOf: $0.0) }.map(\.1)
        // A client that only waits for other cores does not count as blocked.
        if clients.connections[index].isPaused || clients.connections[index].wait == .keys {
            info.states.append(.blocked)
        }
        info.trackingLetters = tracker(of: index)?.letters ?? ""
        info.redirect = caching.redirect(of: clients.connections[index].socket)
        info.name = identity?.name ?? []
        info.library = (identity?.libraryName ?? [], identity?.libraryVersion ?? [])
        info.user = clients.isPrimaryLink(index) ? nil : clients.user(of: index, base).nameBytes
        info.idleMillis = base.now.rawValue - clients.connections[index].lastActiveAt
        (info.database, info.version) = (
            clients.connections[index].database.number, clients.connections[index].reply.version
        )
        info.subscriptions.channels = pubsub.subscriptions.count(.channel, of: index)
        info.subscriptions.patterns = pubsub.subscriptions.count(.pattern, of: index)
        info.subscriptions.shardChannels = pubsub.subscriptions.count(.shardChannel, of: index)
        if info.states.contains(.inTransaction) {
            info.queuedCommands = clients.connections[index].transaction?.count ?? 0
        }
        info.lastCommand =
            flags.contains(.executing) ? "exec" : clients.connections[index].lastCommand.spec?.name
        (info.watchedKeys, info.followsRedirects) = (
            clients.watched(index).count, flags.contains(.followsRedirects)
        )
        info.isSending = flags.contains(.sending)
        info.queryBuffer = (
            clients.connections[index].queryBuffer.count, clients.connections[index].queryBuffer.capacity
        )
        info.argumentBytes =
            clients.connections[index].order.requestBytes
            + (blocking.waiters[socket]?.request.bytes.count ?? 0)
        info.transactionBytes = clients.connections[index].transaction?.bytes ?? 0
        info.output = (
            clients.connections[index].outputBytes + replication.lag(of: socket),
            clients.connections[index].outputCapacity
        )
        info.totalBytes = clients.connections[index].bytes + stateBytes(of: index)
        return info
    }

    /// Visits every connection.
    package mutating func countClients() {
        countClientBytes()
        var counts = ReportState.ClientCounts()
        for index in clients.connections.indices where clients.connections[index].flags.contains(.open) {
            counts.inputBufferMax = max(counts.inputBufferMax, clients.connections[index].inputCapacity)
            counts.outputBufferMax = max(counts.outputBufferMax, clients.connections[index].outputCapacity)
            if clients.connections[index].flags.contains(.monitor) { counts.monitors += 1 }
            if clients.connections[index].flags.isSuperset(of: [.replicaLink, .counted]) {
                counts.replicas += 1
            }
            if clients.connections[index].flags.contains(.subscribed) { counts.subscribers += 1 }
            counts.watching.clients += min(1, clients.watched(index).count)
            counts.watching.keys += clients.watched(index).count
            if clients.connections[index].isPaused { counts.paused += 1 }
        }
        control.reports.clients = counts
        control.reports.nextClientCount = base.instant.advanced(
            byNanoseconds: UInt64(clients.connectionCount) * ReportState.reuseNanosPerConnection)
    }
}

extension Connection {
    /// All memory of it, buffers included.
    var bytes: Int { MemoryLayout<Connection>.stride + bufferBytes + pins.byteCount }
}
