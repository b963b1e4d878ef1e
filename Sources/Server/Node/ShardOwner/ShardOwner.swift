import Commands
import Compression
import Hooks
import KeyGroups
import Keyspace
import MemoryBudget

/// A shard, and the work that only its core may do: expiry, eviction, locks, watches and journaling. It knows no connection.
/// Lives on one core.
package struct ShardOwner: ~Copyable {
    package var shard: Shard
    /// Set while `shard` is one that this core has borrowed: whose it is.
    var lender: CoreID?
    /// This core's writes that are not in the journal yet.
    package var effects = EffectLog.batch(isOn: false)
    var journaling = JournalingState()
    package var memory: CoreMemory
    package var compression: CoreCompression
    package var keyGroups: CoreKeyGroups
    /// Who may touch this shard's keys, and in which order.
    package internal(set) var locks = Locks()
    var blocks = BlockState()
    /// See `borrowKeys`.
    var spareKeys: [Locks.Key] = []
    /// The lengths of the answers to the shares that are being served.
    var answerLengths = ReusedList<Int>()
    /// In `MultiWrites`.
    var isCountedAsNearlyFull = false
    var waiterQueues = WaiterQueues()
    private let inPlace = InPlace()

    init(_ shard: consuming Shard, _ base: borrowing CoreBase) {
        let (id, node, tuning) = (base.id, base.node, base.tuning)
        self.shard = shard
        memory = CoreMemory(id: id, node: node.memory)
        compression = CoreCompression(
            tuning.values.compression, id: id, coreCount: node.coreCount, node: node.dictionaries)
        keyGroups = CoreKeyGroups(coreCount: node.coreCount)
        self.shard.setEvictionRules(tuning.eviction)
        self.shard.sharesNumbers = tuning.sharesNumbers
        self.shard.packingLimits = tuning.values.packing
        self.shard.idempotenceLimits = tuning.values.idempotence
        self.shard.eventClasses = tuning.keyEvents
    }
}
