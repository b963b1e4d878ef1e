import Service
import Wire

extension ClusterStatus {
    /// Reads what the members should have in common, for `warnings`.
    package mutating func compareMembers(client: AdminClient) {
        var (profiles, failures) = ([MemberProfile](), [String]())
        for entry in entries {
            guard let state = entry.state else { continue }
            do { profiles.append(try client.profile(of: entry.member.address, in: state)) } catch {
                failures.append("a member was not compared with the others: \(error)")
            }
        }
        differences = MemberProfile.differences(among: profiles) + failures
    }

    /// What works today, and would not after the loss of a host or zone, or after a failover.
    var warnings: [String] { risks + differences + findings(failing: false) }

    /// `problems`, and the nodes that refuse requests although the cluster is whole. Those hold no restart or slot move up, since that
    /// may be the remedy.
    var allProblems: [String] { problems + findings(failing: true) }

    fileprivate func findings(failing: Bool) -> [String] {
        entries.flatMap { entry in
            (entry.state?.findings ?? []).filter { $0.isFailing == failing }.map {
                "\(entry.member.address): \(TopTable.printable($0.message.utf8))"
            }
        }
    }

    /// A replica that does not answer protects nothing. While an owner does not, its zone is unknown and nothing can be moved.
    private var risks: [String] {
        func site(_ entry: Entry) -> ReplicaPlacement.Site {
            ReplicaPlacement.Site(host: entry.member.address.host, zone: entry.state?.zone ?? "")
        }
        let shards = entries.filter { !$0.member.slots.isEmpty }.map { primary in
            let replicas = entries.filter { $0.member.primaryID == primary.member.id && $0.state != nil }
            return Exposure.Shard(
                name: "\(primary.member.address)", primary: site(primary), replicas: replicas.map(site))
        }
        guard hasAllOwners, shards.contains(where: { !$0.replicas.isEmpty }) else { return [] }
        let risks = Exposure.warnings(shards).map { TopTable.printable($0.utf8) }
        let better = PrimarySpread.choose(shards.map { [$0.primary] + $0.replicas })
        guard better.contains(where: { $0 > 0 }) else { return risks }
        return risks + [
            "the primaries are spread unevenly; run `coronet cluster rebalance \(askedNode) --by zone`"
        ]
    }
}

extension AdminClient {
    /// The warnings of `status`, for the end of a command that has changed the cluster.
    func warningLines(asking member: NodeAddress) -> [String] {
        do {
            var status = try ClusterStatus(asking: member, client: self)
            status.compareMembers(client: self)
            return (status.warnings + status.findings(failing: true)).map { "Warning: \($0)." }
        } catch {
            return ["Warning: the cluster was not checked afterwards: \(error)."]
        }
    }
}
