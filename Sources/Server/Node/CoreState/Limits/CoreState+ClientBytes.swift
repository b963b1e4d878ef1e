import Buffers
import Hooks
import Keyspace
import MemoryBudget

// What the connections and their scripts take. It counts toward `maxmemory`, except for their buffers, which have the `FlightBudget`.
extension CoreState {
    /// Counts the connections' memory. Looks at every connection: once a second, and more often while keys are evicted.
    package mutating func countClientBytes() {
        // What a running script works with has its own limit, and no key is evicted for it.
        if scripting.suspended == nil, !base.clock.isStopped {
            scripting.code.limitCompiledScripts(
                memoryOfCore: replication.configuredMaxMemory / base.coreCount)
            own.memory.scriptBytes = scripting.code.byteCount(withSources: base.id == .first)
        }
        let spare =
            caching.byteCount(with: own.shard) + own.memory.scriptBytes + own.compression.dictionaryBytes
        var (state, buffers) = (clients.connections.byteCount, own.shard.orphanedPinnedBytes)
        for index in clients.connections.indices
        where clients.connections[index].flags.intersection([.open, .closing]) == .open {
            state += stateBytes(of: index)
            buffers += clients.connections[index].bufferBytes
        }
        own.memory.setClientBytes(state, buffers: buffers, spare: spare, at: base.instant)
    }

    /// Memory of a client outside its buffers: its names, subscriptions, blocked request and tracked prefixes.
    func stateBytes(of index: ConnectionIndex) -> Int {
        var bytes =
            clients.connections[index].identity.map {
                $0.name.count + $0.libraryName.count + $0.libraryVersion.count
            }
            ?? 0
        let (flags, socket) = (clients.connections[index].flags, clients.connections[index].socket)
        if flags.contains(.subscribed) { bytes += pubsub.subscriptions.memoryBytes(of: index) }
        if clients.connections[index].wait == .keys { bytes += blocking.waiters[socket]?.byteCount ?? 0 }
        if flags.contains(.tracking) {
            // Every shard has an entry for each prefix, with a log and its tables of listeners.
            for prefix in caching.trackers[socket]?.options.prefixes ?? [] {
                bytes += prefix.count + 48 + 512 * base.coreCount
            }
        }
        return bytes
    }
}

extension Connection {
    /// Bytes of buffers for what it asks.
    package var inputCapacity: Int {
        queryBuffer.residentBytes + (transaction?.bytes ?? 0) + (memcached?.session.capacity ?? 0)
    }
    /// Bytes of buffers for what it is answered. Pinned values count too.
    package var outputCapacity: Int { reply.buffer.capacity + inFlight.capacity + pins.byteCount }
    /// Bytes of all that it has asked and is answered, also on the way to other cores. A pinned value counts with its shard.
    var bufferBytes: Int { inputCapacity + reply.buffer.capacity + inFlight.capacity + order.bytesKept }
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
