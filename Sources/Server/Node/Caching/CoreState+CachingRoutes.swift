import CacheTables
import ClusterProtocol
import Commands
import Keyspace

extension CoreState {
    /// Takes the place of `route` for `LEASE.GET`, and for every command of a tracking client.
    @inline(never)
    mutating func routeCaching(_ index: Int, _ call: borrowing Call, _ profile: CommandProfile) -> Progress {
        let isTracking = connections[index].flags.contains(.tracking)
        let lastCommand = connections[index].lastCommand
        if isTracking { beginTrackedCommand(index, call, profile) }
        let progress =
            if call.command == .leaseGet, let waiting = waitForLease(index, call) {
                waiting
            } else if let account = replyAccount(index) {
                routeLimited(index, call, profile, account)
            } else {
                route(index, call, profile)
            }
        guard isTracking else { return progress }
        shard.observation.author = nil
        // `CLIENT CACHING` still applies when the command is tried again.
        if progress == .stopBefore { connections[index].lastCommand = lastCommand }
        return progress
    }

    /// Before new routes take effect. Writes to a slot that is served elsewhere, even for a moment, pass its leases and readers by.
    mutating func followSlots(from old: RoutingTable, to new: RoutingTable) {
        guard shard.observation.isActive else { return }
        let changed = old.served.subtracting(new.served).union(new.served.subtracting(old.served))
        if !changed.isEmpty { shard.observation.leases.voidAll { _, slot in changed.contains(slot) } }
        guard !old.servedInPart.subtracting(new.servedInPart).isEmpty else { return }
        shard.observation.tracking.forgetKeys()
        shard.observation.wasFlushed = true
    }
}
