import Glibc
import Reactor
import TLS
import Wire

/// Sends commands to any node of a cluster, over one authenticated connection per node. Every error names the node.
package final class AdminClient {
    package let login: NodeLogin
    package var passwordAdvice = "set REDISCLI_AUTH or pass --password"
    /// For connections that are made from now on.
    var timeoutMillis: Int
    private let pause: () throws -> Void
    private var connections: [NodeAddress: NodeConnection] = [:]
    private var expected = (cluster: KnownCluster(seeds: []), addresses: Set<NodeAddress>())

    /// - Parameter pause: Runs between two polls of `wait`, and throws to abandon it.
    package init(
        _ login: NodeLogin, timeoutSeconds: Int = 5, pause: @escaping () throws -> Void = { usleep(100_000) }
    ) {
        (self.login, timeoutMillis, self.pause) = (login, timeoutSeconds * 1000, pause)
    }

    package convenience init(
        user: String? = nil, password: String?, tls: TLSSource? = nil, timeoutSeconds: Int = 5,
        pause: @escaping () throws -> Void = { usleep(100_000) }
    ) {
        self.init(
            NodeLogin(user: user, password: password, tls: tls), timeoutSeconds: timeoutSeconds, pause: pause)
    }

    package var password: String? { login.password }

    deinit { disconnect() }

    /// Runs a command and returns its reply if that is text. An error reply is thrown.
    @discardableResult
    package func run(_ words: [String], on node: NodeAddress) throws -> String {
        switch try request(words, on: node) {
        case .bulk(let bytes), .status(let bytes): return String(decoding: bytes, as: UTF8.self)
        case .error(let bytes):
            let text = String(decoding: bytes, as: UTF8.self)
            if text.hasPrefix("LOADING") { throw NodeIsLoading(node: node) }
            if text.hasPrefix("NOAUTH") {
                let reason = "a password is required; \(passwordAdvice)"
                login.noteFailure(reason, of: node)
                throw AdminError("\(node): \(reason)")
            }
            throw AdminError("\(node): \(words.prefix(2).joined(separator: " ")) failed: \(text)")
        default: throw AdminError("\(node): unexpected reply to \(words.prefix(2).joined(separator: " "))")
        }
    }

    /// Those of the directives that the node knows. Nil if it does not allow CONFIG GET.
    package func settings(_ names: [String], of node: NodeAddress) throws -> [String: String]? {
        guard case .array(let items) = try request(["CONFIG", "GET"] + names, on: node) else { return nil }
        var settings: [String: String] = [:]
        for index in stride(from: 1, to: items.count, by: 2) {
            guard case .bulk(let name) = items[index - 1], case .bulk(let value) = items[index] else {
                return nil
            }
            settings[String(decoding: name, as: UTF8.self)] = String(decoding: value, as: UTF8.self)
        }
        return settings
    }

    /// The numeric address at which the node was reached.
    func ip(of node: NodeAddress) throws -> String { try withConnection(to: node) { $0.ip } }

    /// Polls until `obstacle` returns nil and meets no loading node. On time-out the error quotes the last obstacle.
    func wait(for goal: String, seconds: Int, obstacle: () throws -> String?) throws {
        let deadline = SystemClock.monotonic.advanced(byMillis: UInt64(seconds) * 1000)
        while true {
            let reason: String?
            do { reason = try obstacle() } catch let loading as NodeIsLoading { reason = loading.description }
            guard let reason else { return }
            guard SystemClock.monotonic < deadline else {
                throw AdminError("timed out after \(seconds) s waiting for \(goal): \(reason)")
            }
            try pause()
        }
    }

    /// From now on, a new connection to one of `addresses` fails unless one of these nodes answers there.
    package func expect(_ nodeIDs: some Sequence<String>, at addresses: some Sequence<NodeAddress>) {
        expected.cluster.adopt(nodeIDs)
        expected.addresses = Set(addresses)
    }

    package func disconnect() {
        for connection in connections.values { connection.allowOrderlyClose() }
        connections.removeAll()
    }

    /// The options with which MIGRATE logs in to another node.
    var migrateLogin: [String] { password.map { ["AUTH2", login.user ?? "default", $0] } ?? [] }

    package func pipeline(_ commands: [[[UInt8]]], on node: NodeAddress) throws -> [Reply] {
        try withConnection(to: node) { try $0.pipeline(commands) }
    }

    package func request(_ words: [String], on node: NodeAddress) throws -> Reply {
        try withConnection(to: node) { try $0.request(words) }
    }

    func stream(to node: NodeAddress, silenceSeconds: Int) throws -> NodeStream {
        do {
            let connection = try connect(to: node)
            connection.allowSilence(seconds: silenceSeconds)
            return NodeStream(connection, to: node)
        } catch {
            login.noteFailure("\(error)", of: node)
            throw AdminError("\(node): \(error)")
        }
    }

    private func withConnection<Value>(to node: NodeAddress, _ body: (NodeConnection) throws -> Value) throws
        -> Value
    {
        do {
            // Put back only on success: a late reply must not answer the next request.
            let connection = try connections.removeValue(forKey: node) ?? connect(to: node)
            let value = try body(connection)
            connections[node] = connection
            return value
        } catch {
            login.noteFailure("\(error)", of: node)
            throw AdminError("\(node): \(error)")
        }
    }

    /// A connection of the caller's own.
    package func connect(to node: NodeAddress) throws -> NodeConnection {
        if let refusal = login.obstacle(to: node) { throw AdminError(refusal) }
        let connection = try NodeConnection(to: node, tls: login.tls?.context, timeoutMillis: timeoutMillis)
        if let password,
            case .error(let text) = try connection.request(["AUTH", login.user ?? "default", password])
        {
            throw AdminError("authentication failed: \(String(decoding: text, as: UTF8.self))")
        }
        if expected.cluster.isKnown, expected.addresses.contains(node),
            expected.cluster.isStranger(greeting: try connection.request(KnownCluster.question(version: .v2)))
        {
            throw AdminError(KnownCluster.refusal)
        }
        return connection
    }
}

/// The node is alive, but refuses CLUSTER commands until it has loaded a file or a full sync.
struct NodeIsLoading: Error, CustomStringConvertible {
    let node: NodeAddress

    var description: String { "\(node) is still loading its data" }
}
