import CacheTables
import Caching
import Commands
import Hooks
import Links

// Client-side caching: which reads are tracked, and where invalidations stand among the replies.
extension CoreState {
    mutating func beginTrackedCommand(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) {
        let (client, previous) = (clients.connections[index].socket, clients.connections[index].lastCommand)
        // The invalidations of a pipeline's writes precede the replies to its later reads.
        sendInvalidationsBeforeReply(
            to: client, gathersOwn: profile.isPlainWrite && !base.tuning.hasStrictOrder)
        let isRead = flags(of: call.command, profile, call.arguments)?.contains(.readonly) == true
        let isTracked = caching.beginCommand(
            call, profile, of: client, isRead: isRead, isAlone: clients.connections[index].order.isEmpty,
            previous: previous.spec?.id, on: &own.shard)
        guard isTracked else { return }
        caching.tracksHop =
            base.coreCount > 1 && !lending.isHolding && clients.travelsInWave(index, call, profile, base)
        caching.hasTrackedAtOnce = !caching.tracksHop
        if !caching.tracksHop { track(call, of: index, for: ClientAddress(client, on: base.id)) }
    }

    /// Before a tracking client's queued commands go to their owners.
    mutating func beginTrackedExec(_ index: ConnectionIndex, _ queued: inout HopBatch.Body) {
        let client = clients.connections[index].socket
        guard let tracker = caching.beginExec(of: client, isAlone: clients.connections[index].order.isEmpty)
        else {
            return
        }
        for number in queued.requests.indices {
            let request = queued.requests[number]
            let (command, profile) = (request.command, base.commands.profile(of: request.command))
            tracker.awaitReply(to: command, queued.arguments(of: request), profile)
            let isRead =
                flags(of: command, profile, queued.arguments(of: request))?.contains(.readonly) == true
            queued.requests[number].isTracked = isRead && tracker.tracksReads
        }
    }

    /// On any core, before it routes a read of this connection for the client.
    mutating func track(_ call: borrowing Call, of index: ConnectionIndex, for client: ClientAddress) {
        for key in call.keyIndices {
            let owner = base.coreCount == 1 ? base.id : base.owner(of: call.arguments[key])
            if lending.isHolding, usesLoans(index), let loan = lending.loans[owner] {
                loan.shard.remember(call.arguments[key], for: client)
            } else {
                caching.track(call.arguments[key], owner: owner, for: client, on: &own.shard)
            }
        }
        if !caching.actions.isEmpty { performCachingActions() }
    }

    func tracker(of index: ConnectionIndex) -> Tracker? {
        clients.connections[index].flags.contains(.tracking)
            ? caching.trackers[clients.connections[index].socket] : nil
    }

    package mutating func setTracking(
        _ options: TrackingOptions?, target: ClientAddress?, of index: ConnectionIndex
    ) {
        clients.connections[index].choose(.tracking, options != nil)
        if exclusive.activeClient == index { exclusive.activeClientHasShards = false }
        // Every core knows before any write that follows the reply.
        if base.coreCount > 1 { base.office.needsFence = true }
        caching.setTracking(options, target: target, of: clients.connections[index].socket, on: &own.shard)
        performCachingActions()
    }

    // MARK: Invalidations

    /// Before a tracking client gets a reply.
    @inline(never)
    mutating func sendInvalidationsBeforeReply(to client: ClientID, gathersOwn: Bool = false) {
        let keys = caching.takeInvalidation(
            for: client, gathersOwn: gathersOwn, of: &own.shard, at: base.instant)
        if let keys { deliver(keys, to: client) }
        if !caching.actions.isEmpty { performCachingActions() }
        sendHeldInvalidations(to: client)
    }

    mutating func deliver(_ keys: Invalidation, to client: ClientID) {
        guard let recipient = recipient(client) else { return }
        if caching.goesAtOnce(keys, to: client, recipient), clients.visibility(to: client, base).revealsAll {
            return write(keys, to: client)
        }
        invalidate(keys, for: client)
        sendHeldInvalidations(to: client)
    }

    mutating func invalidate(_ keys: Invalidation, for client: ClientID) {
        guard clients.isCurrent(client) else { return }
        let version = clients.connections[client.index].reply.version
        caching.invalidate(
            keys, for: client, version: version, visibility: clients.visibility(to: client, base))
    }

    mutating func sendHeldInvalidations(to client: ClientID) {
        guard caching.holdsInvalidations(for: client) else { return }
        switch caching.takeHeld(for: client, recipient(client)) {
        case .nothing: break
        case .drop: dropInvalidations(of: client.index)
        case .write(let ahead, let behind): write(ahead, behind: behind.isEmpty ? nil : behind, to: client)
        }
    }

    mutating func write(_ ahead: Invalidation, behind: Invalidation? = nil, to client: ClientID) {
        let index = client.index
        clients.lendBuffer(index)
        caching.write(ahead, to: &clients.connections[index].reply)
        if let behind {
            let start = clients.beginReply(index)
            caching.write(behind, to: &clients.connections[index].reply)
            if !clients.connections[index].order.isEmpty { clients.connections[index].park(since: start) }
        } else if !clients.connections[index].flags.contains(.inFlushList), base.tuning.coalesceMicros > 0,
            caching.pace(ahead, for: client, outputBytes: clients.connections[index].outputBytes)
        {
            return base.active.insert(.caching)
        }
        endPush(index)
    }

    mutating func dropInvalidations(of index: ConnectionIndex) {
        let hasUnsent = clients.connections[index].outputBytes > 0 || clients.connections[index].dropsOutput
        caching.dropInvalidations(
            of: clients.connections[index].socket,
            losesOutput: clients.connections[index].isLeaving && hasUnsent)
        performCachingActions()
    }

    func recipient(_ client: ClientID) -> Recipient? {
        guard clients.isCurrent(client) else { return nil }
        let index = client.index
        let flags = clients.connections[index].flags
        var recipient = Recipient(
            version: clients.connections[index].reply.version,
            outputBytes: clients.connections[index].outputBytes)
        (recipient.isSubscribed, recipient.isBlocked) = (
            flags.contains(.subscribed), flags.contains(.blocked)
        )
        recipient.isLeaving = clients.connections[index].isLeaving
        recipient.isBusy = flags.contains(anyOf: [.executing, .awaitsReplicas]) || isBeingServed(index)
        recipient.awaitsReplies =
            !clients.connections[index].order.isEmpty || clients.connections[index].wait == .keys
        recipient.mayWaitForEver =
            clients.connections[index].waitsOpenEnded && !clients.connections[index].isPaused
        return recipient
    }

    /// False for a connection that is on its way out, even if only the kernel knows that yet. That is asked once for a paced send.
    func isReachable(_ client: ClientID) -> Bool {
        guard clients.isCurrent(client) else { return false }
        let index = client.index
        let descriptor = clients.connections[index].descriptor
        return !clients.connections[index].isLeaving && !clients.connections[index].dropsOutput
            && !clients.connections[index].flags.contains(.peerClosed)
            && !(descriptor >= 0 && !caching.pacing.isWaiting(client) && SocketAddress.hasHungUp(descriptor))
    }
}
