import Compression
import Hooks
import MemoryBudget
import Reactor

extension CoreState {
    mutating func runCompressionFeature() {
        // A replica evicts nothing, but should stay within the limit too.
        let limit = replication.configuredMaxMemory
        if limit > tuning.maxMemory { memory.readTotals() }
        let situation = MemorySituation(
            used: pressure.used, limit: limit, mayEvict: shard.evictableCount > 0,
            isLoading: conditions.contains(.loading), isCopying: memory.isCopying(at: instant))
        compression.run(on: &shard, in: situation, at: instant)
        while !compression.actions.isEmpty, let action = compression.actions.next() {
            _ = perform(action) { state, training in
                state.compression.finish(training)
                state.active.insert(.compression)
            }
        }
    }

    /// Whether the primary's writes wait, because this replica is above a limit that they will fit once they are compressed.
    var awaitsCompression: Bool {
        compression.isInUse && replication.isReplica && compression.holdsStream(into: shard)
    }

    var compressionDeadline: Instant? {
        earlier(compression.deadline, awaitsCompression ? instant.advanced(byMillis: 1) : nil)
    }

    mutating func applyCompressionSettings() {
        compression.apply(tuning.values.compression)
        active.insert(.compression)
    }
}
