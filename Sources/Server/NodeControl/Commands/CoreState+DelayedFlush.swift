import Commands
import Hooks
import Keyspace
import Memcached
import Node
import Synchronization
import Wire

// Memcached's delayed `flush_all`. Replicas, the AOF and snapshots know when it is due, so whichever node is the primary by then runs it.
extension CoreState {
    /// MCFLUSH exptime, or a primary's `FlushRecord`. MCFLUSH 0 follows the FLUSHDB of an immediate `flush_all`.
    mutating func scheduleFlush(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let due: Int64
        if let recorded = FlushRecord.dueMillis(in: call.arguments) {
            due = recorded
        } else if let exptime = Decimal.parse(call.arguments[1]), exptime >= 0 {
            guard !base.node.renames.hidden.contains(.flushdb) else {
                clients.connections[index].reply.error("ERR FLUSHDB is disabled or renamed" as StaticString)
                return .goOn
            }
            due = MemcachedProtocol.deadline(of: exptime, now: base.now.rawValue) ?? 0
            clients.connections[index].reply.ok()
        } else {
            clients.connections[index].reply.error(
                "ERR value is not an integer or out of range" as StaticString)
            return .goOn
        }
        let client = clients.connections[index].socket
        base.node.persistence.flushDueMillis.store(due, ordering: .relaxed)
        // Also for no change, so that replicas replace their snapshots after an immediate flush.
        if own.effects.isOn {
            own.effects.noteFlush(dueMillis: due, at: base.now)
            noteWrite(of: client)
        }
        noteFlush(by: client)
        return .goOn
    }

    /// On the first core: runs the scheduled flush if it is due within so many milliseconds. It waits while writes are paused or refused,
    /// and on a replica for the primary's. A passive region drops it.
    mutating func flushIfDue(within millis: Int64 = 0) {
        guard let due = dueFlush(within: millis), !base.isStopping else { return }
        guard !replication.isReplica else {
            guard replication.isLinkUp, let silence = replication.millisSinceContact(at: base.instant) else {
                return
            }
            return base.node.persistence.dropFlush(ifWrittenAt: base.now.rawValue - silence, base.logger)
        }
        guard regions.writeRefusal == nil else { return endFlush(due) }
        if pause.isForFlush { return flush(due) { _ in } }
        if case .admitted = admit(demand(.write, pausesAs: .write)) { flush(due) { _ in } }
    }

    /// Before the first client is served. A cluster node has yet to learn its role, and serves none until then.
    mutating func flushIfOverdue(then next: @escaping @Sendable (inout CoreState) -> Void) {
        guard let due = dueFlush(within: 0), !replication.isReplica, !cluster.isOn,
            regions.writeRefusal == nil
        else {
            return next(&self)
        }
        flush(due, then: next)
    }

    private func dueFlush(within millis: Int64) -> Int64? {
        let due = base.node.persistence.flushDueMillis.load(ordering: .relaxed)
        return due != 0 && due <= base.now.rawValue + millis && !snapshots.isFlushing ? due : nil
    }

    /// Runs a FLUSHDB without a client. The time stays until that is done, so a snapshot has the one or the other.
    private mutating func flush(_ due: Int64, then next: @escaping @Sendable (inout CoreState) -> Void) {
        snapshots.isFlushing = true
        base.logger.notice("A delayed flush_all is due: emptying database 0")
        let request = RequestCopy(bytes: Array("FLUSHDB".utf8), ranges: [ArgumentRange(offset: 0, length: 7)])
        let call = Call(
            .flushdb, request.arguments, hash: .none, database: DatabaseIndex(number: 0), now: base.now)
        launch(
            makeStep(dividing: call, base.commands.profile(of: .flushdb), for: (.none, 0, .v2), account: nil))
        // On one core, the flush may still be in the mail.
        base.tell(base.id) { state in
            state.beginStepOnAllShards { _ in
            } finish: { state in
                state.endFlush(due)
                next(&state)
            }
        }
    }

    private mutating func endFlush(_ due: Int64) {
        snapshots.isFlushing = false
        let cleared = base.node.persistence.flushDueMillis.compareExchange(
            expected: due, desired: 0, ordering: .relaxed)
        if cleared.exchanged, own.effects.isOn { own.effects.noteFlush(dueMillis: 0, at: base.now) }
        guard base.tuning.snapshots.hasSavePoints else { return }
        snapshots.noteFlush()
        performSnapshotActions()
    }
}
