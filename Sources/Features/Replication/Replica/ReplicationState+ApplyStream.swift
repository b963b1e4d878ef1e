import Commands
import Hooks
import Links
import ReplicationProtocol
import Wire

// A replica applies the stream one batch at a time. Between two batches all cores stand at exactly the journal's
// offset: that is when the node acknowledges, passes the bytes on to its own replicas, takes a snapshot for them, or is
// promoted.
extension ReplicationState {
    mutating func advanceStream(_ session: PrimarySession, applied: ApplyOutcome?, _ links: inout Links)
        throws(ReplicationError)
    {
        if let flows = session.flows { return try advanceFlows(flows, of: session, &links) }
        guard let applier = session.applier else { return }
        let link = session.link
        if let batch = session.batch, let applied { try complete(batch, of: session, applied, &links) }
        if session.isCatchingUp, session.batch == nil, session.failure == nil, !link.input.isEmpty,
            link.input.bytes.byte(at: 0) == CatchUpProgress.notice
        {
            link.input.removePrefix(1)
            noteCaughtUp(session)
        }
        if session.batch == nil { startFullSyncIfPossible() }
        let isReady = session.batch == nil && mayApply(session)
        if isReady, !link.input.isEmpty { try beginBatch(session, link.input, on: applier) }
        // A command that is larger than the limit must still arrive whole.
        links.setReceiving(
            isReady && session.batch == nil || link.input.count < PrimarySession.inputBytesMax, on: link)
    }

    func mayApply(_ session: PrimarySession) -> Bool {
        if coordinator.isBusy || session.failure != nil || inputs.isStopping || inputs.pause == .final
            || inputs.conditions.contains(.loading)
        {
            return false
        }
        // What a closed link has brought is applied in any case: a promotion may be waiting for it.
        return session.link.isClosed
            || inputs.pause == .none && !inputs.awaitsRoom && !inputs.conditions.contains(.cannotLog)
                && !shared.applyPoint.holds()
    }

    /// Whether the primary's transactions pass a `BlockJoiner`.
    package var joinsBlocks: Bool { coreCount > 1 }

    private mutating func beginBatch(
        _ session: PrimarySession, _ input: borrowing ByteBuffer, on applier: ClientID
    )
        throws(ReplicationError)
    {
        let (databases, joins) = (tuning.databases, joinsBlocks)
        var joiner = BlockJoiner()
        let found = try session.scanner.next(input.bytes, judge: { Self.judge($0, databases: databases) }) {
            if joins { joiner.note($1, at: $0) }
        }
        guard let batch = found else { return }
        session.batch = batch
        request(.applyCommands(joiner.remaining(of: batch.commands), of: session.link, on: applier))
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

    private mutating func complete(
        _ batch: StreamScanner.Batch, of session: PrimarySession, _ outcome: ApplyOutcome,
        _ links: inout Links
    )
        throws(ReplicationError)
    {
        session.batch = nil
        if let error = outcome.firstError { try commandFailed(error) }
        coordinator.lastWrite.note(
            start: journal.offset, length: batch.length, lastWriteEnd: batch.lastWriteEnd)
        relay(batch.length, of: &session.link.input)
        coordinator.streamDatabase = outcome.database
        if batch.wantsAck { acknowledge(session, &links) }
        if isCluster, let successor = batch.successor {
            request(.handOver(to: successor, offset: journal.offset))
        }
    }

    mutating func commandFailed(_ error: String) throws(ReplicationError) {
        request(.count(.primaryCommandFailure))
        // On a writable replica, local writes may be the cause, and differences are expected.
        guard !settings.isReadOnly, !error.hasPrefix("OOM") else {
            leaveHistory(asPrimary: false)
            throw ReplicationError(
                "a command of the primary failed here (\(error)), so a full sync is needed")
        }
        logger.warning("replication: a command of the primary failed on this writable replica: \(error)")
    }

    private func relay(_ length: Int, of input: inout ByteBuffer) {
        journal.append(input.bytes.extracting(0..<length), for: .replicas)
        input.removePrefix(length)
        if input.isEmpty {
            input.removeAll(keepingCapacity: input.capacity <= 2 * PrimarySession.inputBytesMax)
        }
    }

    func acknowledge(_ session: PrimarySession, _ links: inout Links) {
        (session.ackedAt, session.ackedOffset) = (clock, journal.offset)
        let synced = session.synced.offset.map { ["FACK", "\($0)"] } ?? []
        links.send(command: ["REPLCONF", "ACK", "\(session.ackedOffset)"] + synced, on: session.link)
    }

    /// On the first core, when the AOF has all that is applied: notes how much of the stream is on the disk.
    /// - Parameter aof: where the AOF ends and how far it is synced; nil unless it holds all of the data.
    package func followSyncedOffset(aof: (end: UInt64, synced: UInt64)?) {
        guard let session = coordinator.session else { return }
        guard case .streaming = session.stage, let aof else { return session.synced = SyncedOffset() }
        guard session.synced.advance(applied: journal.offset, fileEnd: aof.end, synced: aof.synced) else {
            return
        }
        // Makes the next acknowledgement due.
        session.ackedOffset = -1
    }
}
