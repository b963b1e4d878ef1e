/// What the machine needs to know about all members after every event. It is counted again only when a role, a slot or a
/// member's health has changed, so that an ordinary message costs the same in a cluster of any size.
final class Census {
    /// Primaries with slots.
    private(set) var voters = 0
    private(set) var reachableVoters = 0
    /// Slots whose owner has not failed.
    private(set) var coveredSlots = 0
    private(set) var suspects: [Member] = []
    /// This member's primary, or itself.
    let headID: NodeID
    /// The replicas of `headID`.
    private(set) var groupReplicas: [Member] = []
    /// If this member's primary has failed: the failed primaries with a smaller ID that a replica could replace.
    private(set) var groupsAhead = 0
    /// Set by replica migration when it first needs it.
    var migration: (orphans: [Member], isSpare: Bool)?

    /// - Parameter members: this member first.
    init(of members: [Member]) {
        headID = members[0].primaryID ?? members[0].id
        var failedAhead: Set<NodeID> = []
        var hasHeadFailed = false
        for member in members {
            if member.flags.has(.suspected) { suspects.append(member) }
            if member.primaryID == headID { groupReplicas.append(member) }
            if !member.hasFailed { coveredSlots += member.slots.count }
            guard member.isVoter else { continue }
            voters += 1
            if !member.flags.isUnreachable { reachableVoters += 1 }
            if member.hasFailed, member.id < headID { failedAhead.insert(member.id) }
            if member.hasFailed, member.id == headID { hasHeadFailed = true }
        }
        guard hasHeadFailed else { return }
        for member in members where !member.flags.isUnreachable && !member.flags.has(.noFailover) {
            if let id = member.primaryID, failedAhead.remove(id) != nil { groupsAhead += 1 }
        }
    }

    /// For the check that no change has gone uncounted.
    func agrees(with other: Census) -> Bool {
        (voters, reachableVoters, coveredSlots, headID, groupsAhead)
            == (other.voters, other.reachableVoters, other.coveredSlots, other.headID, other.groupsAhead)
            && suspects.elementsEqual(other.suspects, by: ===)
            && groupReplicas.elementsEqual(other.groupReplicas, by: ===)
    }
}

extension ClusterMachine {
    var census: Census {
        if let lastCensus { return lastCensus }
        let census = Census(of: members)
        lastCensus = census
        return census
    }

    /// In a large cluster, the ordinary heartbeats are frequent enough to spread news, and bursts are worth avoiding.
    var isLarge: Bool { members.count > 64 }

    /// The least time between two rounds of messages or connection attempts to all members: a millisecond for each. Up to 100
    /// members that is less than a tick.
    var roundMillis: Int64 { min(Int64(members.count), options.nodeTimeout / 4) }
}
