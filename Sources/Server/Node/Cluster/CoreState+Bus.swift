import ClusterProtocol
import Hooks
import PubSub
import Configuration
import Keyspace
import Reactor
import ReplicationProtocol
import Synchronization
import Wire

// Feeds the cluster machine on core 0 and carries out its actions.
extension CoreState {
    mutating func prepareCluster() {
        shard.countKeys(inGroups: Slot.count) { Int(Slot.of(key: $0).rawValue) }
        if cluster.bus != nil { replication.refusesSync = true }
    }

    /// Once a turn in cluster mode, on every core.
    @inline(never)
    mutating func runCluster() {
        if cluster.keyJobs.isActive { continueKeyJobs() }
        if !cluster.importConnections.isEmpty { reportClosedImports() }
        if let bus = cluster.bus, let sender = bus.sender { continueSending(sender, bus) }
        guard let bus = cluster.bus,
            bus.hasEvents || instant >= bus.nextTick || !links.changedBusLinks.isEmpty
        else { return }
        prepare(bus)
        if !bus.isStarting, node.isServing.load(ordering: .acquiring) { start(bus) }
        // The tick comes first: after a stall the machine must know of it before it trusts its own state.
        if instant >= bus.nextTick {
            bus.nextTick = instant.advanced(byMillis: UInt64(ClusterMachine.tickMillis))
            if bus.machine.hasStarted { bus.machine.tick() }
            bus.reportLinks()
            if bus.machine.isAskedForCopy { reportCopy() }
        }
        if !links.changedBusLinks.isEmpty { readLinks(bus) }
        act(bus)
    }

    var clusterDeadline: Instant {
        let jobs = cluster.keyJobs.deadline(at: instant)
        guard let bus = cluster.bus else { return jobs }
        // Other cores append to the journal without waking a sender.
        let next = bus.sender == nil ? bus.nextTick : instant.advanced(byMillis: 1)
        return bus.hasEvents ? .past : min(jobs, next)
    }

    /// Sends a pub/sub message to the other members. From any core.
    mutating func publishToCluster(_ message: Publication) {
        tell(Self.director) { state in
            state.cluster.bus?.machine.publish(
                channel: message.channel, payload: message.payload, isSharded: message.isSharded)
            state.cluster.bus?.hasEvents = true
        }
    }

    /// Tells a core that the messages of its batch have been taken, once there is room for more. On core 0.
    mutating func acknowledgeMessages(batch: UInt64, of origin: CoreID) {
        if let bus = cluster.bus, bus.heldMessages.isFull, bus.nextSaveAttempt == nil {
            return bus.heldMessages.waiting.append((origin, batch))
        }
        tell(origin) { $0.delivered(batch, to: []) }
    }

    /// Brings the machine's inputs up to date before an event.
    mutating func prepare(_ bus: ClusterBus) {
        let machine = bus.machine
        machine.now = Int64(instant.nanoseconds / 1_000_000)
        machine.wallOffset = now.rawValue - machine.now
        let progress = replicationProgress
        machine.replication.offset = progress.offset
        machine.replication.isLinkUp = progress.isLinkUp
        machine.replication.hasSynced = bus.hasSynced
        machine.replication.millisSinceContact = progress.millisSinceContact
        if !replication.coordinator.holdsLoadedData { machine.forgetLoadedCopy() }
        if machine.servesWithoutData, publishedKeyCount > 0 { machine.servesWithoutData = false }
        updateMigrationInputs(bus)
        bus.hasEvents = true
    }

    /// Tells this replica's restarted primary what it holds.
    private mutating func reportCopy() {
        lookForKeys { state, hasKeys in
            guard let bus = state.cluster.bus else { return }
            state.prepare(bus)
            bus.machine.report(DataCopy(source: .memory, hasKeys: hasKeys, position: state.currentPosition))
        }
    }

    private mutating func start(_ bus: ClusterBus) {
        bus.isStarting = true
        collectFromCores { state in
            state.shard.keyCount == 0
                ? SlotSet.empty
                : SlotSet(slots: (0..<Slot.count).filter { state.shard.keyCount(inGroup: $0) > 0 })
        } then: { state, occupied in
            guard let bus = state.cluster.bus else { return }
            let aof = state.node.settings.log
            state.prepare(bus)
            bus.machine.start(
                occupied: occupied.reduce(SlotSet.empty) { $0.union($1) },
                isDurable: aof.isOn && aof.policy == .always, keepsAOF: aof.isOn,
                position: state.replication.coordinator.loaded?.saved?.position)
            bus.nextTick = .past
            state.node.logger.notice("cluster mode: this node's ID is \(bus.machine.id)")
        }
    }

    // MARK: Links

    /// Takes a connection to the bus port. The bus has no password, so protected mode applies to it as to clients.
    mutating func acceptBusLink(_ socket: SocketID, descriptor: Int32) {
        let link = links.adopt(socket, descriptor: descriptor)
        guard let bus = cluster.bus, bus.machine.acceptsLinks else {
            return links.close(link, reason: "not started")
        }
        let isDenied =
            admitsLoopbackOnly && !SocketAddress.isLoopback(peerOf: descriptor)
        let peer = SocketAddress.peer(of: descriptor)
        guard !isDenied, bus.links.count < 2 * ClusterMachine.membersMax else {
            let reason = isDenied ? "protected mode is on and no password is set" : "too many links"
            if instant >= bus.nextRefusalWarning, SocketAddress.hasPeer(descriptor) {
                bus.nextRefusalWarning = instant.advanced(byMillis: 10_000)
                node.logger.warning("refused a cluster bus connection from \(peer): \(reason)")
            }
            return links.close(link, reason: reason)
        }
        prepare(bus)
        let hasPeer = SocketAddress.hasPeer(descriptor)
        let id = bus.machine.accepted(
            peerIP: hasPeer ? SocketAddress.host(of: peer) : "",
            localIP: hasPeer ? SocketAddress.host(of: SocketAddress.local(of: descriptor)) : "")
        attach(link, as: id, to: bus)
    }

    private mutating func attach(_ link: Link, as id: LinkID, to bus: ClusterBus) {
        (bus.links[id], link.busID) = (link, id)
        // It may have failed already.
        links.noteEvent(on: link)
    }

    private mutating func readLinks(_ bus: ClusterBus) {
        let ready = links.changedBusLinks.sorted()
        links.changedBusLinks = []
        for id in ready {
            guard let link = bus.links[id], link.state != .connecting else { continue }
            if bus.connecting.remove(id) != nil, link.state == .open { bus.machine.connected(id) }
            var input = ByteBuffer()
            swap(&input, &link.input)
            if let error = Self.readFrames(&input, id, bus.machine) {
                let peer = SocketAddress.peer(of: link.descriptor)
                node.logger.warning(
                    "closing the cluster bus link with \(peer): malformed frame: \(error.reason)")
                links.close(link, reason: error.reason)
            }
            if !input.isEmpty || input.capacity <= 64 << 10 { swap(&input, &link.input) }
            guard link.isClosed else { continue }
            bus.links[id] = nil
            bus.machine.disconnected(id)
        }
    }

    private static func readFrames(_ input: inout ByteBuffer, _ id: LinkID, _ machine: ClusterMachine)
        -> FrameError?
    {
        var used = 0
        do throws(FrameError) {
            while let frame = try BusMessage.parse(input.bytes.from(used)) {
                used += frame.length
                if let message = frame.message { machine.receive(message, on: id) }
            }
        } catch {
            return error
        }
        if used > 0 { input.removePrefix(used) }
        return nil
    }

    mutating func sendFrame(_ frame: [UInt8], on id: LinkID, _ bus: ClusterBus) {
        guard let link = bus.links[id], !link.isClosed else { return }
        guard link.unsentBytes > bus.linkBytesMax else { return links.send(frame.span.raw, on: link) }
        bus.machine.linksOverLimit += 1
        let peer = SocketAddress.peer(of: link.descriptor)
        node.logger.warning("closing the cluster bus link with \(peer): cluster-link-sendbuf-limit exceeded")
        links.close(link, reason: "send buffer limit")
    }

    // MARK: Actions

    /// Routes are published before the actions: a write that a demoted primary lets go must find the new owner.
    mutating func act(_ bus: ClusterBus) {
        bus.hasEvents = false
        let actions = bus.machine.takeActions()
        for action in actions {
            switch action {
            case .becomePrimary: bus.isPromoting = true
            case .follow: (bus.isPromoting, bus.toPurge) = (false, .empty)
            case .deleteKeys(let slots): bus.toPurge = bus.toPurge.union(slots)
            default: break
            }
        }
        publishRoutes(bus)
        replication.refusesSync = !bus.machine.hasStarted || bus.machine.refusesSync
        if !replication.refusesSync { settleHistory() }
        for action in actions { carryOut(action, bus) }
        for action in bus.machine.migrations.takeActions() { carryOut(migration: action, bus) }
        beginPurgeIfDue(bus)
        saveAndRelease(bus)
    }

    private mutating func carryOut(_ action: ClusterAction, _ bus: ClusterBus) {
        switch action {
        case .connect(let id, let host, let port):
            attach(links.open(host: host, port: port, usesTLS: tuning.tls.coversCluster), as: id, to: bus)
            bus.connecting.insert(id)
        case .send(let id, let frame, let version):
            if BusMessage.isPublication(frame) {
                bus.heldMessages.bytes += frame.count
            } else {
                // The protocol repeats what is lost.
                guard bus.heldBytes - bus.heldMessages.bytes <= max(bus.linkBytesMax, 16 << 20) else {
                    return
                }
            }
            bus.heldFrames.append((id, frame, version))
            bus.heldBytes += frame.count
        case .close(let id):
            bus.connecting.remove(id)
            if let link = bus.links.removeValue(forKey: id) { links.close(link, reason: "no longer needed") }
        case .follow(let host, let port):
            cancelPurge(bus)
            bus.roleChanges += 1
            bus.hasSynced = false
            followPrimary(host: host, port: port)
        case .becomePrimary:
            bus.roleChanges += 1
            becomePrimary { [change = bus.roleChanges] state in
                guard let bus = state.cluster.bus, bus.roleChanges == change else { return }
                (bus.isPromoting, bus.hasEvents) = (false, true)
            }
        case .pauseWrites(let millis):
            pauseWritesForFailover(millis: millis) { state, offset in
                guard let bus = state.cluster.bus else { return }
                state.prepare(bus)
                bus.machine.writesPaused(at: offset)
            }
        case .resumeWrites: resumeWritesAfterFailover()
        case .deleteKeys: break
        case .deliver(let channel, let payload, let isSharded):
            broadcast(Publication(channel: channel, payload: payload, isSharded: isSharded))
        case .notice(let text): node.logger.notice("\(text)")
        case .warning(let text): node.logger.warning("\(text)")
        }
    }

    private mutating func publishRoutes(_ bus: ClusterBus) {
        var routes = bus.context.routes.withLock { $0 }
        routes.leaseEnd = Instant(nanoseconds: bus.machine.leaseEnd.map { UInt64($0) * 1_000_000 } ?? .max)
        if bus.publishedVersion != bus.machine.viewVersion {
            bus.publishedVersion = bus.machine.viewVersion
            routes.table = bus.machine.routingTable()
            bus.context.nodeID.withLock { $0 = "\(bus.machine.id)" }
            let (migrations, purged) = (bus.machine.migrations, bus.purging.union(bus.toPurge))
            routes.waiting = bus.isPromoting ? .all : purged.union(migrations.blockedSlots)
            (routes.hidden, routes.importClient) = (
                purged.union(migrations.hiddenSlots), migrations.importClient
            )
            routes.version += 1
            tellAllCores { $0.refreshRoutes() }
        }
        bus.context.routes.withLock { [routes] in $0 = routes }
        refreshRoutes()
    }
}
