import Admin
import Commands
import Hooks
import Node

extension CoreState {
    private typealias Listing = ClientListing<WatchList.Key>

    /// CLIENT INFO
    mutating func clientInfo(_ index: ConnectionIndex) -> Progress {
        let line = Listing.Line(info(of: index), watched: clients.watched(index).keys)
        if !line.watched.isEmpty { return list(index, ClientFilter(id: line.id)) }
        let text = line.text
        clients.connections[index].reply.verbatim(text.span.raw)
        return .goOn
    }

    /// CLIENT LIST
    mutating func clientList(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        filter(index, call).map { list(index, $0) } ?? .goOn
    }

    private mutating func filter(_ index: ConnectionIndex, _ call: borrowing Call) -> ClientFilter? {
        let users = base.tuning.access.users
        return ClientFilter(
            call.arguments, userID: { users[$0]?.id }, databaseCount: base.tuning.databases,
            reply: &clients.connections[index].reply)
    }

    private func passes(_ index: ConnectionIndex, _ filter: ClientFilter) -> Bool {
        filter.matches(clients.traits(of: index, base)) { info(of: index) }
    }

    private mutating func list(_ index: ConnectionIndex, _ selection: ClientFilter) -> Progress {
        guard base.node.placement.beginSearch() else { return clients.postpone(index) }
        let spared = selection.sparesAsker ? clients.connections[index].id : nil
        return askAllCores(for: index) { state -> Listing in
            let chosen = state.clients.shown.filter {
                state.passes($0, selection) && state.clients.connections[$0].id != spared
            }
            return Listing(
                lines: chosen.map {
                    Listing.Line(state.info(of: $0), watched: state.clients.watched($0).keys)
                })
        } then: { answers in
            guard let question = Listing.question(after: answers) else { return nil }
            return { Listing(ids: $0.answer(question)) }
        } finish: { [node = base.node] answers, reply in
            node.placement.endSearch()
            Listing.write(answers, of: selection, to: &reply)
        }
    }

    private mutating func answer(_ question: Listing.Question) -> Set<UInt64> {
        var ids: Set<UInt64> = []
        switch question {
        case .hasChangedKey(let lines):
            for client in lines {
                for key in client.watched where own.differs(key, base) { ids.insert(client.id) }
            }
        case .stillWatches(let lines):
            let keys = Dictionary(uniqueKeysWithValues: lines.map { ($0.id, $0.watched) })
            for index in clients.connections.indices {
                let id = clients.connections[index].id
                if let then = keys[id], clients.watched(index).keys == then { ids.insert(id) }
            }
        }
        return ids
    }

    /// CLIENT KILL
    mutating func clientKill(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard let filter = filter(index, call) else { return .goOn }
        guard base.node.placement.beginSearch() else { return clients.postpone(index) }
        let (asker, origin) = (clients.connections[index].socket, base.id)
        // Inside EXEC the client holds keys, so waiting for all writes would deadlock.
        let isExecuting = clients.connections[index].flags.contains(.executing)
        return askAllCores(for: index, settlesWrites: !isExecuting) { state -> Int in
            let matching = state.clients.shown.filter { state.passes($0, filter) }
            let killed = matching.map { state.clients.connections[$0].socket }.filter {
                state.base.id != origin || $0 != asker
            }
            for socket in killed { state.requestClose(socket) }
            return killed.count
        } finish: { state, counts, reply in
            state.base.node.placement.endSearch()
            // The asker is closed last, after its reply.
            let dies =
                !filter.sparesAsker && state.clients.isCurrent(asker) && state.passes(index, filter)
            if dies { state.clients.closeAfterReply(index) }
            filter.write(killed: counts.reduce(dies ? 1 : 0, +), to: &reply)
        }
    }
}
