import Service
import Wire

extension ClusterStatus {
    /// A table of the nodes, the warnings, a summary, and one line per problem.
    package var lines: [String] {
        let heading = ["NODE", "ID", "ROLE", "STATE", "ZONE", "SLOTS", "KEYS", "MEMORY", "LAG"]
        let problems = allProblems
        let answering = entries.filter { $0.state != nil || $0.failure is NodeIsLoading }
        let primaries = answering.filter(\.isPrimary)
        let health = !servesAllSlots ? "down" : problems.isEmpty ? "ok" : "degraded"
        var totals = [
            counted(primaries.count, "primary", "primaries"),
            counted(answering.count - primaries.count, "replica"),
            "\(servedSlotCount) of \(Slot.count) slots served",
            counted(primaries.reduce(0) { $0 &+ ($1.state?.keyCount ?? 0) }, "key"),
        ]
        if answering.count < entries.count {
            totals.insert("\(entries.count - answering.count) unreachable", at: 2)
        }
        let summary =
            [""] + warnings.map { "Warning: \($0)" } + [
                "Cluster \(health): \(totals.joined(separator: ", "))."
            ]
        return tableLines([heading] + entries.map(row)) + summary + problems.map { "Problem: \($0)" }
    }

    private func row(_ entry: Entry) -> [String] {
        let cells: [String?] = [
            entry.label, String(entry.member.id.prefix(8)), entry.role, entry.condition, entry.state?.zone,
            entry.slotsText, entry.state.map { String($0.keyCount) }, entry.state.flatMap(Self.memory),
            lag(of: entry),
        ]
        return cells.map { $0 == "" ? "-" : $0 ?? "-" }
    }

    private static func memory(_ state: NodeState) -> String? {
        guard let used = state.number("used_memory") else { return nil }
        let limit = state.number("maxmemory") ?? 0
        return FixedText.size(used) + (limit > 0 ? "/\(FixedText.size(limit))" : "")
    }

    /// What the replica has not acknowledged, as its primary reports it. Only Coronet reports a time.
    private func lag(of replica: Entry) -> String? {
        guard let state = replica.state, state.isLinkUp,
            let primary = entries.first(where: { $0.member.id == replica.member.primaryID })?.state,
            let written = primary.number("master_repl_offset")
        else { return nil }
        let address = replica.member.address
        let link = primary.info.filter { $0.key.hasPrefix("slave") }.values.map(NodeState.parts).first {
            $0["ip"] == address.host && $0["port"] == String(address.port)
        }
        guard let applied = NodeState.count(link?["offset"]) ?? state.number("slave_repl_offset") else {
            return nil
        }
        let bytes = FixedText.size(max(0, written - applied))
        return NodeState.count(link?["lag_ms"]).map { "\(bytes)/\($0)ms" } ?? bytes
    }
}

extension ClusterStatus.Entry {
    /// The address, indented for a replica.
    var label: String { isPrimary ? "\(member.address)" : "  \(member.address)" }
    var role: String { isPrimary ? "primary" : "replica" }
    var slotsText: String { isPrimary ? String(member.slotCount) : "-" }

    var condition: String {
        if member.flags.contains("fail") { return "failed" }
        guard let state else { return failure is NodeIsLoading ? "loading" : "unreachable" }
        if member.flags.contains("fail?") { return "suspected" }
        if !isPrimary && !state.isLinkUp {
            return state.info["master_sync_in_progress"] == "1" ? "syncing" : "link-down"
        }
        guard state.isClusterUp else { return "cluster-down" }
        return state.findings.contains(where: \.isFailing) ? "refusing" : "ok"
    }
}
