import CacheTables
import ClusterProtocol
import Wire

/// The invalidations that a primary of the other region has not acknowledged, oldest first. They outlast a connection, and go first
/// on the next: every later write was unacknowledged too, and is sent again.
struct InvalidationQueue {
    /// Beyond this, a full sync takes their place.
    static let bytesMax = 4 << 20

    var items: ArraySlice<(invalidation: TagInvalidation, database: Int, since: Int64)> = []
    var byteCount = 0
}

// The keys of an invalidated tag reach a passive region as DEL when they are reclaimed. The invalidation itself is sooner, but a
// node passes it on only if that cannot remove a newer value that another node of its cluster has sent. A soft one removes nothing.
extension RegionLink {
    func pass(_ invalidation: TagInvalidation, in database: Int) {
        guard !identity.merges, invalidation.isSoft || context.slots == .all else { return }
        for target in targets where database < target.databaseCount {
            if let current = target.large.current, current.key.database == database {
                current.sender.noteInvalidation(invalidation)
            }
            target.invalidations.items.append((invalidation, database, context.now))
            target.invalidations.byteCount += invalidation.byteCount
            if let channel = target.open {
                // A cluster's transactions cannot invalidate.
                if target.takesTransactions, !target.isCluster, isInTransaction || target.transaction.isOpen {
                    target.transaction.add(.invalidation(invalidation, database: database), now: context.now)
                } else {
                    target.sendCollected()
                    channel.send(invalidation, in: database)
                }
            } else if target.invalidations.byteCount > InvalidationQueue.bytesMax {
                target.invalidations = InvalidationQueue()
                target.resync(target.slots, now: context.now)
            }
            // The peer does not keep up. The next invalidation finds no channel.
            if let channel = target.open, target.invalidations.byteCount > InvalidationQueue.bytesMax,
                target.invalidations.items.count > 1
            {
                failed(channel, reason: "too many unacknowledged invalidations")
            }
        }
    }

    /// Before anything else is written to a new channel.
    func repeatInvalidations(of target: RegionTarget, on channel: RegionChannel) {
        target.invalidations.items.removeAll { $0.database >= target.databaseCount }
        for item in target.invalidations.items { channel.send(item.invalidation, in: item.database) }
    }

    func invalidationAnswered(failure: String?, by target: RegionTarget, on channel: RegionChannel) {
        // A peer that lacks the command, or may not run it, still gets the DELs.
        if let failure, !failure.hasPrefix("ERR "), !failure.hasPrefix("NOPERM ") {
            return failed(channel, reason: failure)
        }
        guard let item = target.invalidations.items.popFirst() else { return }
        target.invalidations.byteCount -= item.invalidation.byteCount
        if target.invalidations.items.isEmpty { target.invalidations = InvalidationQueue() }
        if failure != nil { target.problem = "\(target.address) refuses TAG.APPLY" }
    }
}

extension RegionChannel {
    func send(_ invalidation: TagInvalidation, in database: Int) {
        select(database)
        send(as: .invalidation) { invalidation.writeCommand(to: &$0) }
    }
}
