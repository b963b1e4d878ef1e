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
        var suspects: [Member] = []
        for member in members.dropFirst() {
            // A member that sends but never answers gets twice the time.
            guard let asked = member.pingSentAt, !member.flags.isUnreachable, !member.flags.has(.handshake),
                age(asked) > pongTimeout,
                age(member.heardAt ?? asked) > options.nodeTimeout || age(asked) > 2 * options.nodeTimeout
            else { continue }
            member.flags.insert(.suspected)
            suspects.append(member)
        }
        guard !suspects.isEmpty else { return }
        lastCensus = nil
        if myself.isVoter { hasNewSuspect = true }
        failIfAgreed(suspects)
    }

    /// The primaries that have recently reported a member unreachable.
    func reporters(of member: Member) -> [Member] {
        let oldest = now - 2 * options.nodeTimeout
        if member.failureReports.values.contains(where: { $0 < oldest }) {
            member.failureReports = member.failureReports.filter { $0.value >= oldest }
        }
        return members.filter { $0.isPrimary && member.failureReports[ObjectIdentifier($0)] != nil }
    }

    func failIfAgreed(_ candidates: [Member]) {
        let needed = quorum - (myself.isVoter ? 1 : 0)
        for member in candidates where member.flags.has(.suspected) && member.failureReports.count >= needed {
            guard reporters(of: member).count(where: { $0.isVoter }) >= needed else { continue }
            markFailed(member, because: "a majority of the primaries cannot reach it")
            undeclaredFailures.insert(member.id)
        }
    }

    /// Sends FAIL to everybody. All primaries see a majority at about the same time, so in a large cluster each waits for its next
    /// tick, and the first spares the others from sending.
    func declareFailures() {
        guard !undeclaredFailures.isEmpty else { return }
        let ids = undeclaredFailures.sorted()
        undeclaredFailures = []
        guard ids.count > 1 else { return send(message(.fail, .fail(ids[0])), to: peers) }
        send(message(.fail, .failures(ids)), to: peers.filter { $0.isCoronet })
        let others = peers.filter { !$0.isCoronet }
        for id in ids { send(message(.fail, .fail(id)), to: others) }
    }

    /// A FAIL message has named the member.
    func learnFailure(of id: NodeID, from sender: Member) {
        undeclaredFailures.remove(id)
        guard let member = byID[id], member !== myself, !member.hasFailed else { return }
        markFailed(member, because: "reported by node \(sender.id)")
    }

    /// The failed members that the sender of a heartbeat only suspects.
    func failuresMissed(in message: BusMessage) -> [Member] {
        guard message.isCoronet, case .heartbeat(let heartbeat) = message.body else { return [] }
        return heartbeat.gossip.prefix(members.count).compactMap { entry in
            guard entry.flags.has(.suspected), let member = byID[entry.id], member.hasFailed else {
                return nil
            }
            return member
        }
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
        if member.flags.remove(.suspected) != nil { lastCensus = nil }
        guard member.hasFailed,
            !member.isVoter || replicas(of: member).isEmpty || age(member.failedAt) > electionTimeout
        else { return }
        member.flags.remove(.failed)
        member.failureReports = [:]
        undeclaredFailures.remove(member.id)
        notice("node \(member.id) is reachable again")
        changed()
    }
}
