import Service
import Wire

/// A primary with its slots and replicas, at a time when no slot of the cluster is changing its owner.
struct ShardState {
    let primary: Candidate
    /// Those that answer.
    let replicas: [Candidate]

    var slots: [ClosedRange<Int>] { primary.member.slots }

    /// Throws unless every slot has one working owner, all owners agree on that, and no slot is moving.
    static func all(in survey: ClusterSurvey) throws -> [ShardState] {
        if let down = survey.status.entries.first(where: { $0.state == nil && !$0.member.slots.isEmpty }) {
            throw down.failure ?? AdminError("\(down.member.address) does not answer")
        }
        try survey.requireAllOwners()
        guard survey.unfinished.isEmpty else {
            throw AdminError(
                "slots are moving; `coronet cluster rebalance \(survey.status.askedNode)` finishes a move that has stopped"
            )
        }
        let primaries = survey.primaries.filter { !$0.member.slots.isEmpty }
        for node in primaries {
            guard node.state.isClusterUp else {
                throw AdminError("\(node.address) reports the cluster as down")
            }
            guard primaries.allSatisfy({ node.state.view[$0.id]?.slots == $0.member.slots }) else {
                throw AdminError("\(node.address) has a different view of the slots")
            }
        }
        return primaries.map { ShardState(primary: $0, replicas: survey.replicas(of: $0.id)) }
    }

    /// What has happened to the shard since, if that may have taken keys from its primary. A slot that has left and come back shows
    /// in the config epoch.
    func change(client: AdminClient) -> String? {
        let state: NodeState
        do { state = try client.state(of: primary.address) } catch { return "\(error)" }
        let now = state.view.myself
        if state.runID != primary.state.runID { return "\(primary.address) has restarted" }
        if now.primaryID != nil { return "\(primary.address) has failed over" }
        if now.slots != slots || !now.openSlots.isEmpty || now.configEpoch != primary.member.configEpoch {
            return "the slots of \(primary.address) have changed"
        }
        return nil
    }
}

extension NodeState {
    /// Changes at every start.
    var runID: String { info["run_id"] ?? "" }
}

extension AdminClient {
    /// Waits until a replica has applied all that its primary has written so far.
    func catchUp(_ replica: NodeAddress, with primary: NodeAddress, seconds: Int) throws {
        func fields(_ node: NodeAddress) throws -> [String: String] {
            NodeState.fields(of: try run(["INFO", "replication"], on: node))
        }
        let goal = try fields(primary)
        try wait(for: "\(replica) to catch up with \(primary)", seconds: seconds) {
            let own = try fields(replica)
            guard own["master_link_status"] == "up" else { return "its link is not up" }
            guard try own["master_replid"] == fields(primary)["master_replid"] else {
                return "it follows another history"
            }
            let behind =
                (NodeState.count(goal["master_repl_offset"]) ?? 0)
                - (NodeState.count(own["slave_repl_offset"]) ?? 0)
            return behind > 0 ? "it is \(FixedText.size(behind)) behind" : nil
        }
    }
}
