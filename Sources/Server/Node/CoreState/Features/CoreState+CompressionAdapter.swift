import Compression
import Hooks
import Reactor

extension CoreState {
    mutating func runCompressionFeature() {
        // A replica evicts nothing, but should stay within the limit too.
        let limit = replication.configuredMaxMemory
        if limit > base.tuning.maxMemory { own.memory.readTotals() }
        let situation = MemorySituation(
            used: own.pressure(base).used, limit: limit, mayEvict: own.shard.evictableCount > 0,
            isLoading: base.conditions.contains(.loading), isCopying: own.memory.isCopying(at: base.instant),
            isRecounting: own.memory.groups.areIncomplete)
        own.compression.run(on: &own.shard, in: situation, at: base.instant)
        while !own.compression.actions.isEmpty, let action = own.compression.actions.next() {
            _ = perform(action) { state, training in
                state.own.compression.finish(training)
                state.base.active.insert(.compression)
            }
        }
    }

    /// Whether the primary's writes wait, because this replica is above a limit that they will fit once they are compressed.
    var awaitsCompression: Bool {
        own.compression.isInUse && replication.isReplica && own.compression.holdsStream(into: own.shard)
    }

    var compressionDeadline: Instant? {
        earlier(own.compression.deadline, awaitsCompression ? base.instant.advanced(byMillis: 1) : nil)
    }
}
