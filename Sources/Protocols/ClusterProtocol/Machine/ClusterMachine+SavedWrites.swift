/// What a primary that has stopped in order has in its files.
struct SavedWrites: Equatable {
    /// Where the last write of a client ends in the replication stream.
    var offset: Int64
    /// When the primary last said so. Nil if only a voter has told this node, which then leaves the waiting to the voters.
    var announcedAt: Int64?
    /// When the primary was last seen to load those files, or to compare them with its replicas' data.
    var seenAt: Int64?
    /// When a voter last refused this replica because of them.
    var refusedAt: Int64?
}

// A primary that stops with its writes in its files tells all members where the last one ends. For a limited time, a replica that lacks
// some of them does not stand for election, and gets no votes: the primary would come back as its replica, and discard them.
extension ClusterMachine {
    func announceStopIfDue() {
        guard let savedOffset, myself.isVoter, recovery == nil, savedOffset != announcedStop?.offset,
            age(announcedStop?.at) >= Self.tickMillis
        else { return }
        announcedStop = (savedOffset, now)
        announce()
    }

    /// A primary that is back stays marked as failed for a while, and a replica could still be elected in that time.
    func learnStop(of sender: Member, _ message: BusMessage) {
        if message.stopsWithData {
            let offset = max(message.offset, sender.savedWrites?.offset ?? 0)
            sender.savedWrites = SavedWrites(offset: offset, announcedAt: now)
        } else if sender.wantsToBeReplaced || message.primaryID != nil
            || !sender.hasFailed && !message.restartFlags.contains(.recovering)
        {
            sender.savedWrites = nil
        } else {
            sender.savedWrites?.seenAt = now
        }
    }

    // MARK: A primary that loads

    /// Before the start. A replica answers, so that a restarted primary waits for it. A primary that answered would not be replaced,
    /// so it does that only for members that ask whether it is loading.
    func answerWhileLoading(_ message: BusMessage, on link: LinkID) {
        guard myself.isReplica || message.asksIfLoading else { return close(link) }
        if message.kind == .ping { send(heartbeat(.pong, forCoronet: message.isCoronet), on: link) }
    }

    /// Whether a message is that answer. It is no sign of life, and the next link asks again.
    func takeAnswerOfLoadingPrimary(_ message: BusMessage, on link: LinkID) -> Bool {
        guard message.restartFlags.contains(.loading), message.primaryID == nil else { return false }
        byID[message.sender]?.savedWrites?.seenAt = now
        close(link)
        return true
    }

    // MARK: Waiting

    /// Whether a replica at this offset must wait for its primary. A validity factor of 0 asks for a failover at any cost.
    func mustWait(for head: Member, at offset: Int64) -> Bool {
        guard let saved = head.savedWrites, let since = saved.announcedAt, offset < saved.offset,
            options.replicaValidityFactor != 0, options.savedWritesTimeout != 0
        else { return false }
        return options.savedWritesTimeout < 0 || age(since) < options.savedWritesTimeout
            || isLoading(head)
    }

    func isLoading(_ head: Member) -> Bool { age(head.savedWrites?.seenAt) < max(options.nodeTimeout, 2000) }

    /// Whether this voter refuses a candidate for that reason. It tells a candidate that lacks saved writes of them, since that one may
    /// have been cut off from its primary.
    func withholdsVote(from candidate: Member, of head: Member, at offset: Int64, on link: LinkID) -> Bool {
        guard let saved = head.savedWrites, offset < saved.offset else { return false }
        let isWithheld = mustWait(for: head, at: offset)
        guard candidate.isCoronet else { return isWithheld }
        var answer = heartbeat(.pong, forCoronet: true)
        if case .heartbeat(var body) = answer.body {
            body.missedWrites = .init(primary: head.id, offset: saved.offset, isVoteWithheld: isWithheld)
            answer.body = .heartbeat(body)
        }
        send(answer, on: link)
        return isWithheld
    }

    func learn(_ missed: BusMessage.MissedWrites) {
        guard let head = primary(of: myself), head.id == missed.primary, head.hasFailed else { return }
        if head.savedWrites == nil { head.savedWrites = SavedWrites(offset: missed.offset) }
        head.savedWrites?.refusedAt = missed.isVoteWithheld ? now : nil
    }

    /// Whether saved writes keep this replica, at the offset that it has announced, from being elected.
    func isWithheld(_ replica: Member, under head: Member) -> Bool {
        guard replica === myself else { return mustWait(for: head, at: replica.offset) }
        return mustWait(for: head, at: advertisedOffset)
            || age(head.savedWrites?.refusedAt) < electionRetryTime
    }

    /// For the log of a replica that takes over, and of those who vote for it.
    func warnOfWritesGivenUp(of head: Member, by successor: Member, at offset: Int64) {
        guard let saved = head.savedWrites, offset < saved.offset else { return }
        warn(
            "giving up \(saved.offset - max(0, offset)) bytes of writes that node \(head.id) saved when it stopped, "
                + "and that node \(successor.id) lacks")
    }
}
