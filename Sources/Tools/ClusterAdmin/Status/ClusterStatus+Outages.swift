import Service
import Wire

extension ClusterStatus {
    /// Why some slots are not served, and the commands that make the cluster serve them without the nodes that are missing.
    struct Outage {
        let text: String
        var commands: [(node: NodeAddress, words: [String])] = []
    }

    func outage(of primary: Entry) -> Outage? {
        guard !primary.member.slots.isEmpty else { return nil }
        let shard = "the shard of \(primary.member.address) (\(counted(primary.member.slotCount, "slot")))"
        let replicas = entries.filter { $0.member.primaryID == primary.member.id }
        if primary.isDead { return outage(of: shard, without: primary.member.address, replicas) }
        let loading = "the primary \(primary.member.address) is loading saved writes"
        if entries.contains(where: { $0.state?.outageCause?.hasPrefix(loading) == true }),
            let best = Self.fullest(of: replicas)
        {
            let option = best.state.isCoronet ? "FORCE" : "TAKEOVER"
            // No command is offered, since it would destroy writes that a live node has.
            return Outage(
                text:
                    "\(shard) is not served while \(loading) that its replicas lack; wait for it, or send CLUSTER FAILOVER \(option) to \(best.node): \(HealthCondition.forcedFailoverRisk)"
            )
        }
        // Only the primary itself knows why it answers and does not serve. Causes in other shards have their own lines.
        guard let state = primary.state, let cause = state.outageCause, cause.hasPrefix("it ") else {
            return nil
        }
        let lead = "\(shard) is not served, and its primary says that \(cause)"
        if cause.contains("without its AOF") {
            guard replicas.allSatisfy({ $0.isDead || $0.state?.keyCount == 0 }) else {
                return Outage(
                    text:
                        "\(lead); start that replica; only if it is gone for good, send CLUSTER FAILOVER FORCE to another one: \(HealthCondition.forcedFailoverRisk)",
                    commands: Self.fullest(of: replicas).map {
                        [($0.node, ["CLUSTER", "FAILOVER", "FORCE"])]
                    } ?? [])
            }
            let missing = state.view.members.filter {
                $0.primaryID == primary.member.id && !$0.flags.isDisjoint(with: ["fail", "fail?"])
            }
            return Outage(
                text:
                    "\(lead); start that replica; only if it is gone for good, send the primary CLUSTER FORGET, and the shard is then empty",
                commands: missing.map { (primary.member.address, ["CLUSTER", "FORGET", $0.id]) })
        }
        guard cause.hasPrefix("it reaches") else { return Outage(text: "\(lead); it goes on by itself") }
        guard hasAllOwners else { return nil }
        let connected = replicas.filter { $0.state?.outageCause?.hasPrefix("it reaches") != true }
        guard let best = Self.fullest(of: connected) else {
            return Outage(text: "\(lead); repair the network")
        }
        return Outage(
            text:
                "\(lead); repair the network; only if its links are gone for good, send CLUSTER FAILOVER FORCE to a replica: \(HealthCondition.forcedFailoverRisk)",
            commands: best.state.isLinkUp
                && best.state.number("slave_repl_offset") ?? 0 >= state.number("master_repl_offset") ?? .max
                ? [(best.node, ["CLUSTER", "FAILOVER", "FORCE"])] : [])
    }

    private func outage(of shard: String, without node: NodeAddress, _ replicas: [Entry]) -> Outage {
        if replicas.allSatisfy(\.isDead) {
            return Outage(
                text: "\(shard) has no live node; start \(node)"
                    + (replicas.isEmpty ? "" : ", then \(Self.list(replicas))")
                    + "; if the shard is gone for good, `coronet cluster replace \(node) NEW --via \(askedNode)` gives its slots to a new node, without their keys"
            )
        }
        let copies = replicas.filter { !$0.isDead }.map { replica in
            replica.state.map {
                "replica \(replica.member.address) has \(counted($0.keyCount, "key"))"
                    + (Self.obstacle(toElecting: replica.member, $0).map { " and \($0)" } ?? "")
            } ?? "wait for replica \(replica.member.address), which cannot tell yet what it has"
        }
        let (voters, best) = (entries.filter { !$0.member.slots.isEmpty }, Self.fullest(of: replicas))
        let hasMajority = 2 * voters.count { !$0.isDead } > voters.count
        // Redis and Valkey get no votes by FORCE once those have been withheld.
        let isRefused =
            best?.state.isCoronet == false
            && voters.contains {
                $0.state?.info[HealthFinding.fieldPrefix + HealthCondition.failoverWithheld.rawValue] != nil
            }
        let option = hasMajority && !isRefused ? "FORCE" : "TAKEOVER"
        return Outage(
            text: "\(shard) has no live primary; start \(node)"
                + (hasMajority ? "" : ", since no majority of the primaries is left to elect a replica")
                + "; only if it is gone for good and no replica takes over, send CLUSTER FAILOVER \(option) to one: \(HealthCondition.forcedFailoverRisk)"
                + (copies.isEmpty ? "" : " (\(copies.joined(separator: "; ")))"),
            commands: best.map { [($0.node, ["CLUSTER", "FAILOVER", option])] } ?? [])
    }

    /// Nil while a live replica cannot tell what it has, or if one knows of another primary already.
    private static func fullest(of replicas: [Entry]) -> (node: NodeAddress, state: NodeState)? {
        guard replicas.allSatisfy({ $0.isDead || $0.state?.view.myself.primaryID == $0.member.primaryID })
        else { return nil }
        let live = replicas.compactMap { entry in entry.state.map { (node: entry.member.address, state: $0) }
        }
        func merit(of state: NodeState) -> (Int, Int) {
            // After a restart, one of these is the position of what it has loaded.
            let offset = ["slave_repl_offset", "master_repl_offset"].compactMap(state.number).max() ?? 0
            return (state.keyCount > 0 ? max(1, offset) : 0, state.keyCount)
        }
        return live.max { merit(of: $0.state) < merit(of: $1.state) }
    }

    /// Why a replica does not stand for election, as far as any server's settings and INFO show it.
    private static func obstacle(toElecting replica: ClusterView.Member, _ state: NodeState) -> String? {
        if state.hasNeverSynced { return "has not synced" }
        if replica.flags.contains("nofailover") { return "has cluster-replica-no-failover set" }
        // The copy of such a replica does not age while its primary is down. It reports itself if it is too old.
        guard state.settings?["cluster-saved-writes-timeout"] == nil else {
            return state.outageCause?.contains("cluster-replica-validity-factor") == true
                ? "had been out of sync for longer than cluster-replica-validity-factor allows" : nil
        }
        let (factor, timeout) = (
            NodeState.count(state.settings?["cluster-replica-validity-factor"]) ?? 0,
            NodeState.count(state.settings?["cluster-node-timeout"]) ?? 0
        )
        guard factor > 0, let seconds = state.number("master_link_down_since_seconds"),
            Double(seconds) * 1000 > Double(timeout) * (Double(factor) + 1) + 10_000
        else { return nil }
        return "has been out of sync for \(seconds) s, beyond cluster-replica-validity-factor"
    }

    var unownedSlots: Outage? {
        let unassigned = Slot.count - view.members.reduce(0) { $0 + $1.slotCount }
        guard unassigned > 0 else { return nil }
        return Outage(
            text:
                "no node owns \(counted(unassigned, "slot")); if their primary was forgotten, bring it back with CLUSTER MEET; "
                + "otherwise send CLUSTER ADDSLOTSRANGE to the primary that has their keys, or to any if none has"
        )
    }
}

extension NodeState {
    fileprivate var isCoronet: Bool { info["coronet_version"] != nil }

    /// The first cause of unserved slots that its INFO health names, which is that of its own shard if that has one.
    fileprivate var outageCause: String? {
        let names = [HealthCondition.clusterDown, .slotsUnserved].map(\.rawValue)
        let message = HealthFinding.all(in: info).first { names.contains($0.name) }?.message ?? ""
        let parts = message.prefix { $0 != ";" }.split(separator: ", because ", maxSplits: 1)
        return parts.count == 2 ? TopTable.printable(parts[1].utf8) : nil
    }
}
