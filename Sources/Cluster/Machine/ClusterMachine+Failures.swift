// A member is suspected (PFAIL) after `cluster-node-timeout` of silence, and has failed (FAIL) once a majority of the primaries
// suspect it.
extension ClusterMachine {
    /// Primaries ping each other this often, so that a frozen one is noticed as soon as one whose connections were closed.
    static let primaryPingMillis: Int64 = 500

    /// The part of the node timeout that is left once a PING is out. No shorter stall makes a member suspect.
    var pongTimeout: Int64 { max(options.nodeTimeout / 2, options.nodeTimeout - Self.primaryPingMillis) }

    /// Time in which this node did not run is not held against the others.
    func allowForStall() {
        guard let tickedAt, now - tickedAt > 3 * Self.tickMillis else { return }
        for member in members {
            member.pingSentAt = member.pingSentAt.map { min(now, $0 + now - tickedAt) }
        }
        guard let leaseEnd, now >= leaseEnd else { return }
        warn("this node stalled for \(now - tickedAt) ms; checking that it is still a primary")
        rejoinAt = max(rejoinAt, now + 500)
        for member in peers { ping(member) }
    }

    func detectFailures() {
        var hasNewSuspect = false
        for member in peers where !member.flags.isUnreachable {
            // A member that sends but never answers gets twice the time.
            guard let asked = member.pingSentAt, age(asked) > pongTimeout,
                age(member.heardAt ?? asked) > options.nodeTimeout || age(asked) > 2 * options.nodeTimeout
            else { continue }
            member.flags.insert(.suspected)
            hasNewSuspect = true
            failIfAgreed(member)
        }
        if hasNewSuspect, myself.isVoter { announce(to: peers.filter { $0.isVoter }) }
    }

    /// The primaries that have recently reported a member unreachable.
    func reporters(of member: Member) -> [Member] {
        member.failureReports = member.failureReports.filter { age($0.value) <= 2 * options.nodeTimeout }
        return member.failureReports.keys.compactMap { byID[$0] }
    }

    func failIfAgreed(_ member: Member) {
        guard member.flags.has(.suspected),
            (reporters(of: member) + [myself]).count(where: { $0.isVoter }) >= quorum
        else { return }
        markFailed(member, because: "a majority of the primaries cannot reach it")
        send(message(.fail, .fail(member.id)), to: peers)
    }

    func markFailed(_ member: Member, because reason: String) {
        member.flags.remove(.suspected)
        member.flags.insert(.failed)
        member.failedAt = now
        warn("node \(member.id) has failed: \(reason)")
        changed()
    }

    /// The member has answered. A failed primary stays failed while one of its replicas may be in an election.
    func clearFailure(of member: Member) {
        member.flags.remove(.suspected)
        guard member.hasFailed,
            !member.isVoter || replicas(of: member).isEmpty || age(member.failedAt) > electionTimeout
        else { return }
        member.flags.remove(.failed)
        notice("node \(member.id) is reachable again")
        changed()
    }
}
