import Commands
import Hooks
import Reactor
import ReplicationProtocol
import Wire

// Every core of a replica: connects to the primary, and parses the frames that its connections bring.
//
// The link works from its first connection on. One that cannot join costs nothing but speed; one that is lost after
// joining may have lost frames, and ends the link.
extension CoreState {
    mutating func openIncomingFlows(of shared: FlowLink) {
        let incoming = IncomingFlows(shared)
        incoming.flows = stride(from: id.index, to: shared.gauges.count, by: coreCount).map {
            IncomingFlow(number: $0, core: id, coreCount: coreCount)
        }
        replication.incoming = incoming
        slice.hasLeftWork = true
    }

    mutating func advanceIncomingFlows() {
        guard let incoming = replication.incoming else { return }
        incoming.isPaused = false
        for flow in incoming.flows {
            if case .waiting(let time) = flow.stage, replicationClock >= time {
                connect(flow, of: incoming.shared)
            }
            if case .joining = flow.stage { advanceHandshake(of: flow, incoming) }
            if case .joined(let link) = flow.stage { receiveFrames(flow, link, incoming) }
        }
        if incoming.isApplying { reportRoundIfDone(incoming) }
    }

    // MARK: Joining

    private mutating func connect(_ flow: IncomingFlow, of shared: FlowLink) {
        let settings = tuning.replication
        let handshake = FlowHandshake(
            shared.offer, number: flow.number, attempt: flow.attempts, user: settings.user,
            password: settings.password)
        let link = links.open(
            host: shared.address.host, port: shared.address.port, usesTLS: tuning.tls.coversReplication)
        flow.stage = .joining(link, handshake, since: replicationClock)
        sendToPrimary(handshake.firstCommand, link)
    }

    private mutating func advanceHandshake(of flow: IncomingFlow, _ incoming: IncomingFlows) {
        guard case .joining(let link, var handshake, let since) = flow.stage else { return }
        do throws(ReplicationError) {
            while !link.isClosed, let action = try handshake.next(from: &link.input) {
                switch action {
                case .send(let command): sendToPrimary(command, link)
                case .joined: return join(flow, link, incoming)
                case .reconnect:
                    links.close(link, reason: "another core of the primary has fewer connections")
                    flow.attempts += 1
                    return connect(flow, of: incoming.shared)
                }
            }
        } catch {
            links.close(link, reason: error.text)
        }
        if replicationClock - since > tuning.replication.timeoutMillis {
            links.close(link, reason: "no answer within repl-timeout")
        }
        flow.stage = .joining(link, handshake, since: since)
        guard case .closed(let reason) = link.state else { return }
        if flow.failures == 1 {
            logger.warning(
                "replication: cannot add connection \(flow.number) to primary \(incoming.shared.address): \(reason); going on without it and retrying"
            )
        }
        flow.stage = .waiting(until: replicationClock + min(1000 << min(flow.failures, 6), 60_000))
        flow.failures += 1
    }

    private mutating func join(_ flow: IncomingFlow, _ link: Link, _ incoming: IncomingFlows) {
        flow.stage = .joined(link)
        let shared = incoming.shared
        shared.gauges[flow.number].receivedBytes.store(0, ordering: .relaxed)
        guard incoming.applier == nil, let socket = link.socket else { return }
        link.keepsSocket = true
        open(socket, descriptor: link.descriptor, through: .main)
        connections[Int(socket.slot)].flags.formUnion([.authenticated, .primaryLink])
        uncount(slot: Int(socket.slot))
        (incoming.applier, incoming.applierLink) = (socket, link)
        tellFlowCoordinator(of: shared) { _, _, flows in flows.coresWithApplier += 1 }
    }

    // MARK: Receiving

    private mutating func receiveFrames(_ flow: IncomingFlow, _ link: Link, _ incoming: IncomingFlows) {
        let (shared, gauge) = (incoming.shared, incoming.shared.gauges[flow.number])
        if link.receivedBytes != flow.bytesSeen {
            // The session counts the bytes of its own connection.
            if flow.number > 0 {
                node.replication.bytesReceived.add(link.receivedBytes - flow.bytesSeen, ordering: .relaxed)
            }
            flow.bytesSeen = link.receivedBytes
            do throws(ReplicationError) {
                let frames = try takeFrames(flow, from: link)
                let bytes = frames.reduce(0) { $0 + $1.bytes.count }
                gauge.receivedBytes.add(bytes, ordering: .relaxed)
                gauge.heldBytes.add(bytes, ordering: .relaxed)
                if frames.isEmpty {
                    shared.pieceCount.add(1, ordering: .relaxed)
                } else {
                    tellFlowCoordinator(of: shared) { $0.merge(frames, $1, $2) }
                }
            } catch {
                links.close(link, reason: error.text)
                tellFlowCoordinator(of: shared) { state, session, _ in state.fail(session, error) }
            }
        }
        if case .closed(let reason) = link.state {
            flow.stage = .ended
            return tellFlowCoordinator(of: shared) { state, session, _ in
                state.links.close(session.link, reason: reason)
            }
        }
        let hasRoom = gauge.heldBytes.load(ordering: .relaxed) < FlowLink.heldBytesMax
        links.setReceiving(hasRoom, on: link)
        if !hasRoom { incoming.isPaused = true }
    }

    private func takeFrames(_ flow: IncomingFlow, from link: Link) throws(ReplicationError) -> [Frame] {
        let databases = tuning.databases
        let frames = try flow.reader.take(from: &link.input) {
            Self.judge($0, databases: databases)
        } owner: {
            soleCore(of: $0)
        }
        if link.input.isEmpty {
            link.input.removeAll(keepingCapacity: link.input.capacity <= 2 * FlowLink.heldBytesMax)
        }
        return frames
    }

    /// The core that can apply a write by itself.
    private func soleCore(of arguments: Arguments) -> Int? {
        guard let command = CommandTable.find(arguments[0]) else { return nil }
        let profile = CommandTable.profile(of: command)
        switch profile.route {
        case .connection, .everyShard: return nil
        case .firstKey:
            let first = Int(profile.keys.first)
            return first > 0 && first < arguments.count ? owner(of: arguments[first]).index : nil
        case .eachKey, .multiKey:
            let keys = command.keyIndices(in: arguments)
            guard let first = keys.first, !command.readsUndeclaredKeys(arguments) else { return nil }
            let core = owner(of: arguments[first])
            for key in keys.dropFirst() where owner(of: arguments[key]) != core { return nil }
            return core.index
        }
    }

    // MARK: Closing

    /// Closes this core's connections, and hands in the whole frames that they have brought.
    mutating func closeIncomingFlows(because reason: String) {
        guard let incoming = replication.incoming else { return }
        for flow in incoming.flows {
            switch flow.stage {
            case .waiting, .ended: break
            case .joining(let link, _, _): links.close(link, reason: reason)
            case .joined(let link):
                links.close(link, reason: reason)
                receiveFrames(flow, link, incoming)
            }
            flow.stage = .ended
        }
    }

    /// Nothing more is applied.
    mutating func releaseIncomingFlows() {
        guard let incoming = replication.incoming.take(), let applier = incoming.applier,
            let link = incoming.applierLink
        else { return }
        closed(applier)
        link.keepsSocket = false
        links.queue(link)
    }
}
