import Commands
import Reactor
import ReplicationProtocol
import Wire

// Clients that wait until what they have written is on the disk.
extension CoreState {
    /// Tells those who have waited for what is on the disk now. Nobody while the log has no base yet: alone its records are nothing.
    mutating func answerLogWaits() {
        if !log.isOn || log.awaitsBase { return }
        let synced = log.stream.synced
        var waiting: [CoreLog.Waiter] = []
        for waiter in log.waiters {
            if let end = waiter.end, end <= synced {
                tell(waiter.origin) { $0.logIsSynced(waiter.wait) }
            } else {
                waiting.append(waiter)
            }
        }
        log.waiters = waiting
        if let end = waiting.last?.end { log.stream.wantSync(upTo: end) }
    }

    /// A core has put on the disk what a WAITAOF of this one asked for.
    mutating func logIsSynced(_ wait: UInt64) {
        guard var waiting = logWaits[wait] else { return }
        waiting.isSynced = true
        logWaits[wait] = waiting
        if waiting.isSynced, waiting.replicas == 0 { answer(wait) }
    }

    /// Ends the waits whose time is over or whose client has gone; and, when the node stops, those for what never comes.
    mutating func endLogWaits() {
        let roster =
            logWaits.values.contains { $0.replicas > 0 } ? replication.rosterAwaitingAck() : ReplicaRoster()
        for (wait, waiting) in logWaits {
            let isLate = waiting.deadline.map { instant >= $0 } ?? false
            let isMet =
                (waiting.isSynced || waiting.local == 0)
                && roster.count(syncedTo: waiting.offset) >= waiting.replicas
            if waiting.replicas > 0, replication.isReplica {
                end(wait) { _, reply in
                    reply.error("UNBLOCKED this node has become a replica" as StaticString)
                }
            } else if isMet || isLate || !isCurrent(waiting.asker) || isStopping && waiting.replicas > 0 {
                answer(wait)
            }
        }
    }

    /// On a replica's first core, when the AOF has all that is applied: notes how much of the stream is on the disk.
    mutating func followSyncedOffset() {
        let isWhole = log.takesRecords && !log.awaitsBase && !log.awaitsFullSync
        replication.followSyncedOffset(aof: isWhole ? (logEnd, log.stream.synced) : nil)
    }

    /// How many replicas have the stream up to `offset` on their disks. A replica's own writes reach no other node.
    private func replicaCount(syncedTo offset: Int64) -> Int {
        replication.isReplica ? 0 : node.replication.roster.count(syncedTo: offset)
    }

    /// Who waits sends no more, and perhaps has gone: is told how far it is. False if nobody waits there.
    mutating func answerLogWait(of socket: SocketID) -> Bool {
        guard let wait = logWaits.first(where: { $0.value.asker == socket })?.key else { return false }
        answer(wait)
        return true
    }

    /// The log ends. Who waits for it waits for the first base of the next, which has all that was to be in this one; if there is to be
    /// one.
    mutating func takeLogWaiters() -> [CoreLog.Waiter] {
        guard tuning.log.isOn else {
            endLogWaiters()
            return []
        }
        return log.waiters.map { CoreLog.Waiter(end: 0, origin: $0.origin, wait: $0.wait) }
    }

    /// There is no log for them to wait for any more.
    mutating func endLogWaiters() {
        for waiter in log.waiters { tell(waiter.origin) { $0.logHasEnded(waiter.wait) } }
        log.waiters = []
    }

    /// Whether this core keeps a log, or will: it may begin later than the command that switched it on is answered.
    private var awaitsLog: Bool { feedsAOF || tuning.log.isOn }

    /// A core has no log any more, and perhaps never wrote what a WAITAOF of this one asked for.
    private mutating func logHasEnded(_ wait: UInt64) {
        // Who waits for copies elsewhere goes on waiting.
        guard let waiting = logWaits[wait], waiting.local > 0 else { return }
        end(wait) { _, reply in reply.error(Self.hasNoLog) }
    }

    private static let hasNoLog: StaticString =
        "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."

    private mutating func answer(_ wait: UInt64) {
        let replicas = replicaCount(syncedTo: logWaits[wait]?.offset ?? .max)
        end(wait) { waiting, reply in
            Self.writeLogWait(isSynced: waiting.isSynced, replicas: replicas, to: &reply)
        }
    }

    private mutating func end(_ wait: UInt64, _ write: (LogWait, inout ReplyWriter) -> Void) {
        guard let waiting = logWaits.removeValue(forKey: wait) else { return }
        var reply = ReplyWriter(version: waiting.version)
        write(waiting, &reply)
        fulfil(waiting.asker, ticket: waiting.ticket, with: reply.buffer.bytes)
        unblock(waiting.asker)
    }

    /// How many logs have it: here, and elsewhere.
    private static func writeLogWait(isSynced: Bool, replicas: Int, to reply: inout ReplyWriter) {
        reply.array(2)
        reply.integer(isSynced ? 1 : 0)
        reply.integer(replicas)
    }

    /// WAITAOF numlocal numreplicas timeout: waits until everything executed so far is on the disk.
    mutating func waitaof(_ slot: Int, _ call: borrowing Call) -> Progress {
        guard let local = Decimal.parse(call.arguments[1]), 0...1 ~= local else {
            connections[slot].reply.error(
                "ERR value is out of range, must be between 0 and 1" as StaticString)
            return .goOn
        }
        guard let replicas = Decimal.parse(call.arguments[2]), replicas >= 0 else {
            connections[slot].reply.error("ERR value is out of range, must be positive" as StaticString)
            return .goOn
        }
        guard let millis = Decimal.parse(call.arguments[3]) else {
            connections[slot].reply.error("ERR timeout is not an integer or out of range" as StaticString)
            return .goOn
        }
        guard millis >= 0 else {
            connections[slot].reply.error("ERR timeout is negative" as StaticString)
            return .goOn
        }
        guard local == 0 || awaitsLog else {
            connections[slot].reply.error(Self.hasNoLog)
            return .goOn
        }
        guard replicas == 0 || !replication.isReplica else {
            connections[slot].reply.error(
                "ERR WAITAOF cannot be used with replica instances when numreplicas is set." as StaticString)
            return .goOn
        }
        // What it asked before may still be on its way to another core.
        guard connections[slot].order.isEmpty else { return stopUntilAnswered(slot) }
        publishEffects()
        let offset = node.journal.offset
        if local == 0, replicas == 0 {
            return askAllCores(slot: slot) {
                $0.id != Self.director || $0.hasSyncedAll()
            } finish: { state, haveSynced, reply in
                Self.writeLogWait(
                    isSynced: haveSynced.allSatisfy { $0 }, replicas: state.replicaCount(syncedTo: offset),
                    to: &reply)
            }
        }
        logWaitsBegun += 1
        let wait = logWaitsBegun
        logWaits[wait] = LogWait(
            asker: connections[slot].socket, ticket: awaitPlace(slot: slot),
            version: connections[slot].reply.version, local: local, replicas: replicas, offset: offset,
            deadline: millis == 0 ? nil : instant.advanced(byMillis: UInt64(millis)))
        if replicas > 0 { replication.askForAcks() }
        if replicas > 0 { blockOpenEnded(slot: slot) } else { block(slot: slot) }
        let origin = id
        tell(Self.director) { state in
            state.readJournalForAOF()
            guard state.awaitsLog else { return state.tell(origin) { $0.logHasEnded(wait) } }
            let end = state.log.isEnding ? nil : state.logEnd
            state.log.waiters.append(CoreLog.Waiter(end: end, origin: origin, wait: wait))
            state.log.stream.wantSync(upTo: state.logEnd)
        }
        return .stopAfter
    }

    /// Whether all writes so far are in an AOF on the disk. On the first core.
    private mutating func hasSyncedAll() -> Bool {
        readJournalForAOF()
        return log.isOn && !log.awaitsBase && log.stream.synced >= logEnd
    }
}

/// A WAITAOF that has not been answered. Lives on the core of its connection.
struct LogWait {
    let asker: SocketID
    let ticket: UInt32
    let version: RESPVersion
    let local: Int64
    /// How many replicas must have the stream up to `offset` on their disks.
    let replicas: Int64
    let offset: Int64
    var isSynced = false
    let deadline: Instant?
}
