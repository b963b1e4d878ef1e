import Buffers
import Hooks
import Keyspace
import MemoryBudget
import Reactor

extension CoreState {
    mutating func runMemoryFeature() {
        let pace = own.evictFromGroups(mode, base)
        if pace != nil, own.pressure(base).isEvicting, own.memory.needsClientCount(at: base.instant) {
            countClientBytes()
        }
        own.evictAndCompact(at: pace, &base)
        followFlight()
    }

    /// Asks the limits that a write is under, one after the other, until one does not let it go.
    mutating func askLimits(for write: PendingWrite, marks: inout WaitingWrites.Marks) -> Admission {
        if let limit = write.tooSmallLimit,
            WriteVerdict(for: write, at: .hopeless, under: base.tuning.eviction.policy, with: Relief())
                == .refuse
        {
            return .lacksMemory(MemoryRefusal(by: limit, isHopeless: true))
        }
        for place in 0...write.groups.count {
            let limit = place < write.groups.count ? KeyScope.group(write.groups[place]) : .all
            switch askLimit(limit, for: write, marks: &marks) {
            case .go: continue
            case .wait: return .later()
            case .refuse: return .lacksMemory(MemoryRefusal(by: limit))
            }
        }
        return .admitted
    }

    /// Asks one limit: reclaims what has expired, compresses, evicts, and only then refuses.
    @inline(never)
    mutating func askLimit(
        _ scope: KeyScope, for write: PendingWrite, marks: inout WaitingWrites.Marks
    ) -> WriteVerdict {
        guard own.isOverLimit(of: scope, base) else { return .go }
        // Nothing is freed for it, and a full cache has many.
        if write.kind == .asSent, !mode.isImporting,
            own.memory.verdict(for: .asSent, above: scope, on: own.shard) == .go
        {
            return .go
        }
        // The keys that go are no keys of the step that runs, so their DELs must not wait in its block.
        own.leaveBlock(base)
        let isCollecting = own.journaling.isCollecting
        if isCollecting { own.swapCollector(base) }
        defer { if isCollecting { own.swapCollector(base) } }
        var write = write
        (write.hasExpiredKeys, write.keepsKeys) = (
            own.reclaimExpired(base), write.keepsKeys || mode.isImporting
        )
        if scope == .all, own.memory.needsClientCount(at: base.instant) { countClientBytes() }
        return own.admit(write, in: scope, marks: &marks, &base)
    }
}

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
