import Hooks
import Keyspace
import Links
import ReplicationProtocol

// A replica applies frames one batch at a time, as it does a plain stream, and a batch one phase at a time. The first core
// only orders frames and counts: the core that received a frame has parsed it, and each core executes its own commands
// straight from the frame.
extension ReplicationState {
    // MARK: The first core

    mutating func beginFlows(_ offer: FlowOffer, of session: PrimarySession, _ links: inout Links) {
        let shared = FlowLink(offer, address: session.address, coreCount: coreCount)
        session.flows = FlowCoordinator(
            shared, offset: journal.offset, database: coordinator.streamDatabase.number)
        openIncomingFlows(of: shared)
        incoming?.applier = session.applier
        incoming?.flows[0].stage = .joined(session.link)
        incoming?.flows[0].reader.expectsNotice = session.isCatchingUp
        shared.gauges[0].receivedBytes.store(0, ordering: .relaxed)
        // Frames may have come with the end of the handshake.
        advanceIncomingFlows(&links)
        sendToOtherCores(.openFlows(shared))
    }

    /// Takes a core's report. Does nothing once the link's session has ended.
    func take(_ report: FlowReport, on link: FlowLink, _ links: inout Links) {
        guard let session = coordinator.session, let flows = session.flows, flows.shared === link else {
            return
        }
        flows.hasNews = true
        switch report {
        case .hasApplier: flows.coresWithApplier += 1
        case .frames(let frames):
            do throws(ReplicationError) {
                for frame in frames { try flows.merger.add(frame) }
            } catch {
                fail(session, error, &links)
            }
        case .failed(let error): fail(session, error, &links)
        case .lost(let reason): links.close(session.link, reason: reason)
        case .allClosed: flows.coresClosing? -= 1
        case .applied(let error):
            flows.coresApplying -= 1
            flows.firstError = flows.firstError ?? error
        }
    }

    /// Begins one batch at most, so that this core's clients come between two batches that it applies alone.
    mutating func advanceFlows(_ flows: FlowCoordinator, of session: PrimarySession, _ links: inout Links)
        throws(ReplicationError)
    {
        if case .closed(let reason) = session.link.state, flows.coresClosing == nil {
            flows.coresClosing = coreCount
            broadcast(.closeFlows(flows.shared, reason: reason))
        }
        flows.hasNews = false
        if session.isCatchingUp, session.failure == nil, incoming?.flows[0].reader.expectsNotice == false {
            noteCaughtUp(session)
        }
        guard flows.coresApplying == 0 else { return }
        if let batch = flows.batch, flows.nextPhase == batch.phases.count {
            try complete(batch, flows, session, &links)
        }
        if flows.batch == nil { beginBatch(flows, session) }
    }

    /// Whether a batch is under way and no core is applying a phase of it.
    package var canContinueBatch: Bool {
        guard let flows = coordinator.session?.flows else { return false }
        return flows.batch != nil && flows.coresApplying == 0
    }

    /// Begins the batch's next phase, or completes the batch. A phase that this core applies alone is usually over as soon as
    /// Node has carried out the actions.
    package mutating func continueBatch(_ links: inout Links) {
        guard let session = coordinator.session, let flows = session.flows, let batch = flows.batch else {
            return
        }
        if flows.nextPhase < batch.phases.count { return begin(batch.phases[flows.nextPhase], flows) }
        flows.hasNews = true
        do throws(ReplicationError) {
            try complete(batch, flows, session, &links)
        } catch {
            fail(session, error, &links)
        }
    }

    /// Frames behind a gap are no sign of life: a link that has one stalled connection runs into `repl-timeout`.
    func noteProgress(of flows: FlowCoordinator, _ session: PrimarySession) {
        let progress = (flows.merger.receivedOffset, flows.shared.pieceCount.load(ordering: .relaxed))
        if progress != flows.progress {
            flows.progress = progress
            noteContact(session)
        }
        if flows.batch != nil || flows.merger.hasFramesToApply { session.heardAt = clock }
    }

    private mutating func beginBatch(_ flows: FlowCoordinator, _ session: PrimarySession) {
        startFullSyncIfPossible()
        guard mayApply(session) else { return }
        flows.batch = flows.merger.nextBatch(
            bytesMax: FlowCoordinator.batchBytesPerCore * coreCount,
            isOrdered: flows.coresWithApplier < coreCount || tuning.hasStrictOrder)
        flows.nextPhase = 0
    }

    private mutating func begin(_ phase: ApplyPhase, _ flows: FlowCoordinator) {
        flows.nextPhase += 1
        flows.coresApplying = phase.isAtomic ? 1 : phase.cores.count
        // This core's applier begins the step, and waits for it.
        guard !phase.isAtomic else { return apply(phase) }
        // A reader that has seen a write of this phase on one core finds the earlier ones on the others.
        if phase.cores.count > 1 { request(.fence) }
        for core in phase.cores.sorted() where core != id.index { send(.apply(phase), to: CoreID(core)) }
        // At once: a message to itself is outside the fence, and a reader's hop could overtake it.
        if phase.cores.contains(id.index) { apply(phase) }
    }

    private mutating func complete(
        _ batch: FrameMerger.Batch, _ flows: FlowCoordinator, _ session: PrimarySession, _ links: inout Links
    ) throws(ReplicationError) {
        flows.batch = nil
        if let error = flows.firstError.take() { try commandFailed(error) }
        for frame in batch.frames {
            let bytes = frame.bytes
            coordinator.lastWrite.note(
                start: frame.offset, length: bytes.count, lastWriteEnd: frame.lastWriteEnd)
            journal.append(bytes.span.raw, for: .replicas)
            flows.shared.gauges[frame.flow].heldBytes.subtract(frame.bytes.count, ordering: .relaxed)
        }
        coordinator.streamDatabase = DatabaseIndex(number: batch.database)
        if batch.frames.contains(where: \.wantsAck) { acknowledge(session, &links) }
    }

    // MARK: Every core

    mutating func report(_ report: FlowReport, on link: FlowLink, _ links: inout Links) {
        if id == .first {
            take(report, on: link, &links)
        } else {
            send(.flowReport(link, report), to: .first)
        }
    }

    mutating func apply(_ phase: ApplyPhase) {
        guard let incoming, let applier = incoming.applier else {
            preconditionFailure("a core without an applier is given a phase")
        }
        incoming.isApplying = true
        request(.applyPhase(phase, on: applier))
    }

    /// The applier has executed this core's part of a phase.
    package mutating func phaseApplied(_ outcome: ApplyOutcome, _ links: inout Links) {
        guard let incoming, incoming.isApplying else { return }
        incoming.isApplying = false
        report(.applied(firstError: outcome.firstError), on: incoming.shared, &links)
    }
}
