import CacheTables
import Caching
import Commands
import Hooks
import Keyspace
import Links
import Reactor
import Service
import Wire

// Client-side caching: which reads are tracked, and where invalidations stand among the replies.
extension CoreState {
    mutating func beginTrackedCommand(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile
    ) {
        let (client, previous) = (connections[index].socket, connections[index].lastCommand)
        // The invalidations of a pipeline's writes precede the replies to its later reads.
        sendInvalidationsBeforeReply(to: client, gathersOwn: profile.isPlainWrite && !tuning.hasStrictOrder)
        let isRead = flags(of: call.command, profile, call.arguments)?.contains(.readonly) == true
        let isTracked = caching.beginCommand(
            call, profile, of: client, isRead: isRead, isAlone: connections[index].order.isEmpty,
            previous: previous.spec?.id, on: &shard)
        guard isTracked else { return }
        caching.tracksHop = coreCount > 1 && !lending.isHolding && travelsInWave(index, call, profile)
        if !caching.tracksHop { track(call, of: index, for: ClientAddress(client, on: id)) }
    }

    /// Whether a read goes to its owners in batches, so that they can enter its keys when they run it.
    private func travelsInWave(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Bool
    {
        let isInWave = connections[index].flags.contains(.inWave)
        if case .eachKey = profile.route {
            return isInWave || division(of: call, profile) != .whole(core: id.index)
        }
        return profile.route == .firstKey && profile.keys.first == 1 && call.command != .leaseGet
            && (isInWave || owner(of: call.arguments[1]) != id)
    }

    /// Before a tracking client's queued commands go to their owners.
    mutating func beginTrackedExec(_ index: ConnectionIndex, _ queued: inout HopBatch.Body) {
        let client = connections[index].socket
        guard let tracker = caching.beginExec(of: client, isAlone: connections[index].order.isEmpty) else {
            return
        }
        for number in queued.requests.indices {
            let request = queued.requests[number]
            let (command, profile) = (request.command, commands.profile(of: request.command))
            tracker.awaitReply(to: command, queued.arguments(of: request), profile)
            let isRead =
                flags(of: command, profile, queued.arguments(of: request))?.contains(.readonly) == true
            queued.requests[number].isTracked = isRead && tracker.tracksReads
        }
    }

    /// On any core, before it routes a read of this connection for the client.
    mutating func track(_ call: borrowing Call, of index: ConnectionIndex, for client: ClientAddress) {
        for key in call.keyIndices {
            let owner = coreCount == 1 ? id : owner(of: call.arguments[key])
            if lending.isHolding, usesLoans(index), let loan = lending.loans[owner] {
                loan.shard.remember(call.arguments[key], for: client)
            } else {
                caching.track(call.arguments[key], owner: owner, for: client, on: &shard)
            }
        }
        if !caching.actions.isEmpty { performCachingActions() }
    }

    /// For NOLOOP: the writes until `endAttribution` are this client's.
    @inline(__always)
    mutating func attributeWrites(to socket: SocketID, on core: CoreID) {
        if shard.observation.isActive { shard.observation.author = ClientAddress(socket, on: core) }
    }

    @inline(__always)
    mutating func attribute(_ request: HopRequest, _ call: borrowing Call, of core: CoreID) {
        guard shard.observation.isActive, !request.isAttributed else { return }
        switch request.asker {
        case .connection(let socket, _), .share(let socket, _, _, _): attributeWrites(to: socket, on: core)
        default: return
        }
        if request.isTracked { shard.rememberKeys(of: call) }
    }

    @inline(__always)
    mutating func endAttribution() { shard.observation.author = nil }

    func tracker(of index: ConnectionIndex) -> Tracker? {
        connections[index].flags.contains(.tracking) ? caching.trackers[connections[index].socket] : nil
    }

    /// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO
    mutating func performTracking(_ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let client = connections[index].socket
        let change = caching.perform(command, call.arguments, of: client, reply: &connections[index].reply)
        guard let change else { return .goOn }
        guard let options = change.options, options.redirect != 0 else {
            setTracking(change.options, target: nil, of: index)
            connections[index].reply.ok()
            return .goOn
        }
        guard node.placement.beginSearch() else { return postpone(index) }
        return askAllCores(for: index) {
            $0.addresses(ofClient: UInt64(options.redirect))
        } finish: { state, found, reply in
            state.node.placement.endSearch()
            guard let target = found.joined().first else {
                return reply.error(TrackingOptions.missingTarget.text)
            }
            if state.isCurrent(client) { state.setTracking(options, target: target, of: index) }
            reply.ok()
        }
    }

    private mutating func addresses(ofClient wanted: UInt64) -> [ClientAddress] {
        for index in connections.indices
        where connections[index].id == wanted && connections[index].flags.contains(.open)
            && connections[index].flags.isDisjoint(with: [.closing, .replicationLink, .memcached])
        {
            connections[index].flags.insert(.staysOnCore)
            return [ClientAddress(connections[index].socket, on: id)]
        }
        return []
    }

    mutating func setTracking(_ options: TrackingOptions?, target: ClientAddress?, of index: ConnectionIndex)
    {
        connections[index].flags.remove(.tracking)
        if options != nil { connections[index].flags.insert(.tracking) }
        if exclusive.activeClient == index { exclusive.activeClientHasShards = false }
        // Every core knows before any write that follows the reply.
        if coreCount > 1 { office.needsFence = true }
        caching.setTracking(options, target: target, of: connections[index].socket, on: &shard)
        performCachingActions()
    }

    // MARK: Invalidations

    /// Before a tracking client gets a reply.
    @inline(never)
    mutating func sendInvalidationsBeforeReply(to client: ClientID, gathersOwn: Bool = false) {
        let keys = caching.takeInvalidation(for: client, gathersOwn: gathersOwn, of: &shard, at: instant)
        if let keys { deliver(keys, to: client) }
        if !caching.actions.isEmpty { performCachingActions() }
        sendHeldInvalidations(to: client)
    }

    mutating func deliver(_ keys: Invalidation, to client: ClientID) {
        guard let recipient = recipient(client) else { return }
        if caching.goesAtOnce(keys, to: client, recipient), visibility(to: client).revealsAll {
            return write(keys, to: client)
        }
        invalidate(keys, for: client)
        sendHeldInvalidations(to: client)
    }

    mutating func invalidate(_ keys: Invalidation, for client: ClientID) {
        guard isCurrent(client) else { return }
        let version = connections[client.index].reply.version
        caching.invalidate(keys, for: client, version: version, visibility: visibility(to: client))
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
        lendBuffer(index)
        caching.write(ahead, to: &connections[index].reply)
        if let behind {
            let start = beginReply(index)
            caching.write(behind, to: &connections[index].reply)
            if !connections[index].order.isEmpty { connections[index].park(since: start) }
        } else if !connections[index].flags.contains(.inFlushList), tuning.coalesceMicros > 0,
            caching.pace(ahead, for: client, outputBytes: connections[index].outputBytes)
        {
            return active.insert(.caching)
        }
        endPush(index)
    }

    mutating func dropInvalidations(of index: ConnectionIndex) {
        let hasUnsent = connections[index].outputBytes > 0 || connections[index].dropsOutput
        caching.dropInvalidations(
            of: connections[index].socket, losesOutput: connections[index].isLeaving && hasUnsent)
        performCachingActions()
    }

    func recipient(_ client: ClientID) -> Recipient? {
        guard isCurrent(client) else { return nil }
        let index = client.index
        let flags = connections[index].flags
        var recipient = Recipient(
            version: connections[index].reply.version, outputBytes: connections[index].outputBytes)
        (recipient.isSubscribed, recipient.isBlocked) = (
            flags.contains(.subscribed), flags.contains(.blocked)
        )
        recipient.isLeaving = connections[index].isLeaving
        recipient.isBusy = flags.contains(anyOf: [.executing, .awaitsReplicas]) || isBeingServed(index)
        recipient.awaitsReplies = !connections[index].order.isEmpty || connections[index].wait == .keys
        recipient.mayWaitForEver = connections[index].waitsOpenEnded && !connections[index].isPaused
        return recipient
    }

    /// False for a connection that is on its way out, even if only the kernel knows that yet. That is asked once for a paced send.
    func isReachable(_ client: ClientID) -> Bool {
        guard isCurrent(client) else { return false }
        let index = client.index
        let descriptor = connections[index].descriptor
        return !connections[index].isLeaving && !connections[index].dropsOutput
            && !connections[index].flags.contains(.peerClosed)
            && !(descriptor >= 0 && !caching.pacing.isWaiting(client) && SocketAddress.hasHungUp(descriptor))
    }

    func visibility(to client: ClientID) -> KeyVisibility {
        let index = client.index
        guard isCurrent(client), connections[index].flags.contains(.authenticated) else { return .noKeys }
        return connections[index].flags.contains(.restricted) ? .readable(by: user(of: index)) : .allKeys
    }
}
