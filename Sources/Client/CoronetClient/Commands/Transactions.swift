import NIOCore
import Synchronization

extension CacheClient {
    /// Runs commands as one atomic step (`MULTI`, `EXEC`). In a cluster their keys must share a hash slot.
    ///
    /// ```swift
    /// let (visits, _) = try await client.transaction(.increment("visits"), .expire("visits", after: .seconds(60)))
    /// ```
    ///
    /// There is no rollback: if one command fails while it runs, its error is thrown and the others have run.
    @discardableResult
    public func transaction<each Response>(_ commands: repeat Command<each Response>)
        async throws(ClientError) -> (repeat each Response)
    {
        var requests: [Request] = []
        for command in repeat each commands { requests.append(command.request) }
        var results = TransactionResults(
            try await router.send(.transaction(requests), check: checkTransaction))
        return (repeat try results.next(each commands))
    }

    /// Runs a list of commands as one atomic step.
    @discardableResult
    public func transaction<Response>(_ commands: [Command<Response>]) async throws(ClientError) -> [Response]
    {
        let request = Request.transaction(commands.map(\.request))
        var results = TransactionResults(try await router.send(request, check: checkTransaction))
        return try commands.map { command throws(ClientError) in try results.next(command) }
    }

    /// Reads keys and then commits, unless one of them has changed meanwhile (`WATCH`).
    ///
    /// ```swift
    /// try await client.watch("stock") { session in
    ///     let stock = try await session.send(.get("stock", as: Int.self)) ?? 0
    ///     if stock > 0 { try await session.commit(.set("stock", stock - 1)) }
    /// }
    /// ```
    ///
    /// After a conflict `body` runs again, at most `attempts` times in all; then `conflict` is thrown.
    @discardableResult
    public nonisolated(nonsending) func watch<Output>(
        _ key: String, _ moreKeys: String..., attempts: Int = 16,
        body: nonisolated(nonsending) (WatchSession) async throws -> Output
    ) async throws -> Output {
        var watch = Request("WATCH", key: key, moreKeys, effect: .repeatable)
        watch.lane = .exclusive
        var failures = 0
        while true {
            let session = try await router.route(watch) { node, isAsking, deadline throws(ClientError) in
                let session = WatchSession(node, try node.borrow(), isAsking: isAsking)
                do throws(ClientError) {
                    if failures > 0, router.isCluster {
                        // A migrating slot may accept WATCH for keys that have left. A read draws the ASK.
                        let probe = Request("EXISTS", key: key, moreKeys)
                        try await session.exchange(probe, deadline: deadline).throwIfError()
                    }
                    try await session.exchange(watch, deadline: deadline).throwIfError()
                } catch {
                    session.end()
                    throw error
                }
                return session
            }
            do {
                defer { session.end() }
                return try await body(session)
            } catch let error as ClientError where error.code == .conflict && failures + 1 < attempts {
                failures += 1
                await pause(
                    backoff(afterFailures: failures, from: .milliseconds(1), limit: .milliseconds(100)))
            }
        }
    }
}

/// A connection on which keys are watched. It is valid until `commit`, or until the body of `watch` returns.
public final class WatchSession: Sendable {
    private let node: Node
    private let connection: Connection
    private let isAsking: Bool
    private let isWatching = Atomic(true)

    init(_ node: Node, _ connection: Connection, isAsking: Bool) {
        self.node = node
        self.connection = connection
        self.isAsking = isAsking
    }

    /// Runs a command at once, usually a read.
    public func send<Response>(_ command: Command<Response>) async throws(ClientError) -> Response {
        guard isWatching.load(ordering: .acquiring) else { throw Self.ended }
        let reply = try await exchange(command.request)
        do { try reply.throwIfError() } catch { throw Self.asConflict(error) }
        return try command.decode(reply)
    }

    /// Runs a command, or throws `conflict` if a watched key has changed.
    @discardableResult
    public func commit<Response>(_ command: Command<Response>) async throws(ClientError) -> Response {
        var results = TransactionResults(try await commit([command.request]))
        return try results.next(command)
    }

    /// Runs commands as one atomic step, or throws `conflict` if a watched key has changed.
    @discardableResult
    public func commit<each Response>(_ commands: repeat Command<each Response>)
        async throws(ClientError) -> (repeat each Response)
    {
        var requests: [Request] = []
        for command in repeat each commands { requests.append(command.request) }
        var results = TransactionResults(try await commit(requests))
        return (repeat try results.next(each commands))
    }

    private func commit(_ requests: [Request]) async throws(ClientError) -> Reply {
        guard isWatching.exchange(false, ordering: .acquiringAndReleasing) else { throw Self.ended }
        defer { node.giveBack(connection) }
        do {
            let replies = try await exchange(.transaction(requests))
            try checkTransaction(replies)
            return replies
        } catch {
            // The keys may still be watched.
            if error.code != .conflict { connection.close() }
            throw Self.asConflict(error)
        }
    }

    func exchange(_ request: Request, deadline: NIODeadline? = nil) async throws(ClientError) -> Reply {
        let deadline = deadline ?? node.environment.deadline(for: request)
        return try await connection.send(request, isAsking: isAsking, deadline: deadline)
    }

    func end() {
        guard isWatching.exchange(false, ordering: .acquiringAndReleasing) else { return }
        Task { [node, connection] in
            let unwatch = Request("UNWATCH")
            let reply = try? await connection.send(unwatch, deadline: node.environment.deadline(for: unwatch))
            if reply != .status("OK") { connection.close() }
            node.giveBack(connection)
        }
    }

    /// Keys that have moved are watched again on their new node.
    private static func asConflict(_ error: ClientError) -> ClientError {
        let hasMoved = !error.mayHaveRun && ["MOVED", "ASK", "TRYAGAIN"].contains(error.serverCode)
        return hasMoved ? ClientError(.conflict, "a watched key has moved") : error
    }

    private static let ended = ClientError(.invalidCommand, "the watch session has ended")
}

extension Request {
    fileprivate static func transaction(_ requests: [Request]) -> Request {
        var whole = Request("MULTI")
        for request in requests { whole.append(request) }
        whole.append(Request("EXEC"))
        whole.timeout = requests.compactMap(\.timeout).max()
        return whole
    }
}

/// Throws unless the replies to `MULTI`, the commands and `EXEC` show that the transaction ran.
private func checkTransaction(_ replies: Reply) throws(ClientError) {
    // Without MULTI, the commands have run one by one.
    if case .error(let message) = try replies.element(0) {
        throw ClientError(.server, message, mayHaveRun: true)
    }
    switch replies.elements.last {
    case .null: throw ClientError(.conflict, "a watched key has changed")
    case .error(let last):
        let isAborted = last.hasPrefix("EXECABORT")
        for case .error(let first) in replies.elements where isAborted { throw ClientError(.server, first) }
        throw ClientError(server: last)
    default: break
    }
}

private struct TransactionResults {
    private let results: Reply
    private var index = 0

    init(_ replies: Reply) { results = replies.elements.last ?? .null }

    mutating func next<Response>(_ command: Command<Response>) throws(ClientError) -> Response {
        let reply = try results.element(index)
        index += 1
        if case .error(let message) = reply { throw ClientError(.server, message, mayHaveRun: true) }
        return try command.decode(reply)
    }
}
