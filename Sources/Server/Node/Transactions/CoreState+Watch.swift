import Cluster
import Commands
import Hooks
import Keyspace
import Wire

extension Connection.Flags {
    /// Another core may not have begun a watch of it yet: later commands must not read elsewhere before it has.
    static var awaitsWatch: Self { Self(.awaitsWatch) }
}

// WATCH, UNWATCH: states of keys as they are, compared when all keys of the transaction are held.
extension CoreState {
    /// WATCH key ... Its reply stands behind an empty one of each other core that has a key.
    mutating func watch(_ connection: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard !connections[connection].flags.contains(.inTransaction) else {
            connections[connection].reply.error(Refusal.watchInside)
            return .goOn
        }
        if cluster.isOn, case .checkedCore(let owner) = cluster.target {
            return watch(connection, call, checkedBy: owner)
        }
        // What it has written before may still wait for a lock.
        let isBehind = !connections[connection].order.isEmpty
        if isBehind, !mayAwaitMore(connection) || isLocked(call) { return stopUntilAnswered(connection) }
        beginWatches(connection, call, isBehind: isBehind)
        connections[connection].reply.ok()
        return .goOn
    }

    mutating func beginWatches(_ connection: ConnectionIndex, _ call: borrowing Call, isBehind: Bool) {
        let (transaction, client) = (transaction(of: connection), connections[connection].socket)
        for index in transaction.watched.add(call, of: client, on: id, shard, owner: { owner(of: $0) }) {
            let watch = transaction.watched.watches[index]
            if watch.core == id {
                begin(watch)
                continue
            }
            watch.isAwaited = true
            statistics.counters.hops &+= 1
            connections[connection].flags.insert(.awaitsWatch)
            outbox.request(
                watch, ticket: connections[connection].order.await(isWanted: false), isBehind: isBehind)
        }
    }

    private func isLocked(_ call: borrowing Call) -> Bool {
        guard !locks.isIdle else { return false }
        let keys = 1..<call.arguments.count
        return keys.contains { locks.isLocked(hash: shard.hash(call.arguments[$0]).rawValue) }
    }

    /// Whether a request reads nothing before the client's watches have begun. Otherwise a key could change between a read and a
    /// watch that the client has sent ahead of it.
    func staysBehindWatches(_ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments) -> Bool {
        guard let command, command != .watch, command != .unwatch, command != .multi else { return true }
        let profile = commands.profile(of: command)
        guard case .firstKey = profile.route, Int(profile.keys.first) < arguments.count else { return false }
        return caching.copies.table.isEmpty
            && watched(index).awaitsNoCore(but: owner(of: arguments[Int(profile.keys.first)]))
    }

    /// A WATCH among the requests of another core.
    mutating func serve(_ watch: Watch, at index: Int, _ body: inout HopBatch.Body, mayWait: Bool) {
        guard mayWait, watch.keys.contains(where: { locks.isLocked(hash: $0.hash.rawValue) }) else {
            return begin(watch)
        }
        let single = HopBatch(origin: watch.origin)
        single.body.requests.append(body.requests[index])
        single.body.attach(.watch(watch, isBehind: false))
        body.requests[index].asker = .nobody
        // For the whole shard, so that no later read overtakes it.
        locks.wait(single, for: nil)
    }

    private mutating func begin(_ watch: Watch) {
        chooseExpiryView(for: [])
        watch.begin(on: &shard, at: now)
    }

    /// UNWATCH
    mutating func unwatch(_ index: ConnectionIndex) {
        // Inside a transaction what was watched has been looked at, and the transaction goes on.
        if !connections[index].flags.contains(.executing) { forgetTransaction(index) }
        connections[index].reply.ok()
    }

    /// Nobody will ask whether these have changed: the shards need not remember them.
    mutating func endWatches(_ watched: WatchList) {
        for watch in watched.watches where watch.needsEnd {
            if watch.core == id {
                watch.end(on: &shard)
            } else {
                tell(watch.core, isQuiet: true) { watch.end(on: &$0.shard) }
            }
        }
    }

    /// What a client watches: nothing once it has said EXEC.
    func watched(_ index: ConnectionIndex) -> WatchList {
        (connections[index].hold == nil ? connections[index].transaction?.watched : nil) ?? WatchList()
    }

    /// Whether a watched key is here and is not what it was. It is watched on.
    mutating func differs(_ key: WatchList.Key) -> Bool {
        key.watch.core == id && key.watch.differs(key.position, on: &shard, at: now)
    }

    /// On a core that holds keys of a transaction: whether none of its commands may run.
    mutating func isAborted(_ transaction: Transaction) -> Bool {
        hasChanged(transaction.watched) || isRedirected(transaction)
    }

    /// Whether one of the watched keys that are here is not what it was. That ends the watches.
    mutating func hasChanged(_ watched: WatchList) -> Bool {
        chooseExpiryView(for: [])
        return watched.hasChanged(on: &shard, of: id, at: now)
    }
}
