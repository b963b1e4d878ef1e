import Reactor

extension AdminClient {
    /// Longer than a primary pauses its writes for a failover that fails, by default.
    private static let attemptMillis: UInt64 = 12_000
    private static let attemptsMax = 3

    /// Has a node take over the shard that `planned` led when a plan was made, from whoever leads it now. Returns why that was left out:
    /// the node leads the shard already, or replica migration has moved it to another.
    func handOver(shardOf planned: Candidate, to node: Candidate, among nodes: [Candidate], seconds: Int)
        throws
        -> String?
    {
        let view = try view(from: node.address)
        let slot = planned.member.slots.first?.lowerBound
        let owner = slot.flatMap { slot in view.members.first { $0.slots.contains { $0.contains(slot) } } }
        guard let primary = nodes.first(where: { $0.id == owner?.id ?? planned.id }) else {
            throw AdminError(
                "a node that has joined since the plan was made leads the shard of \(planned.address)")
        }
        if primary.id == node.id { return "\(node.address) is the shard's primary already" }
        guard view.myself.primaryID == primary.id else { return "\(node.address) has moved to another shard" }
        try handOver(from: primary, to: node, seconds: seconds)
        return nil
    }

    /// Has one of the replicas that a primary has now take over. False if it has none.
    func vacate(_ primary: Candidate, seconds: Int, say: (String) -> Void) throws -> Bool {
        let replicas = try ClusterSurvey(asking: primary.address, client: self).replicas(of: primary.id)
        guard let standIn = replicas.first(where: \.mayTakeOver) ?? replicas.first else { return false }
        say("Hand over from \(primary.address) to \(standIn.address), since the cluster has changed")
        try handOver(from: primary, to: standIn, seconds: seconds)
        return true
    }

    /// Has a replica replace its primary by CLUSTER FAILOVER, which loses no write. Returns once the old primary follows it.
    func handOver(from primary: Candidate, to replica: Candidate, seconds: Int) throws {
        // Writes are paused for what is left after this.
        try catchUp(replica.address, with: primary.address, seconds: seconds)
        var (attempts, nextAttempt) = (0, Instant.past)
        try wait(for: "\(replica.address) to take over from \(primary.address)", seconds: seconds) {
            if try view(from: replica.address).myself.primaryID == nil {
                return try view(from: primary.address).myself.primaryID == replica.id
                    ? nil : "the old primary has not heard of it"
            }
            if SystemClock.monotonic >= nextAttempt {
                guard attempts < Self.attemptsMax else {
                    throw AdminError(
                        "\(replica.address) has not taken over from \(primary.address) in \(attempts) attempts; its log says why"
                    )
                }
                try run(["CLUSTER", "FAILOVER"], on: replica.address)
                attempts += 1
                nextAttempt = SystemClock.monotonic.advanced(byMillis: Self.attemptMillis)
            }
            return "it has not been elected"
        }
    }
}
