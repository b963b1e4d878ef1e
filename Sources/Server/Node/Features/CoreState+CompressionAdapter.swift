import Compression
import Hooks
import MemoryBudget

extension CoreState {
    mutating func runCompressionFeature() {
        // A replica evicts nothing, but should stay within the limit too.
        let limit = replication.configuredMaxMemory
        if limit > tuning.maxMemory { memory.readTotals() }
        let situation = MemorySituation(
            used: pressure.used, limit: limit, mayEvict: hasKeysToEvict,
            isLoading: conditions.contains(.loading))
        compression.run(on: &shard, in: situation, at: instant)
        while !compression.actions.isEmpty, let action = compression.actions.next() {
            _ = perform(action) { state, training in
                state.compression.finish(training)
                state.active.insert(.compression)
            }
        }
    }

    private var hasKeysToEvict: Bool { mayEvict && shard.evictableCount > 0 }

    /// Whether a write that would be refused for lack of memory should wait for compression instead.
    var awaitsCompression: Bool {
        compression.isInUse && pressure.isOver && !hasKeysToEvict && compression.isFreeingMemory(of: shard)
    }

    mutating func applyCompressionSettings() {
        compression.apply(tuning.values.compression)
        active.insert(.compression)
    }
}
