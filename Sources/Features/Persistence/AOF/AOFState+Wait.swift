import Commands
import Hooks
import Reactor
import ReplicationProtocol
import Wire

/// The arguments of `WAITAOF numlocal numreplicas timeout`.
package struct WaitAOF: Sendable {
    let local: Int64
    /// How many replicas must have the writes on their disks.
    package let replicas: Int64
    /// 0: no limit.
    let millis: Int64

    /// False if the command only asks how far the writes have got.
    package var waits: Bool { local > 0 || replicas > 0 }

    /// Writes WAITAOF's reply: whether this node has fsynced the writes, and how many replicas have.
    package static func write(isSynced: Bool, replicas: Int, to reply: inout ReplyWriter) {
        reply.array(2)
        reply.integer(isSynced ? 1 : 0)
        reply.integer(replicas)
    }
}

/// A WAITAOF that has not been answered. Lives on the core of its connection.
package struct AOFWait {
    let pending: PendingReply
    let wanted: WaitAOF
    /// The replication offset that covers the client's writes.
    package let offset: Int64
    let deadline: Instant?
    var isSynced = false
}

/// The first core's record of a WAITAOF on core `origin`.
struct SyncWaiter {
    /// The position in the AOF's stream up to which data must be fsynced. Nil if this AOF is closing, so that the writes will be in
    /// the first base file of the next one.
    let end: UInt64?
    let origin: CoreID
    let wait: UInt64
}

// MARK: On the client's core

extension AOFState {
    private static let isDisabled: StaticString =
        "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."

    /// Whether the AOF is on or about to be: it may start after `CONFIG SET appendonly yes` has replied.
    private func expectsAOF(isFeeding: Bool) -> Bool { isFeeding || settings.isOn }

    /// Nil if the command is refused; `reply` then says why.
    package func parseWait(
        _ arguments: Arguments, isFeeding: Bool, isReplica: Bool, reply: inout ReplyWriter
    ) -> WaitAOF? {
        func refuse(_ error: StaticString) -> WaitAOF? {
            reply.error(error)
            return nil
        }
        guard let local = Decimal.parse(arguments[1]), 0...1 ~= local else {
            return refuse("ERR value is out of range, must be between 0 and 1")
        }
        guard let replicas = Decimal.parse(arguments[2]), replicas >= 0 else {
            return refuse("ERR value is out of range, must be positive")
        }
        guard let millis = Decimal.parse(arguments[3]) else {
            return refuse("ERR timeout is not an integer or out of range")
        }
        guard millis >= 0 else { return refuse("ERR timeout is negative") }
        guard local == 0 || expectsAOF(isFeeding: isFeeding) else { return refuse(Self.isDisabled) }
        guard replicas == 0 || !isReplica else {
            return refuse("ERR WAITAOF cannot be used with replica instances when numreplicas is set.")
        }
        return WaitAOF(local: local, replicas: replicas, millis: millis)
    }

    /// A client waits until all that is in the journal is on the disk.
    package mutating func beginWait(
        _ wanted: WaitAOF, for pending: PendingReply, offset: Int64, at now: Instant
    ) {
        waitsBegun += 1
        let deadline = wanted.millis == 0 ? nil : now.advanced(byMillis: UInt64(wanted.millis))
        waits[waitsBegun] = AOFWait(pending: pending, wanted: wanted, offset: offset, deadline: deadline)
        actions.append(.send(.awaitSync(origin: core, wait: waitsBegun), to: .first))
    }

    /// Whether `endWaits` needs the replicas' acknowledgements.
    package var waitsForReplicas: Bool { waits.values.contains { $0.wanted.replicas > 0 } }

    /// Ends the waits that are satisfied or have timed out. When the node stops, also ends those that wait for replicas.
    package mutating func endWaits(
        _ offsets: AcknowledgedOffsets, isReplica: Bool, isStopping: Bool, at now: Instant
    ) {
        for (number, wait) in waits {
            let needsReplicas = wait.wanted.replicas > 0
            let isLate = wait.deadline.map { now >= $0 } ?? false
            let isMet =
                (wait.isSynced || wait.wanted.local == 0)
                && offsets.count(syncedTo: wait.offset) >= wait.wanted.replicas
            if needsReplicas, isReplica {
                refuseWait(number, "UNBLOCKED this node has become a replica")
            } else if isMet || isLate || isStopping && needsReplicas {
                endWait(number)
            }
        }
    }

    /// A client that closed its side while in WAITAOF, or is unblocked, gets the current counts. False if it is not in WAITAOF.
    package mutating func cutWaitShort(of client: ClientID) -> Bool {
        guard let number = waits.first(where: { $0.value.pending.client == client })?.key else {
            return false
        }
        endWait(number)
        return true
    }

    package mutating func clientClosed(_ client: ClientID) {
        for (number, wait) in waits where wait.pending.client == client { waits[number] = nil }
    }

    /// The answer to `Request.countReplicas`.
    package mutating func answer(_ wait: AOFWait, replicas: Int) {
        actions.reply(to: wait.pending) {
            WaitAOF.write(isSynced: wait.isSynced, replicas: replicas, to: &$0)
        }
    }

    /// The first core reports that the writes of this core's WAITAOF `number` have been fsynced.
    mutating func waitIsSynced(_ number: UInt64) {
        waits[number]?.isSynced = true
        if waits[number]?.wanted.replicas == 0 { endWait(number) }
    }

    /// The AOF has ended. A client that waits only for replicas goes on waiting.
    mutating func failWait(_ number: UInt64) {
        if let wait = waits[number], wait.wanted.local > 0 { refuseWait(number, Self.isDisabled) }
    }

    private mutating func endWait(_ number: UInt64) {
        if let wait = waits.removeValue(forKey: number) { actions.request(.countReplicas(for: wait)) }
    }

    private mutating func refuseWait(_ number: UInt64, _ error: StaticString) {
        if let wait = waits.removeValue(forKey: number) {
            actions.reply(to: wait.pending) { $0.error(error) }
        }
    }
}

// MARK: On the first core

extension AOFState {
    /// Whether the journal up to `position` is in an AOF on the disk. The journal has just been read.
    package func hasSynced(upTo position: Int64) -> Bool {
        holdsWriter && !writer.awaitsBase && hasRead(upTo: position) && writer.stream.synced >= writer.end
    }

    mutating func awaitSync(for wait: UInt64, on origin: CoreID, isFeeding: Bool) {
        guard expectsAOF(isFeeding: isFeeding) else {
            return actions.append(.send(.ended(wait: wait), to: origin))
        }
        unreadWaits.append((journal.endForAOF, origin, wait))
        syncForWaitsThatAreRead()
    }

    /// Requests an fsync for each WAITAOF whose writes the writer has now read from the journal. Only then is their end in the AOF's
    /// stream known.
    mutating func syncForWaitsThatAreRead() {
        while let (position, origin, wait) = unreadWaits.first, hasRead(upTo: position) {
            unreadWaits.removeFirst()
            syncWaiters.append(
                SyncWaiter(end: writer.isEnding ? nil : writer.end, origin: origin, wait: wait))
            writer.stream.wantSync(upTo: writer.end)
        }
    }

    /// Notifies the waiters whose writes have been fsynced. Notifies none before the first base file is complete, because an
    /// incremental file alone cannot restore the data.
    mutating func answerSyncWaiters() {
        guard writer.isOn, !writer.awaitsBase else { return }
        let synced = writer.stream.synced
        var waiting: [SyncWaiter] = []
        for waiter in syncWaiters {
            if let end = waiter.end, end <= synced {
                actions.append(.send(.synced(wait: waiter.wait), to: waiter.origin))
            } else {
                waiting.append(waiter)
            }
        }
        syncWaiters = waiting
        if let end = waiting.last?.end { writer.stream.wantSync(upTo: end) }
    }

    /// Called when the AOF closes. If `appendonly` is yes again, the waiters wait for the next AOF's first base file, which will hold
    /// their writes. Otherwise they are dismissed.
    mutating func carryOverSyncWaiters() {
        guard settings.isOn else { return dismissSyncWaiters() }
        syncWaiters = syncWaiters.map { SyncWaiter(end: 0, origin: $0.origin, wait: $0.wait) }
    }

    /// Tells all waiters that there is no AOF to wait for.
    mutating func dismissSyncWaiters() {
        for waiter in syncWaiters { actions.append(.send(.ended(wait: waiter.wait), to: waiter.origin)) }
        syncWaiters = []
    }
}
