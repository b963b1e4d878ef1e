import ClusterProtocol

extension InfoText {
    /// Failovers, and in cluster mode this node's view of members, slots and migrations.
    mutating func writeFailover() {
        field("promotions", report.sum(\.promotions))
        guard let cluster = report.cores.first?.cluster else { return }
        field("cluster_up", cluster.isUp ? 1 : 0)
        field("cluster_members", cluster.nodes.count)
        field("cluster_members_failing", cluster.nodes.count { $0.isFailing })
        field("slots_owned", cluster.nodes[0].slots.count)
        field("slots_uncovered", cluster.uncoveredSlotCount)
        field("slot_migrations_running", cluster.migrations.count)
        field("slot_migrations_completed", cluster.migrationsCompleted)
        field("slot_migrations_failed", cluster.migrationsFailed)
    }
}
