import Commands
import Hooks
import MemoryBudget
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
