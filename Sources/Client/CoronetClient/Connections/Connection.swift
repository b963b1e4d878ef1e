import NIOCore
import NIOPosix
import Synchronization

/// One TCP connection, usable from any task and from the moment it is created.
///
/// Tasks add exchanges to an inbox. The event loop takes all that have gathered and sends them with one write,
/// which is what pipelines concurrent commands.
final class Connection: Sendable {
    /// Called on the connection's event loop.
    struct Events: Sendable {
        var onReady: @Sendable () -> Void
        var onClose: @Sendable (Connection, ClientError) -> Void
        /// A connection that listens for pushes is pinged when idle, so that a silent break is noticed.
        var onPush: (@Sendable ([Reply]) -> Void)?
        /// If set, the handshake ends with `KnownCluster.question`.
        var cluster: KnownCluster?
    }

    private struct Inbox {
        var exchanges: [Exchange] = []
        var closure: ClientError?
    }

    let endpoint: Endpoint
    let environment: Environment
    let eventLoop: any EventLoop
    /// Exchanges in the inbox, waiting for the handshake, or waiting for their replies.
    let pendingCount = Atomic(0)
    let hasShakenHands = Atomic(false)
    private let pendingMax: Int
    private let inbox = Mutex(Inbox())
    private let handler: NIOLoopBoundBox<ConnectionHandler?>

    init(to endpoint: Endpoint, handshake: Request, environment: Environment, events: Events) {
        self.endpoint = endpoint
        self.environment = environment
        pendingMax = environment.configuration.maxPendingCommands
        eventLoop = environment.eventLoops.next()
        handler = .makeEmptyBox(eventLoop: eventLoop)
        environment.connections.increment()
        eventLoop.execute { self.connect(ConnectionHandler(self, handshake: handshake, events: events)) }
    }

    var isReady: Bool { hasShakenHands.load(ordering: .relaxed) && !isClosed }

    var isClosed: Bool { inbox.withLock { $0.closure != nil } }

    /// Returns error replies as `Reply.error`.
    func send(_ request: Request, isAsking: Bool = false, deadline: NIODeadline) async throws(ClientError)
        -> Reply
    {
        if let refusal = request.refusal { throw ClientError(.invalidCommand, refusal) }
        let exchange = Exchange(request, isAsking: isAsking, deadline: deadline)
        return try await exchange.run(on: self, isCancellable: request.isCancellable).get()
    }

    func submit(_ exchange: Exchange) {
        guard pendingCount.load(ordering: .relaxed) < pendingMax else {
            return exchange.fail(.overloaded, "maxPendingCommands are waiting for \(endpoint)")
        }
        pendingCount.add(1, ordering: .relaxed)
        let (closure, isFirst) = inbox.withLock { inbox in
            if inbox.closure == nil { inbox.exchanges.append(exchange) }
            return (inbox.closure, inbox.exchanges.count == 1)
        }
        if let closure { return exchange.fail(closure.code, closure.message) }
        if isFirst { eventLoop.execute { self.handler.value?.drainInbox() } }
    }

    /// Submits all of the exchanges, side by side, or none.
    func submit(_ exchanges: [Exchange]) {
        func refuse(_ code: ClientError.Code, _ message: String) {
            for each in exchanges { each.fail(code, message) }
        }
        guard pendingCount.load(ordering: .relaxed) < pendingMax else {
            return refuse(.overloaded, "maxPendingCommands are waiting for \(endpoint)")
        }
        pendingCount.add(exchanges.count, ordering: .relaxed)
        let (closure, isFirst) = inbox.withLock { inbox in
            if inbox.closure == nil { inbox.exchanges += exchanges }
            return (inbox.closure, inbox.exchanges.count == exchanges.count)
        }
        if let closure { return refuse(closure.code, closure.message) }
        if isFirst { eventLoop.execute { self.handler.value?.drainInbox() } }
    }

    func close(_ reason: ClientError = ClientError(.connectionLost, "the connection was closed")) {
        let wasOpen = inbox.withLock { inbox in
            defer { inbox.closure = inbox.closure ?? reason }
            return inbox.closure == nil
        }
        if wasOpen { eventLoop.execute { self.handler.value?.close(reason) } }
    }

    /// Refuses further exchanges, and returns those that the event loop has not taken.
    func seal(_ reason: ClientError) -> [Exchange] {
        inbox.withLock { $0.closure = $0.closure ?? reason }
        handler.value = nil
        return takeInbox()
    }

    func takeInbox() -> [Exchange] {
        inbox.withLock { inbox in
            defer { inbox.exchanges = [] }
            return inbox.exchanges
        }
    }

    private func connect(_ handler: ConnectionHandler) {
        self.handler.value = handler
        handler.start()
        ClientBootstrap(group: eventLoop)
            .connectTimeout(environment.timeout)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .detectingDeadPeer(after: environment.timeout)
            .connect(host: endpoint.host, port: endpoint.port)
            .assumeIsolated()
            .whenComplete { [self] result in
                // Handlers are added only now: a host with several addresses is tried on several channels.
                do {
                    let channel = try result.get()
                    guard handler.adopt(channel) else { return }
                    channel.resetOnClose()
                    try environment.tls?.add(to: channel, host: endpoint.host)
                    try channel.pipeline.syncOperations.addHandler(handler)
                    handler.sendHandshake()
                } catch {
                    handler.fail(error)
                }
            }
    }
}
