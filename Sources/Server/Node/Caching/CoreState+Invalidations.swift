import CacheTables
import Configuration
import Hooks
import Keyspace
import Reactor
import Synchronization
import Wire

// An invalidation goes from the key's core to the tracking client's core, and from there to the target of a REDIRECT.
//
// It must reach the client before any reply that shows a later write. Three rules see to that:
//
// 1. It leaves the key's core ahead of the turn's other mail and behind a fence, so it is opened before all that the turn causes.
// 2. The client's core writes the invalidations that it has before each reply.
// 3. It goes ahead of the replies that are awaited, except for the keys of those commands (`UnansweredKeys`).
extension CoreState {
    /// Tracking's share of a turn. Returns whether work is left.
    mutating func advanceTracking() -> Bool {
        caching.openReads = [:]
        let limit = tuning.caching.trackedKeysMax
        let keysMax = limit == 0 ? Int.max : (limit - 1) / coreCount + 1
        // Long keys and many readers per key must not lift the limit.
        let isBehind = shard.observation.tracking.trim(
            keysMax: keysMax, bytesMax: keysMax > .max / 1024 ? .max : max(1 << 20, keysMax * 1024))
        dispatchInvalidations()
        if let flush = caching.flush, instant >= flush.deadline { invalidateEverything() }
        for socket in Array(caching.held.keys) { sendHeldInvalidations(to: socket) }
        return isBehind
    }

    // MARK: The key's core

    /// Sends the shard's invalidations to other cores, and holds those for this core's clients until `sendHeldInvalidations`.
    mutating func dispatchInvalidations() {
        if exchange(&shard.observation.wasFlushed, with: false), shard.observation.tracking.hasClients {
            let origin = id
            for core in 0..<coreCount where core != id.index {
                tellFirst(CoreID(core)) { $0.noteFlush(on: origin) }
            }
            noteFlush(on: origin)
        }
        var mail: [Int: [(SocketID, Invalidation)]] = [:]
        for (client, keys) in shard.observation.tracking.takeInvalidations() {
            if client.core == id.index {
                invalidate(Invalidation(keys: keys), for: client.socket)
            } else {
                mail[client.core, default: []].append((client.socket, admitToMail(Invalidation(keys: keys))))
            }
        }
        for (core, items) in mail {
            tellFirst(CoreID(core)) { state in
                for (socket, invalidation) in items {
                    state.node.caching.mailBytes.subtract(invalidation.byteCount, ordering: .relaxed)
                    state.invalidate(invalidation, for: socket)
                    state.sendHeldInvalidations(to: socket)
                }
            }
        }
    }

    private mutating func tellFirst(_ core: CoreID, _ body: @escaping @Sendable (inout CoreState) -> Void) {
        outbox.postFirst(
            .control(ControlCall(origin: id, round: 0, core: core, body: { body(&$0) })), to: core)
        office.needsFence = true
    }

    private func admitToMail(_ invalidation: Invalidation) -> Invalidation {
        guard node.caching.mailBytes.load(ordering: .relaxed) < SharedCaching.mailBytesMax else {
            return .everything
        }
        node.caching.mailBytes.add(invalidation.byteCount, ordering: .relaxed)
        return invalidation
    }

    /// Runs here at once, and on the other cores when their mail arrives.
    mutating func onEveryCore(_ body: @escaping @Sendable (inout CoreState) -> Void) {
        for core in 0..<coreCount where core != id.index { tell(CoreID(core), body) }
        body(&self)
    }

    // MARK: The tracking client's core

    /// Every shard reports a flush, and clients hear of it once, after the last. The deadline covers a flush that not all report.
    private mutating func noteFlush(on core: CoreID) {
        var flush = caching.flush ?? (cores: [], deadline: instant.advanced(byMillis: 100))
        flush.cores.insert(core)
        caching.flush = flush
        caching.hasWork = true
        if flush.cores.count == coreCount { invalidateEverything() }
    }

    private mutating func invalidateEverything() {
        caching.flush = nil
        for socket in Array(caching.trackers.keys) { invalidate(.everything, for: socket) }
    }

    private mutating func invalidate(_ changed: Invalidation, for socket: SocketID) {
        guard let tracker = caching.trackers[socket] else { return }
        var visible = changed
        visible.isBatched = tracker.options.mode == .broadcast
        visible.removeKeys { !mayReveal($0, to: Int(socket.slot)) }
        // It has read a key that it may not see any more, and must still drop it.
        if !visible.isBatched, visible.keys.count < changed.keys.count { visible = .everything }
        guard !visible.isEmpty else { return }
        guard let target = tracker.target else {
            // RESP2 has no pushes.
            if connections[Int(socket.slot)].reply.version == .v3 { hold(visible, for: socket) }
            return
        }
        let (origin, invalidation) = (id, admitToMail(visible))
        tell(CoreID(target.core)) { state in
            state.node.caching.mailBytes.subtract(invalidation.byteCount, ordering: .relaxed)
            guard state.canReceiveInvalidations(target.socket) else {
                return state.tell(origin) { $0.reportBrokenRedirect(of: socket, to: target) }
            }
            state.caching.redirectTargets.insert(target.socket)
            state.hold(invalidation, for: target.socket)
            state.sendHeldInvalidations(to: target.socket)
        }
    }

    private mutating func reportBrokenRedirect(of socket: SocketID, to target: ClientAddress) {
        guard let tracker = caching.trackers[socket], tracker.target == target else { return }
        caching.trackers[socket]?.isRedirectBroken = true
        // A client that does not read is told once.
        guard connections[Int(socket.slot)].reply.version == .v3,
            !tracker.isRedirectBroken || !isCongested(Int(socket.slot))
        else { return }
        let frame = Array("2\r\n$21\r\ntracking-redir-broken\r\n:\(tracker.options.redirect)\r\n".utf8)
        sendFrame(frame.span.raw, to: Int(socket.slot))
    }

    // MARK: The receiving connection

    /// False for a connection that is on its way out, even if only the kernel knows that yet.
    private func canReceiveInvalidations(_ socket: SocketID) -> Bool {
        guard isCurrent(socket) else { return false }
        let index = Int(socket.slot)
        let descriptor = connections[index].descriptor
        return !connections[index].isLeaving && !connections[index].dropsOutput
            && !connections[index].flags.contains(.peerClosed)
            && !(descriptor >= 0 && SocketAddress.hasHungUp(descriptor))
    }

    /// A connection ends. If it takes redirected invalidations with it, their tracking clients are told.
    mutating func dropInvalidations(of index: Int) {
        let socket = connections[index].socket
        let hasHeld = caching.held.removeValue(forKey: socket) != nil
        let hasUnsent =
            connections[index].isLeaving
            && (connections[index].outputBytes > 0 || connections[index].dropsOutput)
        guard caching.redirectTargets.remove(socket) != nil, hasHeld || hasUnsent else { return }
        let target = ClientAddress(socket, on: id)
        tellAllCores { state in
            for socket in Array(state.caching.trackers.keys) {
                state.reportBrokenRedirect(of: socket, to: target)
            }
        }
    }

    private mutating func hold(_ invalidation: Invalidation, for socket: SocketID) {
        caching.held[socket, default: Invalidation()].add(invalidation)
        caching.hasWork = true
    }

    /// Before a tracking client gets a reply that it has waited for.
    @inline(never)
    mutating func sendInvalidationsBeforeReply(to socket: SocketID) {
        dispatchInvalidations()
        sendHeldInvalidations(to: socket)
    }

    /// Invalidations for a client that does not read are held, where their size is limited.
    private func isCongested(_ index: Int) -> Bool {
        connections[index].outputBytes > 2 * Invalidation.bytesMax
    }

    /// Writes what can be written without passing the reply to a read that it may invalidate.
    mutating func sendHeldInvalidations(to socket: SocketID) {
        let index = Int(socket.slot)
        guard caching.held[socket] != nil else { return }
        guard isCurrent(socket),
            connections[index].reply.version == .v3 || connections[index].flags.contains(.subscribed)
        else { return caching.held[socket] = nil }
        guard !connections[index].isLeaving else { return dropInvalidations(of: index) }
        let flags = connections[index].flags
        guard flags.isDisjoint(with: [.executing, .awaitsReplicas]), !isCongested(index),
            let invalidation = caching.held.removeValue(forKey: socket)
        else { return }
        let (first, later) = unansweredKeys(ofClient: index).split(invalidation)
        if !first.isEmpty {
            lendBuffer(slot: index)
            caching.invalidationsSent += first.write(to: &connections[index].reply)
        }
        if !later.isEmpty, flags.contains(.blocked) {
            // The reply of a blocking command has no place in the order yet.
            caching.held[socket] = later
        } else if !later.isEmpty {
            let start = beginReply(slot: index)
            caching.invalidationsSent += later.write(to: &connections[index].reply)
            if !connections[index].order.isEmpty { connections[index].park(since: start) }
        }
        if first.isEmpty, flags.contains(.blocked) { return }
        if connections[index].outputBytes >= CoreTuning.outputWorthChecking { limitOutput(slot: index) }
        enforceLimits(index)
        addToFlushList(slot: index)
    }

    private func unansweredKeys(ofClient index: Int) -> UnansweredKeys {
        let flags = connections[index].flags
        guard !connections[index].order.isEmpty || flags.contains(.awaitsKeys) else {
            return UnansweredKeys()
        }
        if let tracker = tracker(of: index) { return tracker.unansweredKeys }
        // The target of a REDIRECT gets them in order with its replies, unless it may wait for ever.
        return flags.contains(.openEnded) && !flags.contains(.paused) ? UnansweredKeys() : .anyKey
    }
}
