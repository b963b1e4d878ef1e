// A primary that stops with its writes in its files tells all members its last offset. A replica that lacks some of those writes
// does not stand for election, and gets no votes: the primary would come back as its replica, and discard them.
extension ClusterMachine {
    func announceStopIfDue() {
        guard stopsWithData, myself.isVoter, recovery == nil, replication.offset != announcedStop?.offset,
            age(announcedStop?.at) >= Self.tickMillis
        else { return }
        announcedStop = (replication.offset, now)
        announce()
    }

    /// A primary that is back stays marked as failed for a while, and a replica could still be elected in that time.
    func learnStop(of sender: Member, _ message: BusMessage) {
        if message.stopsWithData {
            sender.savedOffset = max(message.offset, sender.savedOffset ?? 0)
        } else if sender.wantsToBeReplaced || message.primaryID != nil
            || !sender.hasFailed && !message.restartFlags.contains(.recovering)
        {
            sender.savedOffset = nil
        }
    }

    /// Whether a replica at this offset must wait for its primary. A validity factor of 0 asks for a failover at any cost.
    func lacksSavedWrites(of head: Member, at offset: Int64) -> Bool {
        options.replicaValidityFactor != 0 && offset < head.savedOffset ?? .min
    }

    /// Whether this replica leaves its failed primary's slots unserved for that reason.
    var awaitsPrimary: Bool {
        guard let head = primary(of: myself), head.isVoter, head.hasFailed else { return false }
        return lacksSavedWrites(of: head, at: advertisedOffset)
    }
}
