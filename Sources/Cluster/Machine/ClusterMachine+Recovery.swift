/// A primary after a restart.
///
/// If it came back before anybody noticed, its replicas would resynchronize and lose whatever it has lost. So it serves neither
/// clients nor replicas until it has heard from each replica. If one has data, it declares itself failed, with an ordinary FAIL
/// message that Redis members act on too, and the usual election follows.
struct Recovery {
    /// It has loaded no key.
    var isEmpty = false
    /// Since when it has been waiting for an election.
    var yieldedAt: Int64?
    var declaredAt: Int64?
}

extension ClusterMachine {
    /// The node has loaded its data and joins the bus.
    /// - Parameters:
    ///   - occupied: the slots in which it has keys.
    ///   - isDurable: every write was on disk before it was acknowledged, so no replica has one that the node lacks.
    package func start(occupied: SlotSet, isDurable: Bool) {
        tickedAt = now
        if recovery != nil { rejoinAt = now + 2000 }
        recovery?.isEmpty = occupied.isEmpty
        if isDurable, !occupied.isEmpty { recovery = nil }
        if myself.isPrimary { adopt(discardStrayKeys(in: occupied.subtracting(myself.slots))) }
        migrations.resumeCommit()
    }

    /// Keys outside this node's slots are kept: it takes the slots that have no owner, and marks the others as importing.
    private func adopt(_ strays: SlotSet) {
        guard !strays.isEmpty else { return }
        var unowned = strays
        for owner in members {
            for slot in owner.slots.intersection(strays).ranges.joined() { config.importing[slot] = owner.id }
            unowned = unowned.subtracting(owner.slots)
        }
        assign(unowned, to: myself)
        warn(
            "loaded keys in \(strays.count) slots of which this node was not the owner: took \(unowned.count) "
                + "unassigned slots and marked the others as importing")
    }

    func continueRecovery() {
        guard var current = recovery else { return }
        guard myself.isVoter else { return recovery = nil }
        let candidates = replicas(of: myself).filter { !$0.flags.has(.noFailover) }
        guard candidates.contains(where: { $0.offset > 0 && !$0.flags.isUnreachable }) else {
            // A FAIL flag from nodes.conf says nothing about the present.
            let isSettled = candidates.allSatisfy {
                $0.offset <= 0 && $0.heardAt != nil || age($0.pingSentAt ?? now) > options.nodeTimeout
            }
            if isSettled, now >= rejoinAt, reachesMajority { recovery = nil }
            return
        }
        if current.yieldedAt == nil {
            notice("a replica may hold newer data than this restarted node: yielding to it")
        }
        if current.yieldedAt == nil || !reachesMajority { current.yieldedAt = now }
        // With no data of its own there is nothing to gain from giving up.
        guard current.isEmpty || age(current.yieldedAt) < 4 * electionRetryTime else {
            warn("no replica took over; continuing as primary with the data loaded from disk")
            return recovery = nil
        }
        if age(current.declaredAt) >= 300 {
            current.declaredAt = now
            send(message(.fail, .fail(myself.id)), to: peers)
        }
        recovery = current
    }
}
