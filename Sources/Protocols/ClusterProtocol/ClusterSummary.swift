import Wire

/// One member's view of the cluster, as a value for INFO and the metrics port.
package struct ClusterSummary: Sendable {
    package struct Node: Sendable {
        package let id: NodeID
        package let address: MemberAddress
        package let hostname: String
        package let metricsPort: UInt16
        /// Empty if it has none, or is not Coronet.
        package let zone: String
        package let primaryID: NodeID?
        package let slots: SlotSet
        /// Suspected or failed.
        package let isFailing: Bool
    }

    package struct Migration: Sendable {
        package let source: NodeID
        package let target: NodeID
        package let slots: SlotSet
        package let state: String
        package let keysSent: Int
    }

    package let isUp: Bool
    /// This member first.
    package let nodes: [Node]
    /// Those that this member takes part in, atomic or marked by CLUSTER SETSLOT.
    package let migrations: [Migration]
    package let migrationsCompleted: Int
    package let migrationsFailed: Int
    package var outages: [SlotOutage] = []

    package var uncoveredSlotCount: Int {
        nodes.reduce(Slot.count) { $1.isFailing ? $0 : $0 - $1.slots.count }
    }
}

extension ClusterMachine {
    package var summary: ClusterSummary {
        let nodes = ([myself] + peers).map { member in
            ClusterSummary.Node(
                id: member.id, address: member.address, hostname: member.hostname,
                metricsPort: member.layout?.metricsPort ?? 0, zone: member.layout?.zone ?? "",
                primaryID: member.primaryID, slots: member.slots,
                isFailing: member.flags.isUnreachable)
        }
        var moves = migrations.exports.map { summary(of: $0, state: "\($0.stage)") }
        if let job = migrations.incoming { moves.append(summary(of: job, state: "\(job.stage)")) }
        moves += byPeer(config.migrating).map {
            .init(source: id, target: $0.key, slots: $0.value, state: "migrating", keysSent: 0)
        }
        moves += byPeer(config.importing).map {
            .init(source: $0.key, target: id, slots: $0.value, state: "importing", keysSent: 0)
        }
        return ClusterSummary(
            isUp: isUp, nodes: nodes, migrations: moves, migrationsCompleted: migrations.completedCount,
            migrationsFailed: migrations.failedCount, outages: outages)
    }

    private func summary(of job: MigrationJob, state: String) -> ClusterSummary.Migration {
        .init(source: job.source, target: job.target, slots: job.slots, state: state, keysSent: job.keysSent)
    }

    private func byPeer(_ openSlots: [Int: NodeID]) -> [NodeID: SlotSet] {
        openSlots.reduce(into: [:]) { $0[$1.value, default: .empty].insert($1.key) }
    }
}
