import CacheTables
import ClusterProtocol
import Keyspace

extension CoreCaching {
    /// Before new routes take effect. Writes to a slot that is served elsewhere, even for a moment, bypass its leases and readers.
    package static func followSlots(from old: RoutingTable, to new: RoutingTable, on shard: inout Shard) {
        guard shard.observation.isActive else { return }
        let changed = old.served.subtracting(new.served).union(new.served.subtracting(old.served))
        if !changed.isEmpty { shard.observation.leases.voidAll { _, slot in changed.contains(slot) } }
        guard !old.servedInPart.subtracting(new.servedInPart).isEmpty else { return }
        shard.observation.tracking.forgetKeys()
        shard.observation.wasFlushed = true
    }
}
