import Hooks
import ReplicationProtocol
import Reactor
import Wire

/// One connection of a replica to its primary, from the handshake until all that it brought is applied. Lives on the
/// first core.
final class PrimarySession {
    enum Stage {
        case handshake
        case fullSync(SnapshotReceiver)
        case streaming
    }

    let address: ServerAddress
    let link: Link
    var stage = Stage.handshake
    var handshake: Handshake
    var scanner = StreamScanner()
    /// The connection through which the stream is dispatched like a client's pipeline. It has the link's socket ID.
    var applier: SocketID?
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
    static let inputBytesMax = 2 << 20
    static let inputBytesMaxWhileLoading = 64 << 20

    init(address: ServerAddress, link: Link, handshake: Handshake, now: Int64) {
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

extension CoreState {
    /// Whether this node offers, and asks for, a connection per core.
    var usesFlows: Bool { coreCount > 1 && tuning.replication.usesConnectionPerCore }

    mutating func connect(toPrimary address: ServerAddress, check: PrimaryCheck) {
        let (coordinator, settings) = (replication.coordinator, tuning.replication)
        var introduction = Handshake.Introduction()
        (introduction.user, introduction.password) = (settings.user, settings.password)
        (introduction.announcedHost, introduction.announcedPort) = (
            settings.announcedHost, settings.announcedPort
        )
        if coordinator.hasHistory { introduction.position = (coordinator.history.id, node.journal.offset) }
        introduction.isFailover = coordinator.failover != nil
        introduction.acceptsFlows = usesFlows
        introduction.check = check
        let link = links.open(host: address.host, port: address.port, usesTLS: tuning.tls.coversReplication)
        link.keepsSocket = true
        coordinator.session = PrimarySession(
            address: address, link: link, handshake: Handshake(introduction), now: replicationClock)
        sendToPrimary(Handshake.firstCommand, link)
    }

    /// Works off what the primary has sent. Called before and after a turn's commands.
    @inline(never)
    mutating func advancePrimarySession() {
        advanceIncomingFlows()
        guard let session = replication.coordinator.session else { return }
        watch(session)
        do throws(ReplicationError) {
            if case .handshake = session.stage { advanceHandshake(session) }
            if case .fullSync(let receiver) = session.stage { try advanceFullSync(receiver, of: session) }
            if case .streaming = session.stage { try advanceStream(session) }
        } catch {
            fail(session, error)
        }
        guard session.link.isClosed, !session.isApplying, !replication.coordinator.isBusy else { return }
        if let flows = session.flows, flows.coresClosing != 0 || flows.hasNews { return }
        if case .fullSync(let receiver) = session.stage, !abandon(receiver) { return }
        end(session)
    }

    mutating func fail(_ session: PrimarySession, _ error: ReplicationError) {
        session.failure = session.failure ?? error.text
        links.close(session.link, reason: error.text)
    }

    private mutating func watch(_ session: PrimarySession) {
        let link = session.link
        if link.receivedBytes != session.bytesSeen {
            node.replication.bytesReceived.add(link.receivedBytes - session.bytesSeen, ordering: .relaxed)
            session.bytesSeen = link.receivedBytes
            if session.flows == nil { noteContact(session) }
        }
        if let flows = session.flows {
            noteProgress(of: flows, session)
        } else if !link.wantsInput {
            session.heardAt = replicationClock
        }
        if replicationClock - session.heardAt > tuning.replication.timeoutMillis {
            links.close(link, reason: "nothing received within repl-timeout")
        }
        if link.unsentBytes > 1 << 20 { links.close(link, reason: "the primary reads no acknowledgements") }
        if isStopping { links.close(link, reason: "this node is stopping") }
        if link.isClosed { setLinkUp(false) }
    }

    func noteContact(_ session: PrimarySession) {
        session.heardAt = replicationClock
        if replication.isLinkUp { replication.coordinator.lastContact = replicationClock }
    }

    private mutating func advanceHandshake(_ session: PrimarySession) {
        let coordinator = replication.coordinator
        do throws(ReplicationError) {
            while !coordinator.isBusy, session.failure == nil, session.address == coordinator.target,
                let action = try session.handshake.next(from: &session.link.input)
            {
                switch action {
                case .send(let command): sendToPrimary(command, session.link)
                case .fullSync(let id, let offset):
                    logger.notice("replication: full sync from \(session.address) at offset \(offset)")
                    session.stage = .fullSync(SnapshotReceiver(id: id, offset: offset))
                    finishFailover()
                case .resume(let id):
                    logger.notice(
                        "replication: partial resync from \(session.address) at offset \(node.journal.offset)"
                    )
                    if id != coordinator.history.id { adoptReplicationID(id) }
                    beginStreaming(session)
                    finishFailover()
                }
            }
        } catch {
            links.close(session.link, reason: error.text)
        }
    }

    /// This node's replicas reconnect to learn the ID, before they get any byte that was written under it.
    private mutating func adoptReplicationID(_ id: String) {
        replication.coordinator.history.branch(to: id, at: node.journal.offset)
        replication.coordinator.isBusy = true
        beginStepOnAllShards {
            $0.dropReplicas(because: "the replication ID changes")
        } finish: {
            $0.replication.coordinator.isBusy = false
        }
    }

    mutating func beginStreaming(_ session: PrimarySession) {
        guard let socket = session.link.socket else {
            preconditionFailure("a link that has received bytes has a socket")
        }
        open(socket, descriptor: session.link.descriptor, through: .main)
        connections[Int(socket.slot)].flags.formUnion([.authenticated, .primaryLink])
        connections[Int(socket.slot)].database = replication.coordinator.streamDatabase
        (session.applier, session.stage, session.heardAt, session.ackedAt) = (
            socket, .streaming, replicationClock, 0
        )
        if let offer = session.handshake.flowOffer { beginFlows(offer, of: session) }
        guard session.address == replication.coordinator.target else { return }
        replication.coordinator.lastContact = replicationClock
        replication.coordinator.acceptsAnyPrimary = false
        cluster.noteSynced()
        setLinkUp(true)
    }

    mutating func setLinkUp(_ isUp: Bool) {
        guard isUp != replication.isLinkUp else { return }
        replication.isLinkUp = isUp
        replication.coordinator.downSince = isUp ? nil : replicationClock
        updateReplicationConditions()
        for core in 1..<coreCount {
            tell(CoreID(core)) { state in
                state.replication.isLinkUp = isUp
                state.updateReplicationConditions()
            }
        }
    }

    private mutating func end(_ session: PrimarySession) {
        let coordinator = replication.coordinator
        if let applier = session.applier { closed(applier) }
        if session.flows != nil {
            releaseIncomingFlows()
            for core in 1..<coreCount { tell(CoreID(core)) { $0.releaseIncomingFlows() } }
        }
        session.link.keepsSocket = false
        links.queue(session.link)
        coordinator.session = nil
        setLinkUp(false)
        guard case .closed(let cause) = session.link.state, session.address == coordinator.target, !isStopping
        else { return }
        let reason = session.failure ?? cause
        let hasWorked = session.applier != nil && session.failure == nil
        if hasWorked || reason != coordinator.lastError {
            logger.warning("replication: link to primary \(session.address) is down: \(reason); retrying")
        }
        coordinator.lastError = reason
        coordinator.failures = hasWorked ? 0 : min(coordinator.failures + 1, 8)
        // Data that cannot be used will probably come again, and a full sync costs the primary a snapshot.
        let delay: Int64 =
            session.failure == nil
            ? min(50 << coordinator.failures, 1000) : min(500 << coordinator.failures, 30_000)
        coordinator.retryAt = replicationClock + delay
        if coordinator.failover != nil { abortFailover(because: reason) }
    }

    /// CLIENT KILL has named the primary's connection. The batch under way is still applied.
    mutating func dropPrimaryLink() {
        guard let link = replication.coordinator.session?.link ?? replication.incoming?.applierLink else {
            return
        }
        links.close(link, reason: "closed by this node")
        slice.hasLeftWork = true
    }

    mutating func sendToPrimary(_ command: [String], _ link: Link) {
        var writer = ReplyWriter(version: .v2)
        writer.array(command.count)
        for word in command { writer.bulk(word) }
        links.send(writer.buffer.bytes, on: link)
    }
}
