import Caching
import Configuration
import Keyspace
import Reactor
import Synchronization
import Wire

// An invalidation goes from the key's core to the tracking client's core, and from there to the target of a REDIRECT.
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

    mutating func dispatchInvalidations() {
        if exchange(&shard.observation.wasFlushed, with: false), shard.observation.tracking.hasClients {
            let origin = id
            onEveryCore { $0.noteFlush(on: origin) }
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
            tell(CoreID(core)) { state in
                for (socket, invalidation) in items {
                    state.node.caching.mailBytes.subtract(invalidation.byteCount, ordering: .relaxed)
                    state.invalidate(invalidation, for: socket)
                }
            }
        }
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
            if connections[Int(socket.slot)].reply.version == .v3 { deliver(visible, to: socket) }
            return
        }
        let (origin, invalidation) = (id, admitToMail(visible))
        tell(CoreID(target.core)) { state in
            state.node.caching.mailBytes.subtract(invalidation.byteCount, ordering: .relaxed)
            guard state.isCurrent(target.socket) else {
                return state.tell(origin) { $0.reportBrokenRedirect(of: socket, to: target) }
            }
            state.deliver(invalidation, to: target.socket)
        }
    }

    private mutating func reportBrokenRedirect(of socket: SocketID, to target: ClientAddress) {
        guard let tracker = caching.trackers[socket], tracker.target == target else { return }
        caching.trackers[socket]?.isRedirectBroken = true
        guard connections[Int(socket.slot)].reply.version == .v3, !isCongested(Int(socket.slot)) else {
            return
        }
        let frame = Array("2\r\n$21\r\ntracking-redir-broken\r\n:\(tracker.options.redirect)\r\n".utf8)
        sendFrame(frame.span.raw, to: Int(socket.slot))
    }

    // MARK: The receiving connection

    private mutating func deliver(_ invalidation: Invalidation, to socket: SocketID) {
        caching.held[socket, default: Invalidation()].add(invalidation)
        caching.hasWork = true
        sendHeldInvalidations(to: socket)
    }

    /// Invalidations for a client that does not read are held, where their size is limited.
    private func isCongested(_ index: Int) -> Bool {
        connections[index].outputBytes > 2 * Invalidation.bytesMax
    }

    /// Writes what can be written without passing the reply to a read that it may invalidate.
    mutating func sendHeldInvalidations(to socket: SocketID) {
        let index = Int(socket.slot)
        guard isCurrent(socket), !connections[index].isLeaving,
            connections[index].reply.version == .v3 || connections[index].flags.contains(.subscribed)
        else { return caching.held[socket] = nil }
        let flags = connections[index].flags
        // A paused connection may still await the reply to a read; otherwise the one awaited reply is that of the wait.
        let isWaiting =
            flags.contains(.openEnded) && connections[index].order.count <= (flags.contains(.paused) ? 0 : 1)
        guard flags.isDisjoint(with: [.executing, .awaitsReplicas]), isWaiting || !flags.contains(.blocked),
            !isCongested(index), var invalidation = caching.held.removeValue(forKey: socket)
        else { return }
        // A command that waits, such as BLPOP, holds back only the keys that it reads itself.
        if isWaiting, let awaited = caching.trackers[socket]?.awaitedKeys, !awaited.isEmpty {
            let later = invalidation.isEverything ? awaited : awaited.intersection(invalidation.keys)
            invalidation.removeKeys(where: later.contains)
            if !later.isEmpty { caching.held[socket] = Invalidation(keys: Array(later)) }
        }
        guard !invalidation.isEmpty else { return }
        let start = beginReply(slot: index)
        let count = invalidation.write(to: &connections[index].reply)
        caching.invalidationsSent += count
        if !isWaiting, !connections[index].order.isEmpty { connections[index].park(since: start) }
        if connections[index].outputBytes >= CoreTuning.outputWorthChecking { limitOutput(slot: index) }
        enforceLimits(index)
        addToFlushList(slot: index)
    }
}
