import Hooks
import Persistence
import Reactor

extension CoreState {
    // MARK: The loop

    @inline(never)
    mutating func snapshotFileEvent(_ event: Event) {
        snapshots.handle(event, at: base.moment)
        controlPlane.performSnapshotActions(on: &self)
    }

    /// Before a write, while `snapshots.isWalking`.
    mutating func weighHeld() { if snapshots.checkCongestion() { pause.isCongested = true } }

    mutating func applySnapshotSettings() {
        snapshots.apply(base.tuning.snapshots)
        controlPlane.performSnapshotActions(on: &self)
    }

    // MARK: Flushes

    /// A client's flush is on its way. With save points a snapshot follows, and its replies wait for that unless the AOF has the flush.
    @inline(never)
    package mutating func noteFlush(by client: ClientID) {
        guard base.tuning.snapshots.hasSavePoints, clients.isCurrent(client) else { return }
        if !clients.isPrimaryLink(client.index), !own.feedsAOF || base.node.isBeginningLog {
            clients.connections[client.index].holdReplies(for: .snapshot)
        }
        snapshots.noteFlush(of: client, before: clients.connections[client.index].order.nextTicket)
        base.active.insert(.snapshots)
    }

    /// Tells `snapshots` which flushes have run.
    package mutating func saveFlushes() {
        let finished = snapshots.runningFlushes.filter { client, ticket in
            !clients.isCurrent(client)
                || Int32(bitPattern: clients.connections[client.index].order.headTicket &- ticket) >= 0
        }
        let gone = (snapshots.doneFlushes + finished.keys).filter { !clients.isCurrent($0) }
        snapshots.saveFlushes(finished: Array(finished.keys), gone: gone)
    }

    /// An error takes the place of a reply that stands alone. Among others that one cannot be found, so the client gets none of them.
    package mutating func releaseFlushReply(of client: ClientID, error: String?) {
        let index = client.index
        guard clients.isCurrent(client), clients.connections[index].flags.contains(.awaitsSnapshot) else {
            return
        }
        clients.connections[index].releaseReplies(from: .snapshot)
        clients.addToFlushList(index)
        guard let error else { return }
        let count = clients.connections[index].reply.buffer.count
        // `flush_all` is two commands.
        let okay = Array("+OK\r\n".utf8)
        guard count <= 2 * okay.count, case let held = clients.connections[index].reply.buffer.bytes.copied(),
            held == okay || held == okay + okay && clients.connections[index].flags.contains(.memcached)
        else { return requestClose(client) }
        clients.connections[index].reply.buffer.truncate(to: count - okay.count)
        clients.connections[index].reply.error(error)
    }

    // MARK: For other features

    mutating func beginLoading(_ job: LoadJob) {
        snapshots.beginLoading(job)
        controlPlane.performSnapshotActions(on: &self)
    }
}

extension Core where Ring: ~Copyable {
    /// Hands the ring the file operations of this turn.
    mutating func performSnapshotSteps() {
        guard state.base.active.contains(.snapshots) else { return }
        let sharesLockedMemory = state.admin.ringFeatures?.sharesLockedMemory == true
        if state.snapshots.submitOperations(to: &ring, sharesLockedMemory: sharesLockedMemory) {
            state.choosePriority(usedNanos: ring.processorNanos())
        }
    }
}
