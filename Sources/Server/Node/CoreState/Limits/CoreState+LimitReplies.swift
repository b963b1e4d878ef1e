import Buffers
import Commands
import Hooks
import Keyspace
import MemoryBudget
import PubSub

// Applies `client-output-buffer-limit` and `maxmemory-clients` on the client's own core.
extension CoreState {
    /// Routes a command, and limits what it writes to the connection's output buffer.
    @inline(never)
    mutating func routeLimited(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ account: OutputAccount
    ) -> Progress {
        // Confirmations are sent although replies are off.
        if account === OutputAccount.discarding, CorePubSub.confirmsByPush(call.command) {
            return route(index, call, profile)
        }
        let room = account.room
        let start = clients.connections[index].reply.buffer.count
        clients.connections[index].reply.limit = start + room.bytes
        clients.clientBudget.replying = index
        let progress = route(index, call, profile)
        clients.clientBudget.replying = nil
        if clients.connections[index].reply.isOverLimit { account.mark(room.limit) }
        clients.connections[index].reply.limit = .max
        checkLimits(index)
        if clients.connections[index].flags.contains(.closing) { clients.connections[index].dropOutput() }
        return progress
    }

    /// The connection's buffers have grown or shrunk. May disconnect it, or other clients.
    @inline(__always)
    mutating func enforceLimits(_ index: ConnectionIndex) {
        // Also where the limit has been lifted since: a reply may have been abandoned under it.
        if base.tuning.limitsClients || clients.connections[index].account != nil { checkLimits(index) }
    }

    @inline(never)
    private mutating func checkLimits(_ index: ConnectionIndex) {
        guard clients.connections[index].flags.isDisjoint(with: .unlimited) else { return }
        if let limit = clients.connections[index].account?.exceededLimit {
            return disconnect(index, over: limit)
        }
        clients.updateAccount(index, base)
        if base.tuning.clientBytesMax > 0 { weighClient(index) }
    }

    /// Closes a client and frees its replies at once. A transaction that has begun to execute still runs to its end.
    mutating func disconnect(_ index: ConnectionIndex, over limit: ClientLimit) {
        // A running command holds an offset into the buffer; without a limit on all clients nobody notes whose that is.
        if clients.clientBudget.replying == index || !base.tuning.limitsClients {
            clients.connections[index].dropOutputAtFlush()
        } else {
            clients.connections[index].dropOutput()
        }
        guard !clients.connections[index].isDisconnected else { return }
        switch limit {
        case .outputBuffer: base.statistics.counters.outputLimitDisconnections += 1
        case .memory: base.statistics.counters.clientsEvicted += 1
        }
        clients.connections[index].account?.mark(limit)
        requestClose(clients.connections[index].socket)
        recountClient(index)
        clients.publishClientBytes(base)
    }
}

extension Connection {
    /// It is being closed, or will be when its transaction has been executed.
    var isDisconnected: Bool { flags.contains(.closing) || afterExec == .closes }
}

// `maxmemory-clients`: as soon as the buffers of all clients together take more, the node's largest clients are disconnected.
extension CoreState {
    /// Counts a connection again. The node's total follows in steps that add up to a 64th of the limit.
    mutating func weighClient(_ index: ConnectionIndex) {
        recountClient(index)
        let change = clients.clientBudget.bytes - clients.clientBudget.publishedBytes
        guard abs(change) >= max(OutputAccount.granularity, base.tuning.clientBytesMax / 64 / base.coreCount)
        else {
            return
        }
        clients.publishClientBytes(base)
        if change > 0, clients.isOverClientMemory(base) { evictClients() }
    }

    /// Brings `clientBudget` up to date with one connection.
    mutating func recountClient(_ index: ConnectionIndex) {
        let counts =
            base.tuning.clientBytesMax > 0
            && clients.connections[index].flags.intersection([.open, .replicationLink]) == .open
            && !clients.connections[index].isDisconnected
        var exempt = clients.clientBudget.exemptBacklog(
            counts ? clients.connections[index].backlogBytes : 0, of: index,
            atLeast: OutputAccount.granularity
        )
        if counts, clients.connections[index].isOutputExempt(at: base.now.rawValue) {
            exempt += clients.connections[index].sharedBacklogBytes
        }
        let bytes = counts ? clients.connections[index].usedBytes + stateBytes(of: index) - exempt : 0
        clients.clientBudget.bytes += bytes - clients.connections[index].countedBytes
        clients.connections[index].countedBytes = bytes
        if clients.mayEvictClient(index) {
            clients.clientBudget.largestBytes = max(clients.clientBudget.largestBytes, bytes)
        }
    }

    /// Counts all connections, and disconnects the largest while the node is over the limit. Where another core has a
    /// larger one, that core continues. Also runs once a second.
    mutating func evictClients() {
        guard base.tuning.clientBytesMax > 0 || clients.clientBudget.bytes > 0 else { return }
        clients.clientBudget.largestBytes = 0
        for index in clients.connections.indices { recountClient(index) }
        clients.publishClientBytes(base)
        guard clients.isOverClientMemory(base) else { return }
        var candidates: [(bytes: Int, index: ConnectionIndex)] = []
        for index in clients.connections.indices where clients.mayEvictClient(index) {
            candidates.append((clients.connections[index].countedBytes, index))
        }
        candidates.sort { $0.bytes < $1.bytes }
        while clients.isOverClientMemory(base) {
            if let other = clients.coreWithLargerClient(base) {
                return base.tell(other) { $0.evictClients() }
            }
            guard let largest = candidates.popLast() else { return }
            clients.clientBudget.largestBytes = candidates.last?.bytes ?? 0
            disconnect(largest.index, over: .memory)
        }
    }
}

extension Connection {
    /// Input that waits for other cores or for its turn, not for the client to read or for a key.
    fileprivate var backlogBytes: Int {
        let isHeldByNode =
            flags.contains(.shared)
            ? flags.contains(anyOf: .waiting)
            : flags.contains(anyOf: [.blocked, .resuming])
                && !flags.contains(.throttled) && !waitsOpenEnded
        return isHeldByNode ? queryBuffer.count : 0
    }

    /// The replies that a shared connection is busy reading.
    fileprivate var sharedBacklogBytes: Int {
        guard flags.contains(.throttled) || outputBytes >= OutputSize.throttled else { return 0 }
        return queuedBytes + sendingBytes + order.parkedBytes + pins.parkedBytes
    }

    /// Bytes in use, not capacities: a client is not to blame for the size of a buffer that the pool has lent it.
    fileprivate var usedBytes: Int {
        MemoryLayout<Connection>.stride + queryBuffer.count + (transaction?.usedBytes ?? 0) + queuedBytes
            + sendingBytes + order.parkedBytes + pins.parkedBytes + (memcached?.session.pendingBytes ?? 0)
            + (waitsOpenEnded ? Int(order.awaitedBytes) : 0)
    }
}
