import BasicContainers
import Buffers
import Commands
import Hooks
import MemoryBudget
import Synchronization
import Wire

// What the connections and their scripts take: it counts toward `maxmemory`, as in Redis, so that the process stays within it.
extension CoreState {
    /// Counts the connections' memory. Looks at every connection: once a second, and when some have gone.
    mutating func countClientBytes() {
        // What a running script works with has its own limit, and no key is evicted for it.
        if scripting.suspended == nil, !clock.isStopped {
            scripting.code.limitCompiledScripts(memoryOfCore: replication.configuredMaxMemory / coreCount)
            memory.scriptBytes = scripting.code.byteCount(withSources: id == .first)
        }
        var sum = connections.byteCount + (zeroCopy?.heldBytes ?? 0)
        let spare =
            bufferPool.bytes + caching.byteCount(with: shard) + memory.scriptBytes
            + compression.dictionaryBytes
        // Beyond `maxmemory-clients` it is clients that go, not keys.
        guard tuning.clientBytesMax == 0 else {
            sum += min(clientBudget.bytes + clientBudget.backlogBytes, tuning.clientBytesMax)
            return memory.setClientBytes(sum, spare: spare, at: instant)
        }
        // A lent value counts with its key while it has one.
        sum += shard.orphanedLentBytes
        var arriving = ArrivingRequests(limit: tuning.maxMemory)
        for index in connections.indices
        where connections[index].flags.intersection([.open, .closing]) == .open {
            // A large value counts on the core that stores it, a moment before this copy is freed.
            sum +=
                connections[index].bufferBytes - connections[index].order.largeRequestBytes
                - connections[index].loans.byteCount + stateBytes(of: index)
            arriving.add(
                connections[index].carry.residentBytes, awaiting: connections[index].parser.awaitedLength)
            if let request = connections[index].memcached?.session.arrivingRequest {
                arriving.add(request.bufferBytes, awaiting: request.length)
            }
        }
        memory.setClientBytes(sum, arriving: arriving.bytes, spare: spare, at: instant)
    }

    /// Memory of a client outside its buffers: its names, subscriptions, blocked request and tracked prefixes.
    func stateBytes(of index: ConnectionIndex) -> Int {
        var bytes =
            connections[index].identity.map { $0.name.count + $0.libraryName.count + $0.libraryVersion.count }
            ?? 0
        let (flags, socket) = (connections[index].flags, connections[index].socket)
        if flags.contains(.subscribed) { bytes += pubsub.subscriptions.memoryBytes(of: index) }
        if connections[index].wait == .keys { bytes += blocking.waiters[socket]?.byteCount ?? 0 }
        if flags.contains(.tracking) {
            // Every shard has an entry for each prefix, with a log and its tables of listeners.
            for prefix in caching.trackers[socket]?.options.prefixes ?? [] {
                bytes += prefix.count + 48 + 512 * coreCount
            }
        }
        return bytes
    }
}

extension Connection {
    /// Bytes of buffers for what it asks.
    var inputCapacity: Int {
        carry.residentBytes + (transaction?.bytes ?? 0) + (memcached?.session.capacity ?? 0)
    }
    /// Bytes of buffers for what it is answered. Lent values count too.
    var outputCapacity: Int { reply.buffer.capacity + inFlight.capacity + loans.byteCount }
    /// Bytes of all that it has asked and is answered, also on the way to other cores.
    var bufferBytes: Int { inputCapacity + outputCapacity + order.bytesKept }
}

// `maxmemory-clients`: as soon as the buffers of all clients together take more, the node's largest clients are disconnected.
extension CoreState {
    /// Counts a connection again. The node's total follows in steps that add up to a 64th of the limit.
    mutating func weighClient(_ index: ConnectionIndex) {
        recountClient(index)
        let change = clientBudget.bytes - clientBudget.publishedBytes
        guard abs(change) >= max(OutputAccount.granularity, tuning.clientBytesMax / 64 / coreCount) else {
            return
        }
        publishClientBytes()
        if change > 0, isOverClientMemory { evictClients() }
    }

    /// Brings `clientBudget` up to date with one connection.
    mutating func recountClient(_ index: ConnectionIndex) {
        let counts =
            tuning.clientBytesMax > 0
            && connections[index].flags.intersection([.open, .replicationLink]) == .open
            && !connections[index].isDisconnected
        var exempt = clientBudget.exemptBacklog(
            counts ? connections[index].backlogBytes : 0, of: index, atLeast: OutputAccount.granularity
        )
        if counts, connections[index].isOutputExempt(at: now.rawValue) {
            exempt += connections[index].sharedBacklogBytes
        }
        let bytes = counts ? connections[index].usedBytes + stateBytes(of: index) - exempt : 0
        clientBudget.bytes += bytes - connections[index].countedBytes
        connections[index].countedBytes = bytes
        if mayEvictClient(index) { clientBudget.largestBytes = max(clientBudget.largestBytes, bytes) }
    }

    /// Shows `clientBudget` to the other cores.
    mutating func publishClientBytes() {
        node.clientMemory.buffered.add(clientBudget.bytes - clientBudget.publishedBytes, ordering: .relaxed)
        clientBudget.publishedBytes = clientBudget.bytes
        panel.largestClientBytes.store(clientBudget.largestBytes, ordering: .relaxed)
    }

    /// Counts all connections, and disconnects the largest while the node is over the limit. Where another core has a
    /// larger one, that core continues. Also runs once a second.
    mutating func evictClients() {
        guard tuning.clientBytesMax > 0 || clientBudget.bytes > 0 else { return }
        clientBudget.largestBytes = 0
        for index in connections.indices { recountClient(index) }
        publishClientBytes()
        guard isOverClientMemory else { return }
        var candidates: [(bytes: Int, index: ConnectionIndex)] = []
        for index in connections.indices where mayEvictClient(index) {
            candidates.append((connections[index].countedBytes, index))
        }
        candidates.sort { $0.bytes < $1.bytes }
        while isOverClientMemory {
            if let other = coreWithLargerClient() { return tell(other) { $0.evictClients() } }
            guard let largest = candidates.popLast() else { return }
            clientBudget.largestBytes = candidates.last?.bytes ?? 0
            disconnect(largest.index, over: .memory)
        }
    }

    private var isOverClientMemory: Bool {
        tuning.clientBytesMax > 0
            && node.clientMemory.buffered.load(ordering: .relaxed) > tuning.clientBytesMax
    }

    private func mayEvictClient(_ index: ConnectionIndex) -> Bool {
        connections[index].countedBytes > 0 && !connections[index].flags.contains(.noEvict)
    }

    private func coreWithLargerClient() -> CoreID? {
        var (core, most): (CoreID?, Int) = (nil, clientBudget.largestBytes)
        for index in 0..<coreCount where index != id.index {
            let bytes = node.cores[index].largestClientBytes.load(ordering: .relaxed)
            if bytes > most { (core, most) = (CoreID(index), bytes) }
        }
        return core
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
        return isHeldByNode ? carry.count : 0
    }

    /// The replies that a shared connection is busy reading.
    fileprivate var sharedBacklogBytes: Int {
        guard flags.contains(.throttled) || outputBytes >= OutputSize.throttled else { return 0 }
        return queuedBytes + sendingBytes + order.parkedBytes + loans.parkedBytes
    }

    /// Bytes in use, not capacities: a client is not to blame for the size of a buffer that the pool has lent it.
    fileprivate var usedBytes: Int {
        MemoryLayout<Connection>.stride + carry.count + (transaction?.usedBytes ?? 0) + queuedBytes
            + sendingBytes + order.parkedBytes + loans.parkedBytes + (memcached?.session.pendingBytes ?? 0)
            + (waitsOpenEnded ? Int(order.awaitedBytes) : 0)
    }
}
