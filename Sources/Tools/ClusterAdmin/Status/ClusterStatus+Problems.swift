import Service
import Wire

extension ClusterStatus {
    /// Causes before their effects. Empty for a healthy cluster.
    var problems: [String] {
        let unassigned = Slot.count - view.members.reduce(0) { $0 + $1.slotCount }
        let down = entries.filter { $0.state?.isClusterUp == false }
        var lines = entries.compactMap(outage) + readFailures + entries.compactMap(problem)
        if unassigned > 0 { lines.append("no node owns \(counted(unassigned, "slot"))") }
        if !down.isEmpty {
            lines.append("\(Self.list(down)) \(down.count == 1 ? "reports" : "report") the cluster as down")
        }
        return lines
    }

    private static func list(_ entries: [Entry]) -> String {
        entries.map { "\($0.member.address)" }.joined(separator: ", ")
    }

    /// What to do about a dead primary that still owns slots.
    private func outage(of primary: Entry) -> String? {
        guard primary.isDead, !primary.member.slots.isEmpty else { return nil }
        let node = primary.member.address
        let shard = "the shard of \(node) (\(counted(primary.member.slotCount, "slot")))"
        let replicas = entries.filter { $0.member.primaryID == primary.member.id }
        if replicas.allSatisfy(\.isDead) {
            return "\(shard) has no live node; start \(node)"
                + (replicas.isEmpty ? "" : ", then \(Self.list(replicas))")
                + "; if the shard is gone for good, `coronet cluster replace \(node) NEW --via \(askedNode)` gives its slots to a new node, without their keys"
        }
        let copies = replicas.compactMap { replica in
            replica.state.map {
                "replica \(replica.member.address) has \(counted($0.keyCount, "key"))"
                    + (Self.obstacle(toElecting: replica.member, $0).map { " and \($0)" } ?? "")
            }
        }
        let voters = entries.filter { !$0.member.slots.isEmpty }
        let option = 2 * voters.count { !$0.isDead } > voters.count ? "FORCE" : "TAKEOVER"
        return "\(shard) has no live primary; start \(node)"
            + (option == "FORCE" ? "" : ", since no majority of the primaries is left to elect a replica")
            + "; only if it is gone for good and no replica takes over, send CLUSTER FAILOVER \(option) to one: \(HealthCondition.forcedFailoverRisk)"
            + (copies.isEmpty ? "" : " (\(copies.joined(separator: "; ")))")
    }

    /// Why a replica does not stand for election, as far as any server's settings and INFO show it.
    private static func obstacle(toElecting replica: ClusterView.Member, _ state: NodeState) -> String? {
        if state.hasNeverSynced { return "has not synced" }
        if replica.flags.contains("nofailover") { return "has cluster-replica-no-failover set" }
        // The copy of such a replica does not age while its primary is down. It reports itself if it is too old.
        guard state.settings?["cluster-saved-writes-timeout"] == nil else { return nil }
        let (factor, timeout) = (
            NodeState.count(state.settings?["cluster-replica-validity-factor"]) ?? 0,
            NodeState.count(state.settings?["cluster-node-timeout"]) ?? 0
        )
        guard factor > 0, let seconds = state.number("master_link_down_since_seconds"),
            Double(seconds) * 1000 > Double(timeout) * (Double(factor) + 1) + 10_000
        else { return nil }
        return "has been out of sync for \(seconds) s, beyond cluster-replica-validity-factor"
    }

    /// One line for all members that cannot be read for the same reason.
    private var readFailures: [String] {
        var groups: [(reason: String, entries: [Entry])] = []
        var others: [String] = []
        for entry in entries {
            guard let failure = entry.failure else { continue }
            let (text, prefix) = ("\(failure)", "\(entry.member.address): ")
            let reason = String(text.dropFirst(prefix.count))
            if !text.hasPrefix(prefix) {
                others.append(text)
            } else if let index = groups.firstIndex(where: { $0.reason == reason }) {
                groups[index].entries.append(entry)
            } else {
                groups.append((reason, [entry]))
            }
        }
        return groups.map { "\(Self.list($0.entries)): \($0.reason)" } + others
    }

    private func problem(of entry: Entry) -> String? {
        guard let state = entry.state else { return nil }
        let node = entry.member.address
        if entry.isMarkedFailing { return "\(node) answers, but is marked as failing" }
        if !state.view.agrees(with: view) {
            return "\(node) has a different view of the members, roles or slots"
        }
        if !entry.isPrimary && !state.isLinkUp {
            return "\(node) is not in sync with its primary\(Self.linkDetails(state))"
        }
        let open = state.view.myself.openSlotCount
        return open > 0 ? "\(node) is importing or migrating \(counted(open, "slot"))" : nil
    }

    private static func linkDetails(_ state: NodeState) -> String {
        // During a sync, the last error is that of an earlier attempt.
        var reason =
            state.info["master_sync_in_progress"] == "1"
            ? "a full sync is under way" : state.info["master_link_last_error"] ?? ""
        if state.info["master_sync_catching_up"] == "1" { reason = "it is catching up" }
        let staysReplica = state.settings?["cluster-replica-validity-factor"] != "0"
        return (reason.isEmpty ? "" : " (\(TopTable.printable(reason.utf8)))")
            + (state.hasNeverSynced ? "; it \(HealthCondition.neverSynced(staysReplica: staysReplica))" : "")
    }
}
