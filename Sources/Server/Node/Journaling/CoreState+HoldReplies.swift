import Hooks
import Journal
import Persistence
import Reactor
import Synchronization

extension CoreState {
    /// Under `appendfsync always` replies to reads wait too: nobody is shown what a power cut could take back.
    var holdsReadsForAOF: Bool { feedsAOF && tuning.log.policy == .always && heldReplies.health == .good }

    /// The disk takes no more, or the core that has the writer is busy with something else while the journal grows: writes wait.
    var isAOFWriterBehind: Bool {
        if node.aof.status.isBacklogged.load(ordering: .relaxed) { return true }
        return feedsAOF
            && node.journal.endForAOF - node.aof.status.taken.load(ordering: .relaxed)
                > Int64(tuning.log.backlogBytesMax)
    }

    /// A write of this connection is being answered.
    @inline(__always)
    mutating func noteWrite(_ index: ConnectionIndex) {
        if feedsAOF { connections[index].writtenEnd = .max }
    }

    /// The same for a client that may have gone.
    mutating func noteWrite(of client: SocketID) {
        if feedsAOF, isCurrent(client) { noteWrite(client.index) }
    }

    /// The turn's writes are in the journal, so their position is known.
    mutating func settleWrittenEnd(_ index: ConnectionIndex) {
        if connections[index].writtenEnd == .max { connections[index].writtenEnd = heldReplies.journalEnd }
    }

    /// Once per flush, after publishing: if the AOF has got further, held connections are looked at again.
    mutating func followAOF() {
        heldReplies.journalEnd = node.journal.endForAOF
        guard hasAOFStatusChanged else { return }
        heldReplies.acknowledged = node.aof.status.acknowledged.load(ordering: .acquiring)
        heldReplies.health = node.aof.status.health.load(ordering: .acquiring)
        flushHeldConnections()
    }

    private var hasAOFStatusChanged: Bool {
        node.aof.status.acknowledged.load(ordering: .acquiring) != heldReplies.acknowledged
            || node.aof.status.health.load(ordering: .acquiring) != heldReplies.health
    }

    /// False if held replies may go. Otherwise the writer will wake this core if it holds any. Called after the core has
    /// announced its sleep (`Doorbell`), and before it asks whether the writer is free.
    func maySleepOverAOF() -> Bool {
        if heldReplies.connections.isEmpty { return true }
        if hasAOFStatusChanged { return false }
        if aof.holdsWriter { return true }
        node.aof.status.sleepers[id.index / 64].value.bitwiseOr(1 << (id.index % 64), ordering: .releasing)
        // Pairs with the fence in `wakeCoresAwaitingAOF`: we see the new status, or the writer sees our bit.
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        return !hasAOFStatusChanged
    }

    private mutating func flushHeldConnections() {
        guard !heldReplies.connections.isEmpty else { return }
        for index in heldReplies.connections.indices {
            let connection = heldReplies.connections[index]
            connections[connection].flags.remove(.held)
            addToFlushList(connection)
        }
        heldReplies.connections.removeAll(keepingCapacity: true)
    }

    /// The AOF has ended: no reply waits for it any more.
    mutating func stopFeedingAOF() {
        setJournals(false, for: .aof)
        flushHeldConnections()
        for index in connections.indices {
            connections[index].heldCount = 0
            connections[index].writtenEnd = 0
        }
    }

    /// How many bytes of a connection's replies may be sent now. The rest waits for a fixed position, so a client that
    /// never stops writing still gets its replies.
    mutating func releasable(_ index: ConnectionIndex) -> Int {
        guard heldReplies.health != .gaveUp else { return 0 }
        let count = connections[index].reply.buffer.count
        let needed = holdsReadsForAOF ? heldReplies.journalEnd : connections[index].writtenEnd
        var released = 0
        if needed <= heldReplies.acknowledged {
            released = count
        } else if connections[index].heldCount > 0 {
            guard connections[index].heldEnd <= heldReplies.acknowledged else {
                hold(index)
                return 0
            }
            released = Int(connections[index].heldCount)
        }
        // Replies of 4 GiB or more get no mark, and leave when all of them may.
        connections[index].heldCount = UInt32(exactly: count - released) ?? 0
        connections[index].heldEnd = needed
        if released < count { hold(index) }
        return released
    }

    private mutating func hold(_ index: ConnectionIndex) {
        // A proxy's other clients would wait behind the write. On a new connection they get MISCONF at once.
        if heldReplies.health == .failing, connections[index].flags.contains(.shared) {
            return requestClose(connections[index].socket)
        }
        guard !connections[index].flags.contains(.held) else { return }
        connections[index].flags.insert(.held)
        heldReplies.connections.append(index)
    }
}

extension Core where Ring: ~Copyable {
    /// This core may have committed journal ranges, or ended a write or sync, that only the first core can follow up.
    mutating func wakeAOFWriter() {
        state.journaling.mustWakeAOF = false
        if state.id != .first, state.aof.needsFirstCore { wakeIfAsleep(.first) }
    }

    /// The AOF's status has changed.
    mutating func wakeCoresAwaitingAOF() {
        // Pairs with the fence of a core that goes to sleep: it sees the status, or we see that it waits.
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        for word in state.node.aof.status.sleepers.indices
        where state.node.aof.status.sleepers[word].value.load(ordering: .relaxed) != 0 {
            var bits = state.node.aof.status.sleepers[word].value.exchange(0, ordering: .acquiring)
            while bits != 0 {
                wakeIfAsleep(CoreID(word * 64 + bits.trailingZeroBitCount))
                bits &= bits - 1
            }
        }
    }
}
