import Hooks
import Synchronization

// Replies that wait for the AOF.
extension Clients {
    /// The turn's writes are in the journal, so their position is known.
    mutating func settleWrittenEnd(_ index: ConnectionIndex) {
        if connections[index].writtenEnd == .max { connections[index].writtenEnd = heldReplies.journalEnd }
    }

    /// Once per flush, after publishing: if the AOF has got further, held connections are looked at again.
    mutating func followAOF(_ base: borrowing CoreBase) {
        heldReplies.journalEnd = base.node.journal.endForAOF
        guard hasAOFStatusChanged(base) else { return }
        heldReplies.acknowledged = base.node.aof.status.acknowledged.load(ordering: .acquiring)
        heldReplies.health = base.node.aof.status.health.load(ordering: .acquiring)
        flushHeldConnections()
    }

    package func hasAOFStatusChanged(_ base: borrowing CoreBase) -> Bool {
        base.node.aof.status.acknowledged.load(ordering: .acquiring) != heldReplies.acknowledged
            || base.node.aof.status.health.load(ordering: .acquiring) != heldReplies.health
    }

    package mutating func flushHeldConnections() {
        guard !heldReplies.connections.isEmpty else { return }
        for index in heldReplies.connections.indices {
            let connection = heldReplies.connections[index]
            connections[connection].releaseReplies(from: .log)
            addToFlushList(connection)
        }
        heldReplies.connections.removeAll(keepingCapacity: true)
    }
}
