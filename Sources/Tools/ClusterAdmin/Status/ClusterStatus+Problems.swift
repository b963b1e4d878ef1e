import Service
import Wire

extension ClusterStatus {
    /// Causes before their effects. Empty for a healthy cluster.
    var problems: [String] {
        let down = entries.filter { $0.state?.isClusterUp == false }
        var lines = entries.compactMap(outage).map(\.text) + readFailures + entries.compactMap(problem)
        if let unownedSlots { lines.append(unownedSlots.text) }
        if !down.isEmpty {
            lines.append("\(Self.list(down)) \(down.count == 1 ? "reports" : "report") the cluster as down")
        }
        return lines
    }

    static func list(_ entries: [Entry]) -> String {
        entries.map { "\($0.member.address)" }.joined(separator: ", ")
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
