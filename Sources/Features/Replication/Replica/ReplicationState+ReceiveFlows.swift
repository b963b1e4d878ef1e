import Commands
import Hooks
import Keyspace
import Links
import Reactor
import ReplicationProtocol
import Wire

// Every core of a replica: connects to the primary, and parses the frames that its connections bring.
//
// The link works from its first connection on. One that cannot join costs nothing but speed; one that is lost after
// joining may have lost frames, and ends the link.
extension ReplicationState {
    mutating func openIncomingFlows(of shared: FlowLink) {
        let incoming = IncomingFlows(shared)
        incoming.flows = stride(from: id.index, to: shared.gauges.count, by: coreCount).map {
            IncomingFlow(number: $0, core: id, coreCount: coreCount)
        }
        self.incoming = incoming
        request(.runAgain)
    }

    mutating func advanceIncomingFlows(_ links: inout Links) {
        guard let incoming else { return }
        incoming.isPaused = false
        for flow in incoming.flows {
            if case .waiting(let time) = flow.stage, clock >= time {
                connect(flow, of: incoming.shared, &links)
            }
            if case .joining = flow.stage { advanceHandshake(of: flow, incoming, &links) }
            if case .joined(let link) = flow.stage { receiveFrames(flow, link, incoming, &links) }
        }
    }

    // MARK: Joining

    private func connect(_ flow: IncomingFlow, of shared: FlowLink, _ links: inout Links) {
        let handshake = FlowHandshake(
            shared.offer, number: flow.number, attempt: flow.attempts, user: settings.user,
            password: settings.password)
        let link = links.open(
            host: shared.address.host, port: shared.address.port, usesTLS: tuning.usesTLS)
        flow.stage = .joining(link, handshake, since: clock)
        links.send(command: handshake.firstCommand, on: link)
    }

    private mutating func advanceHandshake(
        of flow: IncomingFlow, _ incoming: IncomingFlows, _ links: inout Links
    ) {
        guard case .joining(let link, var handshake, let since) = flow.stage else { return }
        do throws(ReplicationError) {
            while !link.isClosed, let action = try handshake.next(from: &link.input) {
                switch action {
                case .send(let command): links.send(command: command, on: link)
                case .joined: return join(flow, link, incoming, &links)
                case .reconnect:
                    links.close(link, reason: "another core of the primary has fewer connections")
                    flow.attempts += 1
                    return connect(flow, of: incoming.shared, &links)
                }
            }
        } catch {
            links.close(link, reason: error.text)
        }
        if clock - since > settings.timeoutMillis {
            links.close(link, reason: "no answer within repl-timeout")
        }
        flow.stage = .joining(link, handshake, since: since)
        guard case .closed(let reason) = link.state else { return }
        if flow.backoff.count == 1 {
            logger.warning(
                "replication: cannot add connection \(flow.number) to primary \(incoming.shared.address): \(reason); going on without it and retrying"
            )
        }
        flow.stage = .waiting(until: clock + Int64(flow.backoff.pauseMillis(after: .costly, at: clock)))
    }

    private mutating func join(
        _ flow: IncomingFlow, _ link: Link, _ incoming: IncomingFlows, _ links: inout Links
    ) {
        flow.stage = .joined(link)
        let shared = incoming.shared
        shared.gauges[flow.number].receivedBytes.store(0, ordering: .relaxed)
        guard incoming.applier == nil, let socket = link.socket else { return }
        link.keepsSocket = true
        request(
            .openApplier(
                socket, descriptor: link.descriptor, database: DatabaseIndex(rawValue: 0), isFurther: true))
        (incoming.applier, incoming.applierLink) = (socket, link)
        report(.hasApplier, on: shared, &links)
    }

    // MARK: Receiving

    private mutating func receiveFrames(
        _ flow: IncomingFlow, _ link: Link, _ incoming: IncomingFlows, _ links: inout Links
    ) {
        let (shared, gauge) = (incoming.shared, incoming.shared.gauges[flow.number])
        if link.receivedBytes != flow.bytesSeen {
            // The session counts the bytes of its own connection.
            if flow.number > 0 {
                self.shared.bytesReceived.add(link.receivedBytes - flow.bytesSeen, ordering: .relaxed)
            }
            flow.bytesSeen = link.receivedBytes
            do throws(ReplicationError) {
                let frames = try takeFrames(flow, from: link)
                let bytes = frames.reduce(0) { $0 + $1.bytes.count }
                gauge.receivedBytes.add(bytes, ordering: .relaxed)
                gauge.heldBytes.add(bytes, ordering: .relaxed)
                if !frames.isEmpty {
                    report(.frames(frames), on: shared, &links)
                } else if !link.input.isEmpty {
                    // A part of a frame is progress. A probe is none, or it would hide a stalled connection from `repl-timeout`.
                    shared.pieceCount.add(1, ordering: .relaxed)
                }
            } catch {
                links.close(link, reason: error.text)
                report(.failed(error), on: shared, &links)
            }
        }
        if case .closed(let reason) = link.state {
            flow.stage = .ended
            return report(.lost(reason: reason), on: shared, &links)
        }
        // Frames may avoid a connection for long, and relays close idle ones. The first has the acknowledgements.
        if flow.number > 0, clock >= flow.signOfLifeAt + 1000, link.unsentBytes == 0 {
            flow.signOfLifeAt = clock
            links.sendSignOfLife(on: link)
        }
        let hasRoom = gauge.heldBytes.load(ordering: .relaxed) < FlowLink.heldBytesMax
        links.setReceiving(hasRoom, on: link)
        if !hasRoom { incoming.isPaused = true }
    }

    private func takeFrames(_ flow: IncomingFlow, from link: Link) throws(ReplicationError) -> [Frame] {
        let databases = tuning.databases
        let frames = try flow.reader.take(from: &link.input) {
            Self.judge($0, databases: databases)
        } reach: {
            reach(of: $0, owners: &$1)
        }
        if link.input.isEmpty {
            link.input.removeAll(keepingCapacity: link.input.capacity <= 2 * FlowLink.heldBytesMax)
        }
        return frames
    }

    private func reach(of arguments: Arguments, owners: inout [Int]) -> Frame.Reach {
        guard let command = CommandTable.find(namedBy: arguments) else { return .serial }
        if command == .publish || command == .spublish { return arguments.count == 3 ? .message : .serial }
        let profile = CommandTable.profile(of: command)
        if case .everyShard = profile.route { return .serial }
        if case .firstKey = profile.route, profile.keys.first == 1, arguments.count > 1 {
            owners.append(owner(of: arguments[1]))
            return .keys
        }
        switch Division(command, arguments, profile, coreCount: coreCount, stripeWidth: stripeWidth) {
        case .whole(let core): owners.append(core)
        case .byKey: for key in command.keyIndices(in: arguments) { owners.append(owner(of: arguments[key])) }
        case .indivisible, .malformed: return .serial
        }
        return .keys
    }

    private func owner(of key: RawSpan) -> Int {
        Slot.of(key: key).owner(amongCores: coreCount, stripeWidth: stripeWidth)
    }

    // MARK: Closing

    /// Closes this core's connections, and hands in the whole frames that they have brought.
    mutating func closeIncomingFlows(because reason: String, _ links: inout Links) {
        guard let incoming else { return }
        for flow in incoming.flows {
            switch flow.stage {
            case .waiting, .ended: break
            case .joining(let link, _, _): links.close(link, reason: reason)
            case .joined(let link):
                links.close(link, reason: reason)
                receiveFrames(flow, link, incoming, &links)
            }
            flow.stage = .ended
        }
    }

    /// Nothing more is applied.
    mutating func releaseIncomingFlows(_ links: inout Links) {
        guard let incoming = incoming.take(), let applier = incoming.applier,
            let link = incoming.applierLink
        else { return }
        request(.closeApplier(applier))
        link.keepsSocket = false
        links.queue(link)
    }
}
