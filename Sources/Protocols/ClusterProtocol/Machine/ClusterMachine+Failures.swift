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
        // Versions without restart flags yield by this message alone.
        if id == sender.id, myself.isVoter { sender.restartFlags.insert(.yielding) }
        guard let member = byID[id], member !== myself, !member.hasFailed else { return }
        markFailed(member, because: "reported by node \(sender.id)")
    }

    /// The failed members that the sender of a heartbeat only suspects, and its own primary if that has failed.
    func failuresMissed(in message: BusMessage) -> [Member] {
        guard message.isCoronet, case .heartbeat(let heartbeat) = message.body else { return [] }
        let suspects = heartbeat.gossip.prefix(members.count).filter { $0.flags.has(.suspected) }.map(\.id)
        let own = message.primaryID.map { suspects.contains($0) ? [] : [$0] } ?? []
        return (suspects + own).compactMap { byID[$0] }.filter(\.hasFailed)
    }

    func markFailed(_ member: Member, because reason: String) {
        member.flags.remove(.suspected)
        member.flags.insert(.failed)
        member.failedAt = now
        warn("node \(member.id) has failed: \(reason)")
        changed()
    }

    /// The member has answered. A failed primary stays failed for the time of an election, unless it says that it serves again, or
    /// `isBack`. Voters elect nobody in place of such a one, and two of them that each saw the other as failed would never serve.
    ///
    /// Its own replica waits until it serves, since the majority may still be cut off from it. One that has reached it all along learns
    /// nothing even from that, since the primary may not know yet that it is cut off.
    func clearFailure(of member: Member, after answer: BusMessage) {
        if member.flags.remove(.suspected) != nil { lastCensus = nil }
        guard member.hasFailed else { return }
        let hasReturned =
            member.id == myself.primaryID
            ? !answer.isClusterDown && age(member.answersSince) <= age(member.failedAt)
            : !answer.isClusterDown || isBack(member)
        guard
            !member.isVoter || hasReturned && !answer.stopsWithData || replicas(of: member).isEmpty
                || age(member.failedAt) > electionTimeout
        else { return }
        member.flags.remove(.failed)
        member.failureReports = [:]
        undeclaredFailures.remove(member.id)
        notice("node \(member.id) is reachable again")
        changed()
    }

    /// Whether a primary that is marked as failed answers this node, and is about to serve. Redis does not say whether it has lost its data.
    func isBack(_ head: Member) -> Bool {
        head.isCoronet && head.answersSince != nil && age(head.pingSentAt ?? now) <= options.nodeTimeout / 4
            && !head.wantsToBeReplaced
    }

    /// A replica that reaches its primary clears the flag, although the majority may still be cut off from that primary.
    func remindReplicasOfFailures() {
        guard ticks % 10 == 0, myself.isVoter, census.reachableVoters < census.voters else { return }
        for head in members where head.isVoter && head.hasFailed && head.answersSince == nil {
            guard age(head.failedAt) > electionTimeout,
                reporters(of: head).count(where: \.isVoter) + 1 >= quorum
            else { continue }
            send(message(.fail, .fail(head.id)), to: replicas(of: head).filter { $0.answersSince != nil })
        }
    }
}
