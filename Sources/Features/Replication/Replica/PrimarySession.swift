import Bounds
import Configuration
import Hooks
import Links
import Reactor
import ReplicationProtocol
import Wire

/// One connection of a replica to its primary, from the handshake until all that it brought is applied. Lives on the
/// first core.
final class PrimarySession {
    enum Stage {
        case handshake
        case fullSync(SnapshotReceiver)
        case streaming
    }

    let address: NodeAddress
    let link: Link
    var stage = Stage.handshake
    var handshake: Handshake
    var scanner = StreamScanner()
    /// The stream flows, and the primary has yet to say that this replica has caught up. Until then the link counts as down.
    var isCatchingUp = false
    /// The connection through which the stream is dispatched like a client's pipeline. It has the link's socket ID.
    var applier: ClientID?
    /// The batch being applied. Its bytes stay at the start of the link's input until then.
    var batch: StreamScanner.Batch?
    /// Set if the stream comes in frames. This connection is then the first of several.
    var flows: FlowCoordinator?
    /// What the primary sent cannot be used: the rest of the input is dropped, and the next attempt waits longer.
    var failure: String?
    var heardAt: Int64
    var bytesSeen = 0
    var ackedAt: Int64 = 0
    var ackedOffset: Int64 = -1
    var synced = SyncedOffset()

    /// Unapplied bytes beyond which the link stops receiving; while a snapshot loads, more.
    static var inputBytesMax: Int { Bound.varied(2 << 20, atLeast: 256) }
    static var inputBytesMaxWhileLoading: Int { Bound.fixed(64 << 20, .promised) }

    init(address: NodeAddress, link: Link, handshake: Handshake, now: Int64) {
        (self.address, self.link, self.handshake, heardAt) = (address, link, handshake, now)
    }

    /// While set, the cores stand somewhere between the journal's offset and the end of a batch.
    var isApplying: Bool { batch != nil || flows?.batch != nil }

    /// Progress is acknowledged within 10 ms, which is the resolution of the lag that the primary reports.
    func nextAck(offset: Int64) -> Int64 { ackedAt + (offset == ackedOffset ? 1000 : 10) }

    func deadline(at now: Int64, offset: Int64) -> Int64 {
        switch stage {
        case .handshake: .max
        case .fullSync: now + 1
        case .streaming where flows?.hasNews == true: 0
        case .streaming: isApplying ? now + 1 : max(now + 1, nextAck(offset: offset))
        }
    }
}

extension ReplicationState {
    /// Whether this node offers, and asks for, a connection per core.
    var usesFlows: Bool { coreCount > 1 && settings.usesConnectionPerCore }

    // MARK: Connecting

    /// The primary, if an attempt to connect to it is due.
    private var primaryToConnect: NodeAddress? {
        isReplica && coordinator.session == nil && clock >= coordinator.retryAt ? coordinator.target : nil
    }

    mutating func connectIfDue(_ links: inout Links) {
        guard let address = primaryToConnect else { return }
        if isCluster { return request(.confirmPrimary) }
        if let check = nextPrimaryCheck() { connect(to: address, check: check, &links) }
    }

    /// Connects to the primary, which has to prove that it is this cluster node.
    /// - Parameter ownID: this node's ID in the cluster.
    package func connect(toNode nodeID: String, as ownID: String? = nil, _ links: inout Links) {
        if let address = primaryToConnect {
            connect(to: address, check: PrimaryCheck(nodeID: nodeID, ownID: ownID), &links)
        }
    }

    /// What to ask the primary before PSYNC; nil while the cores are asked whether they have keys to lose.
    private mutating func nextPrimaryCheck() -> PrimaryCheck? {
        guard let refusal = FullSyncRefusal(rawValue: settings.refusedFullSyncs), refusal != .no,
            !coordinator.acceptsAnyPrimary
        else {
            if case .done = coordinator.keySearch { coordinator.keySearch = .idle }
            return PrimaryCheck()
        }
        switch coordinator.keySearch {
        case .idle:
            lookForKeys()
            return nil
        case .asking: return nil
        case .done(let hasKeys):
            coordinator.keySearch = .idle
            guard hasKeys else { return PrimaryCheck() }
            let own = currentPosition
            return PrimaryCheck(
                refusing: refusal, own: own, lastWrite: coordinator.lastWrite.end(at: own.offset))
        }
    }

    /// Asks all cores whether they have keys, unless that is under way. In a cluster the answer is the request `.keysFound`.
    package mutating func lookForKeys() {
        if case .asking = coordinator.keySearch { return }
        coordinator.keySearch = .asking(coresAwaited: coreCount, hasKeys: false)
        broadcast(.reportKeys)
    }

    mutating func keysReported(hasKeys: Bool) {
        coordinator.keySearch.take(hasKeys: hasKeys)
        if isCluster, case .done(let hasKeys) = coordinator.keySearch {
            request(.keysFound(hasKeys: hasKeys))
        }
    }

    private func connect(to address: NodeAddress, check: PrimaryCheck, _ links: inout Links) {
        var introduction = Handshake.Introduction()
        (introduction.user, introduction.password) = (settings.user, settings.password)
        (introduction.announcedHost, introduction.announcedPort) = (
            settings.announcedHost, settings.announcedPort
        )
        if coordinator.hasHistory { introduction.position = (coordinator.history.id, journal.offset) }
        introduction.isFailover = coordinator.failover != nil
        introduction.acceptsFlows = usesFlows
        introduction.check = check
        let link = links.open(host: address.host, port: address.port, usesTLS: tuning.usesTLS)
        link.keepsSocket = true
        coordinator.session = PrimarySession(
            address: address, link: link, handshake: Handshake(introduction), now: clock)
        links.send(command: Handshake.firstCommand, on: link)
    }

    // MARK: A turn

    /// Whether this core has a connection to the primary, or is making one.
    package var hasLink: Bool { incoming != nil || coordinator.session != nil }

    /// The applier, while the outcome of its work is awaited.
    package var busyApplier: ClientID? {
        if let incoming { return incoming.isApplying ? incoming.applier : nil }
        return coordinator.session.flatMap { $0.batch == nil ? nil : $0.applier }
    }

    /// On any core: works off what the primary has sent. Node then calls `continueBatch` while `canContinueBatch`, and
    /// `concludeLink`.
    /// - Parameter applied: set if the `busyApplier` is done.
    package mutating func advanceLink(applied: ApplyOutcome?, _ links: inout Links) {
        advanceIncomingFlows(&links)
        if let applied { phaseApplied(applied, &links) }
        guard let session = coordinator.session else { return }
        watch(session, &links)
        do throws(ReplicationError) {
            if case .handshake = session.stage { advanceHandshake(session, &links) }
            if case .fullSync(let receiver) = session.stage {
                try advanceFullSync(receiver, of: session, &links)
            }
            if case .streaming = session.stage { try advanceStream(session, applied: applied, &links) }
        } catch {
            fail(session, error, &links)
        }
    }

    /// Acknowledges what has been applied, and ends a session whose link is closed once nothing of it is left to apply.
    package mutating func concludeLink(_ links: inout Links) {
        guard let session = coordinator.session else { return }
        if case .streaming = session.stage, clock >= session.nextAck(offset: journal.offset) {
            acknowledge(session, &links)
        }
        guard session.link.isClosed, !session.isApplying, !coordinator.isBusy else { return }
        if let flows = session.flows, flows.coresClosing != 0 || flows.hasNews { return }
        if case .fullSync(let receiver) = session.stage, !abandon(receiver) { return }
        end(session, &links)
    }

    func fail(_ session: PrimarySession, _ error: ReplicationError, _ links: inout Links) {
        session.failure = session.failure ?? error.text
        links.close(session.link, reason: error.text)
    }

    private mutating func watch(_ session: PrimarySession, _ links: inout Links) {
        let link = session.link
        if link.receivedBytes != session.bytesSeen {
            shared.bytesReceived.add(link.receivedBytes - session.bytesSeen, ordering: .relaxed)
            session.bytesSeen = link.receivedBytes
            if session.flows == nil { noteContact(session) }
        }
        if let flows = session.flows {
            noteProgress(of: flows, session)
        } else if !link.wantsInput {
            session.heardAt = clock
        }
        if clock - session.heardAt > settings.timeoutMillis {
            links.close(link, reason: "nothing received within repl-timeout")
        }
        if link.unsentBytes > Bound.fixed(1 << 20, .promised) {
            links.close(link, reason: "the primary reads no acknowledgements")
        }
        if inputs.isStopping { links.close(link, reason: "this node is stopping") }
        if link.isClosed { setLinkUp(false) }
    }

    func noteContact(_ session: PrimarySession) {
        session.heardAt = clock
        if isLinkUp { coordinator.lastContact = clock }
        if case .streaming = session.stage, session.address == coordinator.target {
            coordinator.streamedAt = clock
        }
    }

    private mutating func advanceHandshake(_ session: PrimarySession, _ links: inout Links) {
        do throws(ReplicationError) {
            while !coordinator.isBusy, session.failure == nil, session.address == coordinator.target,
                let action = try session.handshake.next(from: &session.link.input)
            {
                switch action {
                case .send(let command): links.send(command: command, on: session.link)
                case .fullSync(let id, let offset):
                    logger.notice("replication: full sync from \(session.address) at offset \(offset)")
                    session.stage = .fullSync(SnapshotReceiver(id: id, offset: offset))
                    finishFailover()
                case .resume(let id):
                    logger.notice(
                        "replication: partial resync from \(session.address) at offset \(journal.offset)"
                    )
                    if id != coordinator.history.id { adoptReplicationID(id) }
                    beginStreaming(session, &links)
                    finishFailover()
                }
            }
        } catch {
            links.close(session.link, reason: error.text)
        }
    }

    /// This node's replicas reconnect to learn the ID, before they get any byte that was written under it.
    private mutating func adoptReplicationID(_ id: String) {
        coordinator.history.branch(to: id, at: journal.offset)
        coordinator.isBusy = true
        step(.dropReplicas(reason: "the replication ID changes"), finish: .replicasDropped)
    }

    mutating func beginStreaming(_ session: PrimarySession, _ links: inout Links) {
        guard let socket = session.link.socket else {
            preconditionFailure("a link that has received bytes has a socket")
        }
        request(
            .openApplier(
                socket, descriptor: session.link.descriptor, database: coordinator.streamDatabase,
                isFurther: false))
        (session.applier, session.stage, session.heardAt, session.ackedAt) = (
            socket, .streaming, clock, 0
        )
        noteContact(session)
        // Redis and earlier versions do not say.
        let waits = session.handshake.announcesCatchUp
        (session.isCatchingUp, session.scanner.expectsNotice) = (waits, waits)
        if let offer = session.handshake.flowOffer { beginFlows(offer, of: session, &links) }
        if !waits { noteCaughtUp(session) }
    }

    mutating func noteCaughtUp(_ session: PrimarySession) {
        (session.isCatchingUp, session.scanner.expectsNotice) = (false, false)
        guard session.address == coordinator.target else { return }
        (coordinator.lastContact, coordinator.holdsLaggingCopy) = (clock, false)
        coordinator.acceptsAnyPrimary = false
        shared.syncFailure.withLock { if $0?.replica == nil { $0 = nil } }
        request(.linkEstablished)
        setLinkUp(true)
    }

    mutating func setLinkUp(_ isUp: Bool) {
        guard isUp != isLinkUp else { return }
        isLinkUp = isUp
        coordinator.downSince = isUp ? nil : clock
        request(.refreshConditions)
        sendToOtherCores(.linkChanged(isUp: isUp))
    }

    private mutating func end(_ session: PrimarySession, _ links: inout Links) {
        if let applier = session.applier { request(.closeApplier(applier)) }
        if session.flows != nil {
            releaseIncomingFlows(&links)
            sendToOtherCores(.releaseFlows)
        }
        session.link.keepsSocket = false
        links.queue(session.link)
        coordinator.session = nil
        setLinkUp(false)
        guard case .closed(let cause) = session.link.state, session.address == coordinator.target,
            !inputs.isStopping
        else { return }
        let reason = session.failure ?? cause
        let hasWorked = session.applier != nil && session.failure == nil
        if hasWorked || reason != coordinator.lastError {
            logger.warning("replication: link to primary \(session.address) is down: \(reason); retrying")
        }
        if case .fullSync(let receiver) = session.stage, session.failure != nil {
            let diskFault = receiver.fileError.map { "the snapshot cannot be stored in dir: \($0)" }
            noteSyncFailure(of: nil, diskFault ?? "the snapshot was cut short or cannot be loaded")
        }
        coordinator.lastError = reason
        if hasWorked { coordinator.backoff.reset() }
        // Data that cannot be used will probably come again, and a full sync costs the primary a snapshot.
        let kind = session.failure == nil ? Backoff.Cause(reason: reason) : .costly
        coordinator.retryAt = clock + Int64(coordinator.backoff.pauseMillis(after: kind, at: clock))
        if coordinator.failover != nil { abortFailover(because: reason, &links) }
    }

    /// CLIENT KILL has named the primary's connection. The batch under way is still applied.
    package mutating func dropPrimaryLink(_ links: inout Links) {
        guard let link = coordinator.session?.link ?? incoming?.applierLink else {
            return
        }
        links.close(link, reason: "closed by this node")
        request(.runAgain)
    }
}

extension Links {
    mutating func send(command: [String], on link: Link) {
        var writer = ReplyWriter(version: .v2)
        writer.array(command.count)
        for word in command { writer.bulk(word) }
        send(writer.buffer.bytes, on: link)
    }

    /// An empty line, which a primary takes as a sign of life and does not answer.
    mutating func sendSignOfLife(on link: Link) {
        let newline: [UInt8] = [0x0A]
        send(newline.span.raw, on: link)
    }
}
