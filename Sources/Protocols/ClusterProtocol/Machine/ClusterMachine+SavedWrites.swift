/// What a primary that has stopped in order has in its files.
struct SavedWrites: Equatable {
    /// Where the last write of a client ends in the replication stream.
    var offset: Int64
    /// When the primary last said so. Nil if only a voter has told this node, which then leaves the waiting to the voters.
    var announcedAt: Int64?
    /// When the primary was last seen to load those files.
    var seenAt: Int64?
    /// The processes of it that were seen to load. One that fails again and again is not waited for.
    var loads: Set<Int64> = []
    /// When a vote was last refused because of them: to this replica, or by this voter.
    var refusedAt: Int64?
}

// A primary that stops with its writes in its files tells all members where the last one ends. For a limited time, a replica that lacks
// some of them does not stand for election, and gets no votes: the primary would come back as its replica, and discard them.
extension ClusterMachine {
    /// The `savedOffset` of a primary that has data but no replication stream, so that no replica can be known to have its writes.
    package static var beyondAllOffsets: Int64 { 1 << 62 }

    func announceStopIfDue() {
        guard let savedOffset, myself.isVoter, recovery == nil, savedOffset != announcedStop?.offset,
            age(announcedStop?.at) >= Self.tickMillis
        else { return }
        announcedStop = (savedOffset, now)
        announce()
    }

    /// A failed primary may still be heard on links that it opens itself. What it repeats there does not prolong the wait.
    func learnStop(of sender: Member, _ message: BusMessage, on link: LinkID) {
        if message.stopsWithData {
            let known = sender.savedWrites
            if let known, sender.hasFailed, known.announcedAt != nil, message.offset <= known.offset {
                return
            }
            sender.savedWrites = SavedWrites(
                offset: max(message.offset, known?.offset ?? 0), announcedAt: now)
        } else if sender.wantsToBeReplaced || message.primaryID != nil
            || !sender.hasFailed && !message.restartFlags.contains(.recovering)
        {
            if !mayPredateStop(of: sender, link) { sender.savedWrites = nil }
        }
    }

    /// The stop is announced on the primary's link, so an earlier answer on this node's link may be read after it. No later message
    /// would correct that. A primary that has restarted speaks on new links.
    private func mayPredateStop(of sender: Member, _ id: LinkID) -> Bool {
        guard let link = links[id], let announcedAt = sender.savedWrites?.announcedAt else { return false }
        return !link.isInbound && link.createdAt <= announcedAt
    }

    // MARK: A primary that loads

    private static var loadsMax: Int { 3 }

    /// Before the start. A replica answers, so that a restarted primary waits for it. A primary that answered would not be replaced,
    /// so it does that only for members that ask whether it is loading.
    func answerWhileLoading(_ message: BusMessage, on link: LinkID) {
        guard myself.isReplica || message.asksIfLoading else { return close(link) }
        guard message.kind == .ping else { return }
        var answer = heartbeat(.pong, forCoronet: message.isCoronet)
        if myself.isPrimary {
            // In place of an offset, what tells this process from the next.
            firstAskedAt = firstAskedAt ?? now + wallOffset
            answer.offset = firstAskedAt ?? 0
        }
        send(answer, on: link)
    }

    /// Whether a message is that answer. It is no sign of life, and the next link asks again.
    func takeAnswerOfLoadingPrimary(_ message: BusMessage, on link: LinkID) -> Bool {
        guard message.restartFlags.contains(.loading), message.primaryID == nil else { return false }
        if let sender = byID[message.sender], var saved = sender.savedWrites {
            if saved.loads.count < Self.loadsMax { saved.loads.insert(message.offset) }
            if saved.loads.contains(message.offset) { saved.seenAt = now }
            sender.savedWrites = saved
        }
        close(link)
        return true
    }

    // MARK: Waiting

    /// How long a replica waits for saved writes; negative for no limit. Redis and Valkey let their copy age meanwhile, and try only every
    /// four node timeouts, so their wait ends while they may still stand.
    func waitMillis(of replica: Member) -> Int64 {
        guard replica !== myself, !replica.isCoronet, options.savedWritesTimeout > 0 else {
            return options.savedWritesTimeout
        }
        return min(
            options.savedWritesTimeout,
            max(1, min(options.replicaValidityFactor - 5, 1 << 20)) * options.nodeTimeout)
    }

    /// Whether a replica at this offset must wait for its primary. A validity factor of 0 asks for a failover at any cost.
    func mustWait(_ replica: Member, for head: Member, at offset: Int64) -> Bool {
        guard let saved = head.savedWrites, let since = saved.announcedAt, offset < saved.offset,
            options.replicaValidityFactor != 0, case let limit = waitMillis(of: replica), limit != 0
        else { return false }
        return limit < 0 || age(since) < limit || isLoading(head) || isBack(head)
    }

    func isLoading(_ head: Member) -> Bool { age(head.savedWrites?.seenAt) < max(options.nodeTimeout, 2000) }

    /// Whether this voter refuses a candidate for that reason. It tells a candidate that lacks saved writes of them, since that one may
    /// have been cut off from its primary.
    func withholdsVote(from candidate: Member, of head: Member, at offset: Int64, on link: LinkID) -> Bool {
        guard let saved = head.savedWrites, offset < saved.offset else { return false }
        let waits = mustWait(candidate, for: head, at: offset)
        if waits { head.savedWrites?.refusedAt = now }
        let isWithheld = waits || hasBetterCandidate(than: offset, under: head)
        guard candidate.isCoronet else { return isWithheld }
        var answer = heartbeat(.pong, forCoronet: true)
        if case .heartbeat(var body) = answer.body {
            body.missedWrites = .init(primary: head.id, offset: saved.offset, isVoteWithheld: isWithheld)
            answer.body = .heartbeat(body)
        }
        send(answer, on: link)
        return isWithheld
    }

    /// Ranks order only the first attempts. Replicas that have been refused go on asking, so the first request after the wait may be any
    /// one's. A more complete replica gets the time for an attempt of its own, which is longest for Redis.
    private func hasBetterCandidate(than offset: Int64, under head: Member) -> Bool {
        age(head.savedWrites?.refusedAt) < 3 * electionRetryTime
            && rivals(under: head).contains { $0.offset > offset && !$0.flags.isUnreachable }
    }

    func learn(_ missed: BusMessage.MissedWrites) {
        guard let head = primary(of: myself), head.id == missed.primary, head.hasFailed else { return }
        if head.savedWrites == nil { head.savedWrites = SavedWrites(offset: missed.offset) }
        head.savedWrites?.refusedAt = missed.isVoteWithheld ? now : nil
    }

    /// Whether saved writes keep this replica, at the offset that it has announced, from being elected.
    func isWithheld(_ replica: Member, under head: Member) -> Bool {
        guard replica === myself else { return mustWait(replica, for: head, at: replica.offset) }
        return mustWait(myself, for: head, at: advertisedOffset)
            || age(head.savedWrites?.refusedAt) < electionRetryTime
    }

    /// For the log of a replica that takes over, and of those who vote for it.
    func warnOfWritesGivenUp(of head: Member, by successor: Member, at offset: Int64) {
        guard let saved = head.savedWrites, offset < saved.offset else { return }
        let amount =
            saved.offset == Self.beyondAllOffsets ? "the" : "\(saved.offset - max(0, offset)) bytes of"
        warn(
            "giving up \(amount) writes that node \(head.id) saved when it stopped, "
                + "and that node \(successor.id) lacks")
    }
}
