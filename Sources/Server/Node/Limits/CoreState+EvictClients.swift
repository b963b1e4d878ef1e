import BasicContainers
import Buffers
import Hooks
import MemoryBudget
import Synchronization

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
