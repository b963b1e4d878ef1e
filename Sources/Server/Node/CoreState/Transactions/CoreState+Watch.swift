import Commands
import Hooks
import Wire

// WATCH, UNWATCH: states of keys as they are, compared when all keys of the transaction are held.
extension CoreState {
    /// WATCH key ... Its reply stands behind an empty one of each other core that has a key.
    mutating func watch(_ connection: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard !clients.connections[connection].flags.contains(.inTransaction) else {
            clients.connections[connection].reply.error(Refusal.watchInside)
            return .goOn
        }
        var checker: CoreID?
        if cluster.isOn, case .checkedCore(let owner) = cluster.target { checker = owner }
        if checker != nil, usesLoans(connection) { leaveLoan() }
        // What it has written before may still wait for a lock.
        let isBehind = !clients.connections[connection].order.isEmpty
        let hasOwnKey =
            isBehind && (1..<call.arguments.count).contains { base.owner(of: call.arguments[$0]) == base.id }
        let decision = schedule(
            connection, .watch(hasOwnKey: hasOwnKey), hasShards: hasShard(of: base.id, for: connection))
        guard decision != .wait else { return stopUntilAnswered(connection) }
        if let checker { return watch(connection, call, checkedBy: checker, decision) }
        beginWatches(connection, call, decision, isBehind: isBehind)
        clients.connections[connection].reply.ok()
        return .goOn
    }

    mutating func beginWatches(
        _ connection: ConnectionIndex, _ call: borrowing Call, _ decision: Pipeline.Decision, isBehind: Bool
    ) {
        let (transaction, client) = (
            clients.transaction(of: connection, &base), clients.connections[connection].socket
        )
        for index in transaction.watched.add(
            call, of: client, on: base.id, own.shard, owner: { base.owner(of: $0) })
        {
            let watch = transaction.watched.watches[index]
            guard watch.core != base.id, case .send(let permit) = decision else {
                withShard(of: watch.core) { $0.begin(watch) }
                continue
            }
            watch.isAwaited = true
            base.statistics.counters.hops &+= 1
            clients.connections[connection].sentWatch()
            base.outbox.request(
                watch, ticket: clients.connections[connection].order.await(isWanted: false),
                isBehind: isBehind, in: base.outbox.lane(to: watch.core, permit))
        }
    }

    /// Whether a request reads nothing before the client's watches have begun. Otherwise a key could change between a read and a
    /// watch that the client has sent ahead of it.
    func staysBehindWatches(_ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments) -> Bool {
        guard let command, command != .watch, command != .unwatch, command != .multi else { return true }
        let profile = base.commands.profile(of: command)
        guard case .firstKey = profile.route, Int(profile.keys.first) < arguments.count else { return false }
        return caching.copies.table.isEmpty
            && clients.watched(index).awaitsNoCore(but: base.owner(of: arguments[Int(profile.keys.first)]))
    }

    /// A WATCH among the requests of another core.
    mutating func serve(_ watch: Watch, at index: Int, _ body: inout HopBatch.Body, mayWait: Bool) {
        guard mayWait, watch.keys.contains(where: { own.locks.mustQueue(LockKey(hash: $0.hash.rawValue)) })
        else {
            return begin(watch)
        }
        let single = HopBatch(origin: watch.origin)
        single.body.requests.append(body.requests[index])
        single.body.attach(.watch(watch, isBehind: false))
        body.requests[index].asker = .nobody
        // For the whole shard, so that no later read overtakes it.
        own.queue(single, for: nil)
    }

    private mutating func begin(_ watch: Watch) {
        chooseExpiryView(for: [])
        watch.begin(on: &own.shard, at: base.now)
    }

    /// UNWATCH
    mutating func unwatch(_ index: ConnectionIndex) {
        // Inside a transaction what was watched has been looked at, and the transaction goes on.
        if !clients.connections[index].flags.contains(.executing) { forgetTransaction(index) }
        clients.connections[index].reply.ok()
    }

    /// On a core that holds keys of a transaction: whether none of its commands may run.
    mutating func isAborted(_ transaction: Transaction) -> Bool {
        hasChanged(transaction.watched) || isRedirected(transaction)
    }

    /// Whether one of the watched keys that are here is not what it was. That ends the watches.
    mutating func hasChanged(_ watched: WatchList) -> Bool {
        chooseExpiryView(for: [])
        return watched.hasChanged(on: &own.shard, of: base.id, at: base.now)
    }
}
