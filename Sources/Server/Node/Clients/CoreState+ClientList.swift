import Access
import Admin
import Commands
import Hooks

// Connections as other clients see them: CLIENT INFO, LIST and KILL.
extension CoreState {
    private typealias Listing = ClientListing<WatchList.Key>

    /// CLIENT INFO
    mutating func clientInfo(_ index: ConnectionIndex) -> Progress {
        let line = Listing.Line(info(of: index), watched: watched(index).keys)
        if !line.watched.isEmpty { return list(index, ClientFilter(id: line.id)) }
        let text = line.text
        connections[index].reply.verbatim(text.span.raw)
        return .goOn
    }

    /// CLIENT LIST
    mutating func clientList(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        filter(index, call).map { list(index, $0) } ?? .goOn
    }

    private mutating func filter(_ index: ConnectionIndex, _ call: borrowing Call) -> ClientFilter? {
        ClientFilter(
            call.arguments, users: tuning.access.users, databaseCount: tuning.databases,
            reply: &connections[index].reply)
    }

    private func passes(_ index: ConnectionIndex, _ filter: ClientFilter) -> Bool {
        filter.matches(traits(of: index)) { info(of: index) }
    }

    private mutating func list(_ index: ConnectionIndex, _ selection: ClientFilter) -> Progress {
        guard node.placement.beginSearch() else { return postpone(index) }
        let spared = selection.sparesAsker ? connections[index].id : nil
        return askAllCores(for: index) { state -> Listing in
            let chosen = state.shownClients.filter {
                state.passes($0, selection) && state.connections[$0].id != spared
            }
            return Listing(
                lines: chosen.map { Listing.Line(state.info(of: $0), watched: state.watched($0).keys) })
        } then: { answers in
            guard let question = Listing.question(after: answers) else { return nil }
            return { Listing(ids: $0.answer(question)) }
        } finish: { [node] answers, reply in
            node.placement.endSearch()
            Listing.write(answers, of: selection, to: &reply)
        }
    }

    private mutating func answer(_ question: Listing.Question) -> Set<UInt64> {
        var ids: Set<UInt64> = []
        switch question {
        case .hasChangedKey(let clients):
            for client in clients {
                for key in client.watched where differs(key) { ids.insert(client.id) }
            }
        case .stillWatches(let clients):
            let keys = Dictionary(uniqueKeysWithValues: clients.map { ($0.id, $0.watched) })
            for index in connections.indices {
                let id = connections[index].id
                if let then = keys[id], watched(index).keys == then { ids.insert(id) }
            }
        }
        return ids
    }

    /// CLIENT KILL
    mutating func clientKill(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard let filter = filter(index, call) else { return .goOn }
        guard node.placement.beginSearch() else { return postpone(index) }
        let (asker, origin) = (connections[index].socket, id)
        // Inside EXEC the client holds keys, so waiting for all writes would deadlock.
        let isExecuting = connections[index].flags.contains(.executing)
        return askAllCores(for: index, settlesWrites: !isExecuting) { state -> Int in
            let matching = state.shownClients.filter { state.passes($0, filter) }
            let killed = matching.map { state.connections[$0].socket }.filter {
                state.id != origin || $0 != asker
            }
            for socket in killed { state.requestClose(socket) }
            return killed.count
        } finish: { state, counts, reply in
            state.node.placement.endSearch()
            // The asker is closed last, after its reply.
            let dies =
                !filter.sparesAsker && state.isCurrent(asker) && state.passes(index, filter)
            if dies { state.closeAfterReply(index) }
            filter.write(killed: counts.reduce(dies ? 1 : 0, +), to: &reply)
        }
    }

    // MARK: Describing

    /// The connections that are in use and not closing.
    private var shownClients: [ConnectionIndex] {
        connections.indices.filter { connections[$0].flags.contains(.counted) }
    }

    /// The connection's line of CLIENT LIST, without its line feed.
    func clientDescription(_ index: ConnectionIndex) -> String { info(of: index).description }

    func peerAddress(_ index: ConnectionIndex) -> String { clientSocket(index).peerAddress }

    private func clientSocket(_ index: ConnectionIndex) -> ClientSocket {
        ClientSocket(
            descriptor: connections[index].descriptor, isUnix: connections[index].flags.contains(.unixSocket))
    }

    private func traits(of index: ConnectionIndex) -> ClientTraits {
        let flags = connections[index].flags
        let kind: ClientKind =
            flags.contains(.primaryLink)
            ? .master
            : flags.contains(.replicaLink) ? .replica : flags.contains(.subscribed) ? .pubsub : .normal
        return ClientTraits(
            id: connections[index].id, kind: kind, userID: isPrimaryLink(index) ? nil : user(of: index).id,
            ageSeconds: connections[index].ageSeconds(at: now), socket: clientSocket(index))
    }

    private func info(of index: ConnectionIndex) -> ClientInfo {
        let (flags, socket, identity) = (
            connections[index].flags, connections[index].socket, connections[index].identity
        )
        let states: [(Connection.Flags, ClientInfo.State)] = [
            (.monitor, .monitor), (.replicaLink, .replica), (.primaryLink, .primary),
            (.subscribed, .subscribed),
            ([.inTransaction, .executing], .inTransaction), (.closingAfterReply, .closingAfterReply),
            (.unixSocket, .unixSocket), (.readOnly, .readOnly), (.noEvict, .noEvict), (.noTouch, .noTouch),
            (.importSource, .importSource),
        ]
        var info = ClientInfo(traits(of: index))
        info.states = states.filter { flags.contains(anyOf: $0.0) }.map(\.1)
        // A client that only waits for other cores does not count as blocked.
        if connections[index].isPaused || connections[index].wait == .keys {
            info.states.append(.blocked)
        }
        info.trackingLetters = tracker(of: index)?.letters ?? ""
        info.redirect = caching.redirect(of: connections[index].socket)
        info.name = identity?.name ?? []
        info.library = (identity?.libraryName ?? [], identity?.libraryVersion ?? [])
        info.user = isPrimaryLink(index) ? nil : user(of: index).nameBytes
        info.idleMillis = now.rawValue - connections[index].lastActiveAt
        (info.database, info.version) = (connections[index].database.number, connections[index].reply.version)
        info.subscriptions.channels = pubsub.subscriptions.count(.channel, of: index)
        info.subscriptions.patterns = pubsub.subscriptions.count(.pattern, of: index)
        info.subscriptions.shardChannels = pubsub.subscriptions.count(.shardChannel, of: index)
        if info.states.contains(.inTransaction) {
            info.queuedCommands = connections[index].transaction?.count ?? 0
        }
        info.lastCommand = flags.contains(.executing) ? "exec" : connections[index].lastCommand.spec?.name
        (info.watchedKeys, info.followsRedirects) = (watched(index).count, flags.contains(.followsRedirects))
        info.isSending = flags.contains(.sending)
        info.queryBuffer = (connections[index].carry.count, connections[index].carry.capacity)
        info.argumentBytes =
            connections[index].order.requestBytes + (blocking.waiters[socket]?.request.bytes.count ?? 0)
        info.transactionBytes = connections[index].transaction?.bytes ?? 0
        info.output = (
            connections[index].outputBytes + replication.lag(of: socket), connections[index].outputCapacity
        )
        info.totalBytes = connections[index].bytes + stateBytes(of: index)
        return info
    }
}

extension Connection {
    /// All memory of it, buffers included.
    var bytes: Int { MemoryLayout<Connection>.stride + bufferBytes }
}
