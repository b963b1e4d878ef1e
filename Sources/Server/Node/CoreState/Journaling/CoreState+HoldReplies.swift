import Hooks
import Reactor
import Synchronization

extension CoreState {
    /// Under `appendfsync always` replies to reads wait too: nobody is shown what a power cut could take back.
    var holdsReadsForAOF: Bool {
        own.feedsAOF && base.tuning.log.policy == .always && clients.heldReplies.health == .good
    }

    /// A write of this connection is being answered.
    @inline(__always)
    mutating func noteWrite(_ index: ConnectionIndex) {
        if own.feedsAOF { clients.connections[index].writtenEnd = .max }
    }

    /// The same for a client that may have gone.
    package mutating func noteWrite(of client: SocketID) {
        if own.feedsAOF, clients.isCurrent(client) { noteWrite(client.index) }
    }

    /// How many bytes of a connection's replies may be sent now. The rest waits for a fixed position, so a client that
    /// never stops writing still gets its replies.
    mutating func releasable(_ index: ConnectionIndex) -> Int {
        guard clients.heldReplies.health != .gaveUp else { return 0 }
        let count = clients.connections[index].reply.buffer.count
        let needed = holdsReadsForAOF ? clients.heldReplies.journalEnd : clients.connections[index].writtenEnd
        var released = 0
        if needed <= clients.heldReplies.acknowledged {
            released = count
        } else if clients.connections[index].heldCount > 0 {
            guard clients.connections[index].heldEnd <= clients.heldReplies.acknowledged else {
                hold(index)
                return 0
            }
            released = Int(clients.connections[index].heldCount)
        }
        // Replies of 4 GiB or more get no mark, and leave when all of them may.
        clients.connections[index].heldCount = UInt32(exactly: count - released) ?? 0
        clients.connections[index].heldEnd = needed
        if released < count { hold(index) }
        return released
    }

    private mutating func hold(_ index: ConnectionIndex) {
        // A proxy's other clients would wait behind the write. On a new connection they get MISCONF at once.
        if clients.heldReplies.health == .failing, clients.connections[index].flags.contains(.shared) {
            return requestClose(clients.connections[index].socket)
        }
        if clients.connections[index].holdReplies(for: .log) { clients.heldReplies.connections.append(index) }
    }
}

extension Core where Ring: ~Copyable {
    /// This core may have committed journal ranges, or ended a write or sync, that only the first core can follow up.
    mutating func wakeAOFWriter() {
        state.own.journaling.mustWakeAOF = false
        if state.base.id != .first, state.aof.needsFirstCore { wakeIfAsleep(.first) }
    }

    /// The AOF's status has changed.
    mutating func wakeCoresAwaitingAOF() {
        // Pairs with the fence of a core that goes to sleep: it sees the status, or we see that it waits.
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        for word in state.base.node.aof.status.sleepers.indices
        where state.base.node.aof.status.sleepers[word].value.load(ordering: .relaxed) != 0 {
            var bits = state.base.node.aof.status.sleepers[word].value.exchange(0, ordering: .acquiring)
            while bits != 0 {
                wakeIfAsleep(CoreID(word * 64 + bits.trailingZeroBitCount))
                bits &= bits - 1
            }
        }
    }
}
