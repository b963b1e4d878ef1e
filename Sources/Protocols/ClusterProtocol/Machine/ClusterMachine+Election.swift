/// A replica's attempt to replace its primary.
struct Election {
    var startAt: Int64
    var rank: Int
    /// The groups that `startAt` leaves time for, and the earliest start if there were none.
    var groupsAhead = 0
    var earliestStart: Int64 = 0
    /// A replica that need not go first has asked for votes in this epoch or a later one.
    var isContested = false
    /// How long a contested election waits for its votes. It doubles with each attempt, in case the voters are merely slow.
    var patience: Int64 = 1000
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

    /// On the bus, a replica's offset is 0 if it has no copy of its primary's data. Clients do not read from such a one, so it is also 0
    /// for a replica that has yet to catch up with a primary that works.
    var advertisedOffset: Int64 {
        if myself.isPrimary { return replication.offset }
        if hasCopy { return max(1, replication.offset) }
        if standsWithLoadedCopy { return max(1, loadedCopy?.position?.offset ?? 0) }
        let hasLostPrimary = primary(of: myself)?.flags.isUnreachable == true
        return hasLostPrimary && replication.millisSinceStream != nil ? replication.offset : 0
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
        if !isManual, let lost = election, lost.isContested, lost.voters.count < quorum,
            age(lost.startAt) > lost.patience
        {
            scheduleElection(against: head, isManual: false)
            election?.patience = min(2 * lost.patience, electionRetryTime)
        }
        guard var current = election else { return }
        if current.epoch == nil {
            if !isManual { keepPlace(of: &current) }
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
            send(request, to: peers.filter { $0.isConnected && !current.voters.contains($0.id) })
        }
        election = current
    }

    private static var rankDelay: Int64 { 1000 }

    private static var groupDelay: Int64 { 400 }

    /// The delay lets FAIL reach the voters and the replicas compare offsets.
    private func scheduleElection(against head: Member, isManual: Bool) {
        let start = now + Int64(isManual ? 0 : 200 + randomNumber(below: 100))
        election = Election(startAt: start, rank: 0, earliestStart: start)
        announce(to: rivals(under: head))
    }

    /// Groups that failed together go one after the other, so that they do not split the votes of one epoch. Each starts as soon as
    /// those ahead have a new primary, and allows `groupDelay` for each that has none.
    private func keepPlace(of election: inout Election) {
        let ahead = census.groupsAhead
        if ahead > election.groupsAhead {
            election.startAt += Int64(ahead - election.groupsAhead) * Self.groupDelay
        } else if ahead < election.groupsAhead {
            let turn = max(now, election.earliestStart) + Int64(ahead) * Self.groupDelay
            election.startAt = min(election.startAt, turn + Int64(election.rank) * Self.rankDelay)
        }
        election.groupsAhead = ahead
    }

    /// A primary votes once per epoch and never in a past one, so another group's request may have cost this replica its majority.
    /// So may that of a less complete replica, while both are refused.
    func noteRivalElection(_ request: BusMessage) {
        guard let epoch = election?.epoch, request.currentEpoch >= epoch else { return }
        let isRefused = primary(of: myself)?.savedWrites?.refusedAt != nil
        if request.primaryID != myself.primaryID || isRefused && request.offset < advertisedOffset {
            election?.isContested = true
        }
    }

    func rivals(under head: Member) -> [Member] {
        replicas(of: head).filter { $0 !== myself && !$0.hasFailed && !$0.flags.has(.noFailover) }
    }

    /// How many replicas should try first: those with more data, or as much and a smaller ID. With a bad disk this one lets all
    /// that have as much go first, and waits once more, because they may be waiting for it.
    private func rank(under head: Member) -> Int {
        let (offset, rivals) = (advertisedOffset, rivals(under: head))
        if hasDiskTrouble, rivals.contains(where: { $0.offset == offset }) {
            return rivals.count { $0.offset >= offset } + 1
        }
        return rivals.count { $0.offset > offset || $0.offset == offset && $0.id < myself.id }
    }

    private func mayReplace(_ head: Member) -> Bool {
        !options.neverFailsOver && !mustWait(myself, for: head, at: advertisedOffset)
            && isRecentEnough(toReplace: head) && !isCatchingUp(with: head)
    }

    /// The primary is still sending writes that an election would discard.
    private func isCatchingUp(with head: Member) -> Bool {
        !hasCopy && replication.millisSinceStream ?? .max < options.nodeTimeout / 2 && !head.wantsToBeReplaced
    }

    /// Whether this replica's primary has failed, and its copy keeps it from an election.
    var cannotStand: Bool {
        primary(of: myself).map { $0.hasFailed && !isRecentEnough(toReplace: $0) } == true
    }

    /// As in Redis, only the last contact counts, and not how far the replica has come: that decides its rank. A primary that has failed
    /// takes no writes, so a copy gets no older while the others cannot reach that one either.
    private func isRecentEnough(toReplace head: Member) -> Bool {
        if standsWithLoadedCopy { return true }
        guard let silence = replication.millisSinceStream ?? (hasCopy ? replication.millisSinceContact : nil)
        else {
            return options.replicaValidityFactor == 0
                && rivals(under: head).allSatisfy { $0.heardAt != nil && $0.offset == 0 }
        }
        if options.replicaValidityFactor == 0 || head.wantsToBeReplaced { return true }
        let downSince = max(head.failedAt ?? now, head.vouchedForAt ?? .min)
        return (silence - age(downSince) - options.replicationPingPeriod) / options.nodeTimeout
            <= options.replicaValidityFactor
    }

    func countVote(of voter: Member, epoch: UInt64) {
        if voter.isVoter, election?.epoch == epoch { election?.voters.insert(voter.id) }
    }

    /// Takes over the primary's slots. The new config epoch has been set.
    func replace(_ head: Member) {
        notice("promoted to primary in place of node \(head.id), with config epoch \(myself.configEpoch)")
        warnOfWritesGivenUp(of: head, by: myself, at: advertisedOffset)
        stopReplicating()
        assign(head.slots, to: myself)
        inheritOpenSlots(of: head)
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
        // Valkey's best replica asks in an automatic failover as it does after FORCE.
        let mayBeAutomatic = !request.isForced || request.flags.has(.hasFailedPrimary)
        if mayBeAutomatic, head.hasFailed, isBack(head) { return }
        if mayBeAutomatic, withholdsVote(from: candidate, of: head, at: request.offset, on: link) { return }
        if !request.isForced {
            let hasFailed = head === myself ? recovery?.yieldedAt != nil : head.hasFailed
            // The pause keeps a second replica from replacing the winner. The same replica may try again.
            guard hasFailed, head.votedFor == candidate.id || age(head.votedAt) >= 2 * options.nodeTimeout
            else { return }
        }
        let probe = SlotProbe(request.slots)
        for owner in members where owner.configEpoch > request.configEpoch && probe.overlaps(owner.slots) {
            let owned = owner.slots.subtracting(owner.disowned)
            if owned.intersection(request.slots).isEmpty { continue }
            return send(message(.update, .update(owner.id, configEpoch: owner.configEpoch, owned)), on: link)
        }
        config.lastVoteEpoch = config.currentEpoch
        (head.votedAt, head.votedFor) = (now, candidate.id)
        changed(isDurable: true)
        notice("voted for node \(candidate.id) in epoch \(config.currentEpoch)")
        warnOfWritesGivenUp(of: head, by: candidate, at: request.offset)
        send(message(.vote), on: link)
    }
}
