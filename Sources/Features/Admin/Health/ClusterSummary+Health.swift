import ClusterProtocol
import Service

extension ClusterSummary {
    /// So many shards are described in one message.
    private static var outagesMax: Int { 3 }

    /// Nil unless the condition is about unserved slots, and holds.
    func finding(_ condition: HealthCondition) -> HealthFinding? {
        let (lead, shown): (String, [SlotOutage])
        switch condition {
        case .clusterDown where !isUp: (lead, shown) = ("it sees the cluster as down", outages)
        case .slotsUnserved where isUp && !outages.isEmpty:
            (lead, shown) = ("some slots are not served", outages)
        case .failoverWithheld where outages.contains(where: \.awaitsSavedWrites):
            (lead, shown) = ("no replica takes over", outages.filter(\.awaitsSavedWrites))
        default: return nil
        }
        guard let first = shown.first else { return HealthFinding(condition, isFailing: true, lead) }
        var remedy = first.remedy
        for outage in shown.prefix(Self.outagesMax).dropFirst() {
            remedy += "; also, \(outage.reason); \(outage.remedy)"
        }
        if shown.count > Self.outagesMax { remedy += "; `coronet cluster check NODE` names the other shards" }
        return HealthFinding(condition, isFailing: true, "\(lead), because \(first.reason)", remedy: remedy)
    }
}

extension SlotOutage {
    fileprivate var awaitsSavedWrites: Bool {
        if case .savedWrites = cause { true } else { cause == .loadingSavedWrites }
    }

    fileprivate var reason: String {
        let failure = "the primary \(primary) has failed, and"
        return switch cause {
        case .noMajority(let reachable, let voters): "it reaches only \(reachable) of \(voters) primaries"
        case .noOwner(let slots): "no node owns \(slots) of the slots"
        case .restarted: "it has restarted, and compares its data with that of its replicas"
        case .awaitsReplica: "it has restarted without its AOF, and a replica that may have the data is down"
        case .returning: "the primary \(primary) has just come back"
        case .noReplica: "\(failure) no replica of it answers"
        case .savedWrites(let seconds):
            "the primary \(primary) has stopped with saved writes that its replicas lack, and the shard waits for it"
                + (seconds.map { " for \($0) s more" } ?? "") + " (cluster-saved-writes-timeout)"
        case .loadingSavedWrites: "the primary \(primary) is loading saved writes that its replicas lack"
        case .failoverIsOff: "\(failure) its replicas have cluster-replica-no-failover set"
        case .neverSynced: "\(failure) its replicas have not synced with it"
        case .copyIsTooOld:
            "\(failure) its replicas had been out of sync for longer than cluster-replica-validity-factor allows"
        case .notElectedYet:
            "\(failure) its replica \(replica) has not been elected yet (Redis and Valkey never are with a copy that is too old)"
        }
    }

    fileprivate var remedy: String {
        let forcedFailoverRisk = HealthCondition.forcedFailoverRisk
        let option = needsTakeover ? "TAKEOVER" : "FORCE"
        return switch cause {
        case .noMajority:
            "start the missing primaries, which `coronet cluster check NODE` names, or repair the network; only if they are gone for good, "
                + "send CLUSTER FAILOVER TAKEOVER to a replica of each, because \(forcedFailoverRisk)"
        case .loadingSavedWrites:
            "wait for it, or send CLUSTER FAILOVER \(option) to \(replica) to serve without them: \(forcedFailoverRisk)"
        case .noOwner: "assign them with CLUSTER ADDSLOTSRANGE"
        case .restarted, .returning: "it goes on by itself"
        case .awaitsReplica(let id):
            "start that replica, or send this node CLUSTER FORGET \(id) to serve without it"
        case .noReplica:
            "start \(primary); if only a replica returns, send it CLUSTER FAILOVER FORCE, and \(forcedFailoverRisk); "
                + "if the shard is gone for good, run `coronet cluster replace \(primary) NEW --via NODE`"
        case .savedWrites, .failoverIsOff, .neverSynced, .copyIsTooOld, .notElectedYet:
            "start \(primary); only if it is gone for good, send CLUSTER FAILOVER \(option) to \(replica), because \(forcedFailoverRisk)"
        }
    }
}
