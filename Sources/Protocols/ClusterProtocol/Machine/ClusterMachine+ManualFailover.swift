/// CLUSTER FAILOVER on the replica: it waits for the primary's final offset, catches up, and then asks for votes.
struct ManualFailover {
    let end: Int64
    /// FORCE: does not wait for the primary.
    let isForced: Bool
    var primaryOffset: Int64?
}

/// The same on the primary. Writes stay paused for twice as long as the replica tries, so that a late winner loses none.
struct Handover {
    let replica: Member
    let offerEnd: Int64
    let pauseEnd: Int64
    var finalOffset: Int64?
}

extension ClusterMachine {
    func beginManualFailover(from head: Member, isForced: Bool) {
        notice("manual failover requested")
        election = nil
        manualFailover = ManualFailover(end: now + options.manualFailoverTimeout, isForced: isForced)
        if !isForced { send(message(.manualFailover), to: [head]) }
    }

    func isManualFailoverReady() -> Bool {
        guard let attempt = manualFailover else { return false }
        guard now < attempt.end else {
            warn("manual failover timed out")
            (manualFailover, election) = (nil, nil)
            return false
        }
        return attempt.isForced || hasCopy && replication.offset >= attempt.primaryOffset ?? .max
    }

    func beginHandover(to replica: Member) {
        guard replica.primaryID == myself.id, myself.isPrimary else { return }
        let timeout = options.manualFailoverTimeout
        handover = Handover(replica: replica, offerEnd: now + timeout, pauseEnd: now + 2 * timeout)
        notice("pausing writes for a manual failover to node \(replica.id)")
        actions.append(.pauseWrites(millis: 2 * timeout))
    }

    /// No write is in progress any more, and `offset` is the end of the last one.
    package func writesPaused(at offset: Int64) {
        handover?.finalOffset = offset
        continueHandover()
    }

    func continueHandover() {
        guard let handover else { return }
        if now >= handover.pauseEnd {
            warn("manual failover timed out; resuming writes")
            endHandover()
        } else if handover.finalOffset != nil, now < handover.offerEnd {
            ping(handover.replica)
        }
    }

    func endHandover() {
        if handover.take() != nil { actions.append(.resumeWrites) }
    }
}
