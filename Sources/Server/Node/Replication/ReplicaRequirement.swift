import ClusterProtocol
import Commands
import Hooks
import Wire

extension CoreState {
    /// Whether a write is exempt from `min-replicas-to-write` and `sync-replicas`, because it sets up a new primary that
    /// may have no replica yet. A slot migration waits for the target's replicas itself, before it commits.
    func needsNoReplicas(_ index: Int, _ command: CommandID? = nil) -> Bool {
        guard cluster.isOn, !replication.isReplica, !replication.isDemoting else { return false }
        return connections[index].id == cluster.routes.importClient
            || command == .function && cluster.routes.table.owned.isEmpty
    }

    /// Whether such a write has nothing else against it.
    func lacksOnlyNeedlessReplicas(_ index: Int, _ command: CommandID, _ arguments: Arguments) -> Bool {
        conditions.contains(.lacksReplicas) && needsNoReplicas(index, command)
            && conditions.isDisjoint(with: [.busyScript, .loading, .cannotLog, .cannotPersist])
            && regionRefusal(index, command, .write, arguments) == nil
    }
}
