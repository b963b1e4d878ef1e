import Commands
import Hooks
import Keyspace
import Reactor
import ReplicationProtocol
import Wire

// A replica applies frames one batch at a time, as it does a plain stream, and a batch one round at a time. The first core
// only orders frames and counts: the core that received a frame has parsed it, and each core executes its own commands
// straight from the frame.
extension CoreState {
    // MARK: The first core

    mutating func beginFlows(_ offer: FlowOffer, of session: PrimarySession) {
        let shared = FlowLink(offer, address: session.address, coreCount: coreCount)
        session.flows = FlowCoordinator(
            shared, offset: node.journal.offset, database: replication.coordinator.streamDatabase.number)
        openIncomingFlows(of: shared)
        replication.incoming?.applier = session.applier
        replication.incoming?.flows[0].stage = .joined(session.link)
        shared.gauges[0].receivedBytes.store(0, ordering: .relaxed)
        // Frames may have come with the end of the handshake.
        advanceIncomingFlows()
        for core in 1..<coreCount { tell(CoreID(core)) { $0.openIncomingFlows(of: shared) } }
    }

    /// On any core. Does nothing once the link's session has ended.
    mutating func tellFlowCoordinator(
        of shared: FlowLink,
        _ body: @escaping @Sendable (inout CoreState, PrimarySession, FlowCoordinator) -> Void
    ) {
        let deliver: @Sendable (inout CoreState) -> Void = { state in
            guard let session = state.replication.coordinator.session, let flows = session.flows,
                flows.shared === shared
            else { return }
            body(&state, session, flows)
            flows.hasNews = true
        }
        if id == Self.director { deliver(&self) } else { tell(Self.director, deliver) }
    }

    mutating func merge(_ frames: [Frame], _ session: PrimarySession, _ flows: FlowCoordinator) {
        do throws(ReplicationError) {
            for frame in frames { try flows.merger.add(frame) }
        } catch {
            fail(session, error)
        }
    }

    mutating func advanceFlows(_ flows: FlowCoordinator, of session: PrimarySession) throws(ReplicationError)
    {
        if case .closed(let reason) = session.link.state, flows.coresClosing == nil {
            flows.coresClosing = coreCount
            let shared = flows.shared
            tellAllCores { state in
                state.closeIncomingFlows(because: reason)
                state.tellFlowCoordinator(of: shared) { _, _, flows in flows.coresClosing? -= 1 }
            }
        }
        flows.hasNews = false
        var hasBegun = false
        while flows.coresApplying == 0 {
            if flows.batch == nil {
                // This core's clients come between two batches that it applies alone.
                if hasBegun { flows.hasNews = true }
                guard !hasBegun, beginBatch(flows, session) else { break }
                hasBegun = true
            }
            guard let batch = flows.batch else { break }
            if flows.nextRound < batch.rounds.count {
                begin(batch.rounds[flows.nextRound], flows)
            } else {
                try complete(batch, flows, session)
            }
        }
        acknowledgeIfDue(session)
    }

    /// Frames behind a gap are no sign of life: a link that has one stalled connection runs into `repl-timeout`.
    func noteProgress(of flows: FlowCoordinator, _ session: PrimarySession) {
        let progress = (flows.merger.receivedOffset, flows.shared.pieceCount.load(ordering: .relaxed))
        if progress != flows.progress {
            flows.progress = progress
            noteContact(session)
        }
        if flows.batch != nil || flows.merger.hasFramesToApply { session.heardAt = replicationClock }
    }

    private mutating func beginBatch(_ flows: FlowCoordinator, _ session: PrimarySession) -> Bool {
        startFullSyncIfPossible()
        guard mayApply(session) else { return false }
        let isParallel = flows.coresWithApplier == coreCount && !tuning.hasStrictOrder
        flows.batch = flows.merger.nextBatch(
            bytesMax: FlowCoordinator.batchBytesPerCore * (isParallel ? coreCount : 1),
            serialCore: isParallel ? nil : id.index)
        flows.nextRound = 0
        return flows.batch != nil
    }

    private mutating func begin(_ round: ApplyRound, _ flows: FlowCoordinator) {
        flows.nextRound += 1
        flows.coresApplying = round.cores.count
        // A reader that has seen a write of this round on one core finds the earlier ones on the others.
        if round.cores.count > 1 { requestFence() }
        for core in round.cores.sorted() where core != id.index { tell(CoreID(core)) { $0.apply(round) } }
        // At once: a message to itself is outside the fence, and a reader's hop could overtake it.
        if round.cores.contains(id.index) { apply(round) }
    }

    private mutating func complete(
        _ batch: FrameMerger.Batch, _ flows: FlowCoordinator, _ session: PrimarySession
    )
        throws(ReplicationError)
    {
        flows.batch = nil
        if let error = flows.firstError.take() { try commandFailed(error) }
        for frame in batch.frames {
            let bytes = frame.bytes
            replication.coordinator.lastWrite.note(
                start: frame.offset, length: bytes.count, lastWriteEnd: frame.lastWriteEnd)
            node.journal.append(bytes.span.raw, for: .replicas)
            flows.shared.gauges[frame.flow].heldBytes.subtract(frame.bytes.count, ordering: .relaxed)
        }
        replication.coordinator.streamDatabase = DatabaseIndex(number: batch.database)
        if batch.frames.contains(where: \.wantsAck) { acknowledge(session) }
    }

    // MARK: Every core

    private mutating func apply(_ round: ApplyRound) {
        guard let incoming = replication.incoming, let applier = incoming.applier else {
            preconditionFailure("a core without an applier is given a round")
        }
        let index = Int(applier.slot)
        // What cannot be executed at once, and everything behind it, runs like a client's pipeline.
        var queuedDatabase = round.isSerial ? connections[index].database.number : nil
        for part in round.parts {
            var records = round.records(of: part, on: id.index)[...]
            if queuedDatabase == nil, !execute(&records, of: part, index) {
                queuedDatabase = connections[index].database.number
            }
            if let database = queuedDatabase {
                queuedDatabase = queue(records, of: part, in: database, index)
            }
        }
        if queuedDatabase != nil { goOn(slot: index) }
        incoming.isApplying = true
        reportRoundIfDone(incoming)
    }

    /// Executes records and removes them. Returns false if the applier has to wait.
    private mutating func execute(_ records: inout ArraySlice<Int>, of part: ApplyRound.Part, _ index: Int)
        -> Bool
    {
        let (bytes, ranges) = (part.frame.bytes, part.frame.arguments)
        var requests: [PendingRequest] = []
        requests.reserveCapacity(min(records.count, Self.prefetchedRecords))
        while !records.isEmpty {
            requests.removeAll(keepingCapacity: true)
            for number in records.prefix(Self.prefetchedRecords) {
                let record = part.frame.records[number]
                let arguments = Arguments(
                    bytes: bytes.span.raw.extracting(record.bytes),
                    ranges: ranges.span.extracting(record.arguments))
                requests.append(prepare(arguments, in: record.database ?? part.database, index))
            }
            statistics.cyclesMark = Cycles.now()
            for request in requests {
                let record = part.frame.records[records[records.startIndex]]
                connections[index].database = DatabaseIndex(number: record.database ?? part.database)
                let arguments = Arguments(
                    bytes: bytes.span.raw.extracting(record.bytes),
                    ranges: ranges.span.extracting(record.arguments))
                let progress = execute(request, arguments)
                if progress != .stopBefore { records.removeFirst() }
                guard progress == .goOn, connections[index].flags.isDisjoint(with: .waiting) else {
                    return false
                }
            }
        }
        return true
    }

    private static var prefetchedRecords: Int { 16 }

    /// Looks the command up, hashes the first key and starts to fetch its bucket.
    private func prepare(_ arguments: Arguments, in database: Int, _ index: Int) -> PendingRequest {
        let command = commands.find(arguments[0])
        var hash = KeyHash.none
        if let command {
            let first = Int(commands.profile(of: command).keys.first)
            if first > 0, first < arguments.count {
                hash = shard.hash(arguments[first])
                shard.prefetchBucket(hash, in: DatabaseIndex(number: database))
            }
        }
        return PendingRequest(
            slot: UInt32(index), base: 0, length: UInt32(truncatingIfNeeded: arguments.bytes.byteCount),
            firstRange: 0, rangeCount: UInt32(arguments.count), command: command, hash: hash)
    }

    /// Adds records to the applier's query buffer, which ends in `first`. Returns the database that it ends in then.
    private mutating func queue(
        _ records: ArraySlice<Int>, of part: ApplyRound.Part, in first: Int, _ index: Int
    ) -> Int {
        let array = part.frame.bytes
        let bytes = array.span.raw
        var selected = first
        for number in records {
            let record = part.frame.records[number]
            let database = record.database ?? part.database
            if database != selected { carrySelect(database, index) }
            selected = database
            carry(bytes.extracting(record.bytes), slot: index)
        }
        return selected
    }

    private mutating func carrySelect(_ database: Int, _ index: Int) {
        var select = ReplyWriter(version: .v2)
        select.array(2)
        select.bulk("SELECT" as StaticString)
        select.bulk(integer: Int64(database))
        carry(select.buffer.bytes, slot: index)
    }

    mutating func reportRoundIfDone(_ incoming: IncomingFlows) {
        guard let applier = incoming.applier, hasExecutedAll(Int(applier.slot)) else { return }
        incoming.isApplying = false
        let error = connections[Int(applier.slot)].takeFirstError()
        tellFlowCoordinator(of: incoming.shared) { _, _, flows in
            flows.coresApplying -= 1
            flows.firstError = flows.firstError ?? error
        }
    }
}
