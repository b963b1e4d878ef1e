/// A replica's attempt to replace its primary.
struct Election {
    var startAt: Int64
    var rank: Int
    /// Nil until votes have been requested.
    var epoch: UInt64?
    var askedAt: Int64?
    var voters: Set<NodeID> = []
}

extension ClusterMachine {
    var electionTimeout: Int64 { max(2 * options.nodeTimeout, 2000) }
    /// A little longer than voters refuse a second vote for the same group.
    var electionRetryTime: Int64 { electionTimeout + 500 }

    var hasCopy: Bool { !awaitsSync && replication.millisSinceContact != nil }

    /// On the bus, a replica's offset is 0 exactly if it has no copy of its primary's data.
    var advertisedOffset: Int64 {
        myself.isPrimary ? replication.offset : hasCopy ? max(1, replication.offset) : 0
    }

    // MARK: Candidate

    func continueElection() {
        let isManual = isManualFailoverReady()
        guard let head = primary(of: myself), head.isVoter, isManual || head.hasFailed && mayReplace(head)
        else {
            // Votes that have been given stay valid if the primary fails again.
            if election?.epoch == nil { election = nil }
            return
        }
        if age(election?.startAt) > electionRetryTime { scheduleElection(against: head, isManual: isManual) }
        guard var current = election else { return }
        if current.epoch == nil {
            let newRank = isManual ? 0 : rank(under: head)
            current.startAt += Int64(newRank - current.rank) * Self.rankDelay
            current.rank = newRank
            guard now >= current.startAt else { return election = current }
            config.currentEpoch &+= 1
            (current.epoch, current.startAt) = (config.currentEpoch, now)
            changed(isDurable: true)
            notice("requesting votes for epoch \(config.currentEpoch) to replace node \(head.id)")
        }
        guard let epoch = current.epoch, age(current.startAt) <= electionTimeout else { return }
        if current.voters.count >= quorum {
            myself.configEpoch = max(myself.configEpoch, epoch)
            return replace(head)
        }
        // Asked again, a primary that heard of the failure late can still vote.
        if epoch == config.currentEpoch, age(current.askedAt) >= 500 {
            current.askedAt = now
            var request = message(.voteRequest)
            request.isForced = isManual
            send(request, to: peers.filter { !current.voters.contains($0.id) })
        }
        election = current
    }

    private static var rankDelay: Int64 { 1000 }

    /// The delay lets FAIL reach the voters and the replicas compare offsets. Groups that failed together go one after the other,
    /// so that they do not split the votes of one epoch.
    private func scheduleElection(against head: Member, isManual: Bool) {
        let groupsAhead = members.count { $0.isVoter && $0.hasFailed && $0.id < head.id }
        let delay = isManual ? 0 : 200 + randomNumber(below: 100) + 400 * groupsAhead
        election = Election(startAt: now + Int64(delay), rank: 0)
        announce(to: rivals(under: head))
    }

    private func rivals(under head: Member) -> [Member] {
        replicas(of: head).filter { $0 !== myself && !$0.hasFailed && !$0.flags.has(.noFailover) }
    }

    /// How many replicas should try first: those with more data, or as much and a smaller ID.
    private func rank(under head: Member) -> Int {
        let offset = advertisedOffset
        return rivals(under: head).count { $0.offset > offset || $0.offset == offset && $0.id < myself.id }
    }

    private func mayReplace(_ head: Member) -> Bool {
        guard !options.neverFailsOver else { return false }
        guard hasCopy, let silence = replication.millisSinceContact else {
            return options.replicaValidityFactor == 0
                && rivals(under: head).allSatisfy { $0.heardAt != nil && $0.offset == 0 }
        }
        // Any copy is better than an empty primary.
        if options.replicaValidityFactor == 0 || head.hasLostData { return true }
        return (silence - options.replicationPingPeriod) / options.nodeTimeout
            <= options.replicaValidityFactor
    }

    func countVote(of voter: Member, epoch: UInt64) {
        if voter.isVoter, election?.epoch == epoch { election?.voters.insert(voter.id) }
    }

    /// Takes over the primary's slots. The new config epoch has been set.
    func replace(_ head: Member) {
        notice("promoted to primary in place of node \(head.id), with config epoch \(myself.configEpoch)")
        stopReplicating()
        assign(head.slots, to: myself)
        discardStrayKeys(in: .all)
        updateState()
        announce()
    }

    // MARK: Voter

    /// One vote per epoch, for a replica of a failed primary that knows the latest owner of the slots it wants.
    func considerVote(for candidate: Member, _ request: BusMessage, on link: LinkID) {
        guard myself.isVoter, request.currentEpoch == config.currentEpoch,
            config.lastVoteEpoch < config.currentEpoch, let head = primary(of: candidate),
            head.id == request.primaryID
        else { return }
        if !request.isForced {
            let hasFailed = head === myself ? recovery?.yieldedAt != nil : head.hasFailed
            guard hasFailed, age(head.votedAt) >= 2 * options.nodeTimeout else { return }
        }
        for owner in members where owner.configEpoch > request.configEpoch {
            let owned = owner.slots.subtracting(owner.disowned)
            if owned.intersection(request.slots).isEmpty { continue }
            return send(message(.update, .update(owner.id, configEpoch: owner.configEpoch, owned)), on: link)
        }
        config.lastVoteEpoch = config.currentEpoch
        head.votedAt = now
        changed(isDurable: true)
        notice("voted for node \(candidate.id) in epoch \(config.currentEpoch)")
        send(message(.vote), on: link)
    }
}
