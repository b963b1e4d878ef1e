import Glibc
import Hooks
import Links
import Reactor
import Synchronization
import Wire

/// One thread's event loop: passes the ring's events to the router, then does the I/O that the router has asked for.
struct ProxyCore<Ring: RingDriver & ~Copyable>: ~Copyable {
    private var ring: Ring
    private let router: Router
    private let listeners: [ProxyListener]
    private var events = EventBatch()
    /// By socket index, until `.closed`.
    private var connections: [Connection?] = []
    private var flushing: [Connection] = []
    /// Backends whose host name is being looked up. The loop looks at them once a millisecond.
    private var resolving: [(backend: Backend, lookup: NameResolver.Lookup)] = []
    private var nextTrim = Instant.past
    private var pacing = TurnPacing()
    private var acceptPacing = AcceptPacing()
    private var busyUntil = Instant.past
    private var behindUntil = Instant.past
    private var isPaused = false

    init(ring: consuming Ring, router: Router, listeners: [ProxyListener]) {
        self.ring = ring
        self.router = router
        self.listeners = listeners
        for (index, listener) in listeners.enumerated() {
            self.ring.listen(on: listener.descriptor, index: index)
        }
    }

    /// Serves until the proxy stops. A client in the middle of its work, such as a page view, may then go on for two seconds, and
    /// what has been received by then is answered within three more.
    mutating func run() {
        while !router.context.isStopping.load(ordering: .relaxed) { turn() }
        for index in listeners.indices { ring.stopListening(index: index) }
        let began = ring.now()
        // The ring may have accepted clients that it has not reported yet.
        while router.now < began.advanced(byMillis: 50)
            || !router.clients.isEmpty && router.now < began.advanced(byMillis: 5000)
        {
            let tick = router.nextTick
            turn()
            if router.nextTick != tick {
                router.endIdleClients(all: router.now >= began.advanced(byMillis: 2000))
            }
        }
        for case let connection? in connections { connection.failed("the proxy is shutting down", router) }
        flush()
        turn()
    }

    mutating func turn() {
        let nextLook = resolving.isEmpty ? router.nextTick : router.now.advanced(byMillis: 1)
        ring.turn(until: min(nextLook, router.readRepeats.next, router.inquiries.next), into: &events)
        router.now = ring.now()
        if pacing.isOver(at: router.now) { pace() }
        router.adoptLatestMap()
        router.openMailbox()
        for index in 0..<events.count { handle(events[index]) }
        if router.now >= router.nextTick {
            findHangUps()
            if router.memory.pressure != .none { admitSmallClients() }
            router.tick()
        }
        if router.now >= router.readRepeats.next { router.advanceWaitingReads() }
        if router.now >= router.inquiries.next { router.advanceInquiries() }
        if !resolving.isEmpty {
            for (backend, lookup) in exchange(&resolving, with: []) { dial(backend, once: lookup) }
        }
        flush()
        if acceptPacing.isOverloaded { paceAccepts() }
        if router.now >= nextTrim {
            ring.trim()
            nextTrim = router.now.advanced(byMillis: 1000)
        }
    }

    /// A turn runs all that has arrived, so its length shows a queue. Clients that wait for a slow node make no long turns, and
    /// must not keep out those of other nodes.
    @inline(never)
    private mutating func paceAccepts() {
        let now = ring.now()
        if now >= router.now.advanced(byMillis: 4) { busyUntil = now.advanced(byMillis: 20) }
        // A thread that is this far behind has not seen its latest accepts yet, and would take their absence for calm.
        if now >= router.now.advanced(byMillis: 50) { behindUntil = now.advanced(byMillis: 50) }
        let wasShedding = acceptPacing.isShedding
        defer { if acceptPacing.isShedding != wasShedding { router.reportOverload(acceptPacing) } }
        guard !router.context.isStopping.load(ordering: .relaxed), !isPaused || now >= behindUntil,
            let action = acceptPacing.choose(
                at: now, waiting: now < busyUntil ? router.awake.clients.count : 0)
        else { return }
        isPaused = action != .resume
        for index in listeners.indices {
            ring.follow(action, onListener: index, backlog: ProxyListener.backlog)
        }
    }

    /// The ring reports nothing of a socket that is not read, and no reset after the end of its input.
    private mutating func findHangUps() {
        for client in router.awake.clients where !client.discardsOutput && !client.isClosed {
            guard !client.isReceiving || client.leftAt != nil, let socket = client.socket,
                case let descriptor = ring.descriptor(of: socket), SocketAddress.hasHungUp(descriptor)
            else { continue }
            if !SocketAddress.hasPeer(descriptor) { client.discardsOutput = true }
            router.noteDeparture(of: client)
        }
    }

    /// While memory is short, a client is still served if what it has sent is small.
    private mutating func admitSmallClients() {
        let isFull = router.memory.pressure == .full
        for client in router.clients.values
        where isFull ? client.appetite != .large : client.appetite == .unknown {
            guard let socket = client.socket, !client.isStalled else { continue }
            let bytes = SocketOptions.unreadBytes(of: ring.descriptor(of: socket))
            let hasInput = bytes > 0 || client.leftAt != nil
            client.appetite = bytes > MemoryUse.smallRequestBytesMax ? .large : hasInput ? .ready : .small
        }
    }

    /// A busy thread with many clients waits up to 50 µs for several requests, which then share a send to each node.
    private mutating func pace() {
        pacing.choose(at: router.now, usedNanos: ring.processorNanos(), microsMax: 50)
        ring.coalescing = pacing.chosen
    }

    private mutating func handle(_ event: Event) {
        if event.kind == .acceptFailed {
            return router.warn("cannot accept a client: \(errorName(event.count))")
        }
        if event.kind == .accepted {
            acceptPacing.noteAccepted()
            let descriptor = ring.descriptor(of: event.socket)
            let client = router.accept(
                isMemcached: listeners[Int(event.count)].isMemcached,
                isLocal: listeners[Int(event.count)].isUnix || SocketAddress.isLoopback(peerOf: descriptor),
                addresses: (SocketAddress.peer(of: descriptor), SocketAddress.local(of: descriptor)))
            if !listeners[Int(event.count)].isUnix { client.offerDiscovery() }
            if listeners[Int(event.count)].isShared { giveWay(on: Int(event.count)) }
            return register(client, as: event.socket)
        }
        let index = Int(event.socket.slot)
        guard index < connections.count, let connection = connections[index] else { return }
        router.wake(connection)
        switch event.kind {
        case .received:
            pacing.noteReceived(from: event.socket)
            if !connection.isClosed {
                connection.received(ring.bytes(of: event.buffer, count: Int(event.count)), router)
            }
            ring.recycle(event.buffer)
            router.memory.growth += Int(event.count)
            if router.memory.isCountDue { router.limitMemory() }
        case .sent:
            connection.sending.clear()
            if connection.awaitsSend { connection.sendEnded(router) }
            if !connection.output.isEmpty || connection.actsWhenSent { router.schedule(connection) }
        case .connected:
            connection.isConnected = true
            router.schedule(connection)
        case .peerClosed:
            // One that sends and leaves at once has not timed out, nor has one that blocks. A long turn counts as waiting.
            if let oldest = (connection as? Client)?.pending.first, !oldest.state.mayBlock,
                ring.now() >= oldest.state.started.advanced(byMillis: 10)
            {
                acceptPacing.noteDeparture(at: router.now)
                // In an overload each turn is longer than the last, so the end of this one is too late.
                if acceptPacing.isOverloaded, !isPaused { paceAccepts() }
            }
            connection.peerClosed(router)
        case .connectFailed: connection.failed(errorName(event.count), router)
        case .receiveFailed: connection.broke(errorName(event.count), mayReceiveMore: false, router)
        case .sendFailed:
            connection.sending.clear(keeping: 0)
            if connection.awaitsSend { connection.sendEnded(router) }
            let isReset = event.count == EPIPE || event.count == ECONNRESET
            connection.broke(errorName(event.count), mayReceiveMore: isReset, router)
        case .closed:
            connections[index] = nil
            router.context.socketCount.subtract(1, ordering: .relaxed)
            connection.freeBuffers()
        default: break
        }
    }

    /// The kernel gives each connection to the thread that has waited longest, so one that has got a client waits anew.
    private mutating func giveWay(on listener: Int) {
        guard !isPaused, !router.context.isStopping.load(ordering: .relaxed) else { return }
        for isAccepting in [false, true] {
            ring.setAccepting(isAccepting, index: listener, backlog: ProxyListener.backlog)
        }
    }

    private mutating func register(_ connection: Connection, as socket: SocketID) {
        while connections.count <= Int(socket.slot) { connections.append(nil) }
        connections[Int(socket.slot)] = connection
        connection.socket = socket
        router.context.socketCount.add(1, ordering: .relaxed)
    }

    private mutating func flush() {
        repeat {
            router.resumeClients()
            while let backend = router.undialled.popLast() {
                let (host, port) = (backend.endpoint.host, backend.endpoint.port)
                dial(backend, once: router.context.resolver.lookUp(host: host, port: port))
            }
            swap(&flushing, &router.scheduled)
            for index in flushing.indices { flush(flushing[index]) }
            flushing.removeAll(keepingCapacity: true)
        } while !router.scheduled.isEmpty || !router.resumable.isEmpty
        while let thread = router.threadsToWake.popLast() { ring.wake(thread) }
    }

    private mutating func dial(_ backend: Backend, once lookup: NameResolver.Lookup) {
        guard !backend.isClosed else { return }
        if let refusal = router.context.refusals.withLock({
            $0.obstacle(to: backend.endpoint, at: router.now)
        }) {
            return backend.failed(refusal, router)
        }
        var address: RemoteAddress
        switch lookup.outcome {
        case nil: return resolving.append((backend, lookup))
        case .failed(let reason): return backend.failed(reason, router)
        case .found(let found): address = found
        }
        guard router.hasFile(for: backend) else {
            return router.close(backend, because: "the proxy is short of open files")
        }
        do throws(RemoteAddress.Failure) {
            address.security = router.context.tls.nodes
            (address.isNode, address.deadAfterSeconds) = (true, router.options.timeoutSeconds)
            register(backend, as: try ring.connect(to: address))
        } catch {
            backend.failed(error.reason, router)
        }
    }

    private mutating func flush(_ connection: Connection) {
        connection.isScheduled = false
        guard let socket = connection.socket else { return }
        if connection.isClosed {
            connection.socket = nil
            return ring.close(socket)
        }
        guard connection.isConnected else { return }
        if connection.wantsInput != connection.isReceiving {
            connection.isReceiving = connection.wantsInput
            if connection.isReceiving { ring.startReceiving(socket) } else { ring.pauseReceiving(socket) }
        }
        if connection.discardsOutput {
            connection.output.clear(keeping: 0)
            if connection.awaitsSend, connection.sending.isEmpty { connection.sendEnded(router) }
            if connection.closesWhenSent { connection.failed("closed", router) }
            return
        }
        guard connection.sending.isEmpty else { return }
        if !connection.output.isEmpty {
            swap(&connection.sending, &connection.output)
            connection.sendCount += 1
            // Safe: `connections` keeps the buffer until `.closed`, and it is not touched before `.sent`.
            unsafe ring.send(
                socket, connection.sending.unsafeBytes,
                isAwaited: connection.actsWhenSent || connection.awaitsSend)
        } else if connection.closesWhenSent {
            connection.failed("closed", router)
        } else if connection.sendingSide == .endsWhenSent, (connection as? Backend)?.isReady == true {
            connection.sendingSide = .ended
            ring.endSending(socket)
        }
    }
}
