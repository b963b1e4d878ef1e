import Hooks
import ReplicationProtocol
import Commands
import Wire

// A replica applies the stream one batch at a time. Between two batches all cores stand at exactly the journal's
// offset: that is when the node acknowledges, passes the bytes on to its own replicas, takes a snapshot for them, or is
// promoted.
extension CoreState {
    mutating func advanceStream(_ session: PrimarySession) throws(ReplicationError) {
        if let flows = session.flows { return try advanceFlows(flows, of: session) }
        guard let applier = session.applier else { return }
        let (index, link) = (Int(applier.slot), session.link)
        if let batch = session.batch, hasExecutedAll(index) { try complete(batch, of: session, index) }
        if session.batch == nil { startFullSyncIfPossible() }
        let isReady = session.batch == nil && mayApply(session)
        if isReady, !link.input.isEmpty { try beginBatch(session, link.input, index) }
        // A command that is larger than the limit must still arrive whole.
        links.setReceiving(
            isReady && session.batch == nil || link.input.count < PrimarySession.inputBytesMax, on: link)
        acknowledgeIfDue(session)
    }

    mutating func acknowledgeIfDue(_ session: PrimarySession) {
        if replicationClock >= session.nextAck(offset: node.journal.offset) { acknowledge(session) }
    }

    func mayApply(_ session: PrimarySession) -> Bool {
        if replication.coordinator.isBusy || session.failure != nil || isStopping || pause.isForGood
            || conditions.contains(.loading)
        {
            return false
        }
        // What a closed link has brought is applied in any case: a promotion may be waiting for it.
        return session.link.isClosed || !pause.isActive && !conditions.contains(.cannotLog)
    }

    private mutating func beginBatch(_ session: PrimarySession, _ input: borrowing ByteBuffer, _ index: Int)
        throws(ReplicationError)
    {
        let databases = tuning.databases
        guard
            let batch = try session.scanner.next(input.bytes, judge: { Self.judge($0, databases: databases) })
        else { return }
        session.batch = batch
        for range in batch.commands { carry(input.bytes.extracting(range), slot: index) }
        goOn(slot: index)
    }

    /// Only writes and messages are taken from a primary. Skipping one that is not known would lose data silently.
    static func judge(_ arguments: Arguments, databases: Int) -> StreamScanner.Verdict {
        switch RepeatedCommand(arguments) {
        case .write, .other(.publish), .other(.spublish): return .apply
        case .withoutEffect: return .skip
        case .other(.select):
            if let number = Decimal.parse(arguments[1]), (0..<Int64(databases)).contains(number) {
                return .apply
            }
            return .refuse(
                reason: "the primary uses database \(arguments[1].text.prefix(20)); raise 'databases'")
        case .other, .notUnderstood:
            let detail =
                RepeatedCommand.unsupportedData(of: arguments[0]).map { ": \($0) are not supported" }
                ?? (CommandTable.find(arguments[0]) == nil ? "" : " in a form that this version cannot apply")
            return .refuse(
                reason: "the primary sent the unsupported command '\(arguments[0].text.prefix(64))'\(detail)")
        }
    }

    /// Valkey's CLUSTER FLUSHSLOT, which the primary has sent, runs on all shards as TRIMSLOTS does.
    mutating func flushSlot(_ index: Int, _ call: borrowing Call) -> Progress {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let trim = Call(
            .trimslots, call.arguments, hash: .none, database: call.database, now: call.now, flags: call.flags
        )
        return routeMany(index, trim, CommandTable.profile(of: .trimslots))
    }

    func hasExecutedAll(_ index: Int) -> Bool {
        connections[index].flags.isDisjoint(with: [.waiting, .executing]) && !connections[index].hasWaiting
            && connections[index].order.isEmpty
    }

    private mutating func complete(_ batch: StreamScanner.Batch, of session: PrimarySession, _ index: Int)
        throws(ReplicationError)
    {
        session.batch = nil
        if let error = connections[index].takeFirstError() { try commandFailed(error) }
        replication.coordinator.lastWrite.note(
            start: node.journal.offset, length: batch.length, lastWriteEnd: batch.lastWriteEnd)
        relay(batch.length, of: &session.link.input)
        replication.coordinator.streamDatabase = connections[index].database
        if batch.wantsAck { acknowledge(session) }
    }

    mutating func commandFailed(_ error: String) throws(ReplicationError) {
        statistics.primaryCommandFailures += 1
        // On a writable replica, local writes may be the cause, and differences are expected.
        guard !tuning.replication.isReadOnly, !error.hasPrefix("OOM") else {
            leaveHistory(asPrimary: false)
            throw ReplicationError(
                "a command of the primary failed here (\(error)), so a full sync is needed")
        }
        logger.warning("replication: a command of the primary failed on this writable replica: \(error)")
    }

    private func relay(_ length: Int, of input: inout ByteBuffer) {
        node.journal.append(input.bytes.extracting(0..<length), for: .replicas)
        input.removePrefix(length)
        if input.isEmpty {
            input.removeAll(keepingCapacity: input.capacity <= 2 * PrimarySession.inputBytesMax)
        }
    }

    mutating func acknowledge(_ session: PrimarySession) {
        (session.ackedAt, session.ackedOffset) = (replicationClock, node.journal.offset)
        let synced = session.synced.offset.map { ["FACK", "\($0)"] } ?? []
        sendToPrimary(["REPLCONF", "ACK", "\(session.ackedOffset)"] + synced, session.link)
    }
}

extension Connection {
    /// Discards the replies so far, and returns the first error among them.
    mutating func takeFirstError() -> String? {
        let error = ReplyScan.firstError(in: reply.buffer.bytes)
        reply.buffer.removeAll(keepingCapacity: reply.buffer.capacity <= 1 << 20)
        return error
    }
}
