// What the connections take: it counts toward `maxmemory`, as in Redis, so that the process stays within it.
extension CoreState {
    /// Counts the connections' memory. Looks at every connection: once a second, and when some have gone.
    mutating func countClientBytes() {
        (eviction.clientBytes, eviction.spareBufferBytes) = (clientBytes, bufferPool.bytes)
        eviction.clientBytesAreStale = false
        eviction.countedAt = instant
    }

    /// What clients have sent faster than it is executed is there for some milliseconds only: no key has to go for it longer.
    mutating func countClientBytesIfStale() {
        let isOld = instant.nanoseconds(since: eviction.countedAt) > EvictionWork.countNanos
        if eviction.clientBytesAreStale || isOld { countClientBytes() }
    }

    /// Bytes of the table of connections, of their buffers, and of those that the next ones take.
    private var clientBytes: Int {
        var sum = connections.capacity * MemoryLayout<Connection>.stride + bufferPool.bytes + cachingBytes
        sum += zeroCopy?.heldBytes ?? 0
        // Beyond `maxmemory-clients` it is clients that go, not keys.
        if tuning.clientBytesMax > 0 { return sum + min(clientBudget.bytes, tuning.clientBytesMax) }
        for slot in 0..<connections.count
        where connections[slot].flags.intersection([.open, .closing]) == .open {
            // A large value counts on the core that stores it, a moment before this copy is freed.
            sum += connections[slot].bufferBytes - connections[slot].order.largeRequestBytes
        }
        return sum
    }
}

extension Connection {
    /// Bytes of buffers for what it asks.
    var inputCapacity: Int {
        carry.residentBytes + (transaction?.bytes ?? 0) + (memcached?.session.capacity ?? 0)
    }
    /// Bytes of buffers for what it is answered.
    var outputCapacity: Int { reply.buffer.capacity + inFlight.capacity }
    /// Bytes of all that it has asked and is answered, also on the way to other cores.
    var bufferBytes: Int { inputCapacity + outputCapacity + order.bytesKept }
}
