import Logging
import NIOCore
import Synchronization

/// The connections to one endpoint, and whether it works. After a failure, reconnection backs off up to a second.
final class Node: Sendable {
    private struct State {
        var shared: Connection?
        var tracked: Connection?
        var idle: [Connection] = []
        var borrowedCount = 0
        var all: [ObjectIdentifier: Connection] = [:]
        /// Why the last connection failed; nil once another has completed its handshake.
        var failure: ClientError?
        var failureCount = 0
        var nextAttempt = NIODeadline.distantPast
        var isClosed = false
    }

    let endpoint: Endpoint
    let environment: Environment
    private let handshake: Request
    private let cluster: KnownCluster?
    private let state = Mutex(State())

    init(_ endpoint: Endpoint, handshake: Request, environment: Environment, cluster: KnownCluster? = nil) {
        self.cluster = cluster
        self.endpoint = endpoint
        self.handshake = handshake
        self.environment = environment
    }

    var isFailing: Bool { state.withLock { $0.failure != nil && $0.shared?.isReady != true } }

    /// Whether reads may choose it. If not, this also starts the next attempt to connect when that is due.
    var isUsable: Bool { failure(of: .shared) == nil }

    /// Why a lane cannot be used now. A connection that works stays in use when others cannot be opened.
    private func failure(of lane: Request.Lane) -> ClientError? {
        guard let failure = state.withLock({ $0.failure }) else { return nil }
        return (try? connection(lane))?.isReady == true ? nil : failure
    }

    func send(_ request: Request, isAsking: Bool = false, deadline: NIODeadline) async throws(ClientError)
        -> Reply
    {
        if request.failsFast, let failure = failure(of: request.lane) { throw failure }
        guard request.lane == .exclusive else {
            return try await connection(request.lane).send(request, isAsking: isAsking, deadline: deadline)
        }
        let connection = try borrow()
        defer { giveBack(connection) }
        do {
            return try await connection.send(request, isAsking: isAsking, deadline: deadline)
        } catch {
            // The command may still be blocked there.
            connection.close()
            throw error
        }
    }

    /// Puts exchanges on the shared connection, in order.
    func submit(_ exchanges: [Exchange]) {
        do { try connection(.shared).submit(exchanges) } catch {
            for exchange in exchanges { exchange.fail(error.code, error.message) }
        }
    }

    var sharedConnection: Connection? { state.withLock { $0.shared } }

    /// The open connection of a shared lane, unless the node has failed since.
    func readyConnection(_ lane: Request.Lane) -> Connection? {
        state.withLock {
            $0.failure != nil ? nil : lane == .shared ? $0.shared : lane == .tracked ? $0.tracked : nil
        }
    }

    private func connection(_ lane: Request.Lane) throws(ClientError) -> Connection {
        try state.withLock { state throws(ClientError) in
            if let connection = lane == .tracked ? state.tracked : state.shared { return connection }
            if lane != .tracked {
                let connection = try open(&state, handshake)
                state.shared = connection
                return connection
            }
            var handshake = handshake
            handshake.append(Request("CLIENT", ["TRACKING", "ON"]))
            let observers = environment.invalidations
            let connection = try open(
                &state, handshake,
                onPush: { push in
                    guard push.count == 2, push[0].text == "invalidate" else { return }
                    observers.invalidate(push[1] == .null ? nil : push[1].elements.compactMap(\.text))
                }, onClose: { observers.invalidate(nil) })
            state.tracked = connection
            return connection
        }
    }

    /// A connection for one caller, who must give it back.
    func borrow() throws(ClientError) -> Connection {
        try state.withLock { state throws(ClientError) in
            guard state.borrowedCount < environment.configuration.maxExclusiveConnections else {
                throw ClientError(.overloaded, "maxExclusiveConnections to \(endpoint) are in use")
            }
            let connection = if let idle = state.idle.popLast() { idle } else { try open(&state, handshake) }
            state.borrowedCount += 1
            return connection
        }
    }

    func giveBack(_ connection: Connection) {
        state.withLock { state in
            state.borrowedCount -= 1
            if !connection.isClosed { state.idle.append(connection) }
        }
    }

    /// A connection for a subscription, which must close it.
    func openListener(onPush: @escaping @Sendable ([Reply]) -> Void, onClose: @escaping @Sendable () -> Void)
        throws(ClientError) -> Connection
    {
        try state.withLock { state throws(ClientError) in
            try open(&state, handshake, onPush: onPush, onClose: onClose)
        }
    }

    func close(_ reason: ClientError) {
        let connections = state.withLock { state in
            state.isClosed = true
            state.failure = reason
            return state.all.values
        }
        for connection in connections { connection.close(reason) }
    }

    private func open(
        _ state: inout State, _ handshake: Request, onPush: (@Sendable ([Reply]) -> Void)? = nil,
        onClose: (@Sendable () -> Void)? = nil
    ) throws(ClientError) -> Connection {
        if let failure = state.failure, state.isClosed || .now() < state.nextAttempt { throw failure }
        let events = Connection.Events(
            onReady: { self.connected() },
            onClose: { connection, reason in
                self.forget(connection, reason)
                onClose?()
            }, onPush: onPush, cluster: cluster)
        var handshake = handshake
        if cluster != nil { handshake.append(KnownCluster.question) }
        let connection = Connection(
            to: endpoint, handshake: handshake, environment: environment, events: events)
        state.all[ObjectIdentifier(connection)] = connection
        return connection
    }

    private func connected() {
        let hadFailed = state.withLock { state in
            guard !state.isClosed else { return false }
            state.failureCount = 0
            return state.failure.take() != nil
        }
        if hadFailed { environment.logger.info("Connected again", metadata: ["server": "\(endpoint)"]) }
    }

    private func forget(_ connection: Connection, _ reason: ClientError) {
        let isNewFailure = state.withLock { state in
            // An exclusive connection times out with its blocking command, which says nothing about the node.
            let isSilent =
                reason.code == .timeout && (state.shared === connection || state.tracked === connection)
            state.all[ObjectIdentifier(connection)] = nil
            state.idle.removeAll { $0 === connection }
            if state.shared === connection { state.shared = nil }
            if state.tracked === connection { state.tracked = nil }
            guard !state.isClosed,
                isSilent || [.unavailable, .handshake, .malformedReply].contains(reason.code)
            else { return false }
            state.failure = ClientError(reason.code == .handshake ? .handshake : .unavailable, reason.message)
            state.failureCount += 1
            let delay = backoff(
                afterFailures: state.failureCount, from: .milliseconds(20), limit: .seconds(1))
            state.nextAttempt = .now() + TimeAmount(delay)
            return state.failureCount == 1
        }
        if isNewFailure {
            environment.logger.info("A server is unavailable", metadata: ["error": "\(reason)"])
        }
    }
}
