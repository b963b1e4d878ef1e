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
            [""] + entries.compactMap(syncProgress) + warnings.map { "Warning: \($0)" } + [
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

    /// Of a replica in a full sync, or catching up after one, as its primary reports it.
    private func syncProgress(of replica: Entry) -> String? {
        guard let primary = primaryState(of: replica), let link = link(of: replica, at: primary),
            link["state"] != "online" || link["spool_bytes"] != nil
        else { return nil }
        let hasLoaded =
            replica.state?.isLinkUp == true || replica.state?.info["master_sync_catching_up"] == "1"
        var stage = hasLoaded ? "is catching up" : "is loading the snapshot"
        if link["state"] == "wait_bgsave" { stage = "waits for a snapshot" }
        if link["state"] == "send_bulk" {
            stage = "is receiving the snapshot"
            if let done = primary.number("current_save_keys_processed"),
                let total = primary.number("current_save_keys_total"), total > 0
            {
                stage +=
                    ", \(Int(Double(min(done, total)) / Double(total) * 100)) % of \(counted(total, "key"))"
            }
        }
        let spooled = NodeState.count(link["spool_bytes"]).map {
            "; its primary has spooled \(FixedText.size($0)) for it"
        }
        return "Full sync: \(replica.member.address) \(stage)\(spooled ?? "")."
    }

    private func primaryState(of replica: Entry) -> NodeState? {
        entries.first { $0.member.id == replica.member.primaryID }?.state
    }

    /// The parts of the primary's INFO line about the replica. That has the numeric address of one that announces a name.
    private func link(of replica: Entry, at primary: NodeState) -> [String: String]? {
        let address = replica.member.address
        let links = primary.info.filter { $0.key.hasPrefix("slave") }.values.map(NodeState.parts).filter {
            $0["port"] == String(address.port)
        }
        let hasOneReplica = entries.count { $0.member.primaryID == replica.member.primaryID } == 1
        return links.first { $0["ip"] == address.host }
            ?? (hasOneReplica && links.count == 1 ? links[0] : nil)
    }

    /// What the replica has not acknowledged, as its primary reports it. Only Coronet reports a time.
    private func lag(of replica: Entry) -> String? {
        guard let state = replica.state, state.isLinkUp,
            let primary = primaryState(of: replica),
            let written = primary.number("master_repl_offset")
        else { return nil }
        let link = link(of: replica, at: primary)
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
