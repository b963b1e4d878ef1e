/// One round of PINGs. A member that knows a better claim to this node's slots sends UPDATE before its PONG, so slots that the
/// node still owns after the round are accepted as its own by everybody who answered.
struct OwnershipPoll {
    private var epoch: UInt64?
    private var askedAt: [NodeID: Int64] = [:]
    private var answered: Set<NodeID> = []
    private var countedAt: Int64?

    /// Sends the missing PINGs. True once a majority and all reachable members of the job's two groups have answered.
    mutating func isComplete(on machine: ClusterMachine, groups: [NodeID]) -> Bool {
        // Counting visits every member, so a large cluster does not count after each PONG.
        guard machine.age(countedAt) >= machine.members.count / 200 else { return false }
        countedAt = machine.now
        if epoch != machine.myself.configEpoch {
            (epoch, askedAt, answered) = (machine.myself.configEpoch, [:], [machine.id])
        }
        // The PONG to an earlier PING says nothing about the present claim.
        for peer in machine.peers where peer.isConnected && peer.pingSentAt == nil {
            if let time = askedAt[peer.id] {
                // Equal epochs are settled by the collision rule first.
                let isTied = peer.isPrimary && peer.configEpoch == epoch
                if peer.pongReceivedAt ?? .min >= time, !isTied { answered.insert(peer.id) }
            } else {
                askedAt[peer.id] = machine.now
                machine.ping(peer)
            }
        }
        let silent = machine.peers.filter { !answered.contains($0.id) && !$0.flags.isUnreachable }
        let votes = machine.members.count { $0.isVoter && answered.contains($0.id) }
        return votes >= machine.quorum
            && !silent.contains { groups.contains($0.id) || groups.contains($0.primaryID ?? $0.id) }
    }
}
