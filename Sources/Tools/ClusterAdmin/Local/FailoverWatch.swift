import Reactor
import Service
import Wire

/// Follows the slots of a node that has ended until another node owns them. Pure.
struct FailoverWatch {
    private static let patienceSeconds: UInt64 = 60

    let node: NodeAddress
    private let since: Instant
    private var watchedSlot: Int?

    init(node: NodeAddress, since: Instant) {
        self.node = node
        self.since = since
    }

    /// A sentence for the operator, or nil while a failover is still expected.
    mutating func outcome(in view: ClusterView?, now: Instant) -> String? {
        let tenths = now.nanoseconds(since: since) / 100_000_000
        if let view {
            guard let member = view.members.first(where: { $0.address == node }),
                let range = member.slots.first
            else {
                guard let slot = watchedSlot,
                    let heir = view.members.first(where: { $0.slots.contains { $0.contains(slot) } })
                else { return "\(node) owns no slots." }
                return "\(heir.address) took over from \(node) after \(tenths / 10).\(tenths % 10) s."
            }
            watchedSlot = range.lowerBound
            if !view.members.contains(where: { $0.primaryID == member.id && !$0.flags.contains("fail") }) {
                return "\(node) has no replica to take over its slots."
            }
            if view.members.count(where: { !$0.slots.isEmpty }) < 3 {
                return
                    "Automatic failover needs 3 primaries; run CLUSTER FAILOVER TAKEOVER on a replica first; \(HealthCondition.forcedFailoverRisk)."
            }
        }
        guard tenths >= Self.patienceSeconds * 10 else { return nil }
        return "No replica took over from \(node) within \(Self.patienceSeconds) s."
    }
}
