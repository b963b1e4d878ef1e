import Reactor

/// The node or proxy behind a metrics port. Made and used on the server's thread.
package protocol MetricsSource: AnyObject {
    /// Nil if the cores do not answer in time.
    func snapshot() -> Snapshot?
    /// Why the process should be restarted. Must not wait.
    func healthProblem() -> String?
    func keyAccess(for request: HTTPRequest) -> KeyAccess
}

/// Which key names a caller may see.
package enum KeyAccess {
    case granted((_ key: [UInt8]) -> Bool)
    /// None, but a login may change that.
    case needsLogin
    case wrongLogin
    /// None, whoever logs in.
    case refused

    func allows(_ key: [UInt8]) -> Bool {
        if case .granted(let mayRead) = self { mayRead(key) } else { false }
    }

    var name: String {
        switch self {
        case .granted: "granted"
        case .needsLogin: "needsLogin"
        case .wrongLogin: "wrongLogin"
        case .refused: "refused"
        }
    }
}

/// Answers the requests to a metrics port. Lives on the server's thread.
final class MetricsSite {
    /// A snapshot is reused for this long, which bounds the work that callers can give the cores.
    private static let reuseNanos: UInt64 = 100_000_000

    private let source: any MetricsSource
    private var latest: (snapshot: Snapshot, at: Instant)?

    init(_ source: any MetricsSource) { self.source = source }

    func respond(to request: HTTPRequest) -> HTTPResponse {
        switch request.path {
        case "/": return Page.response()
        case "/healthz": return verdict(source.healthProblem())
        case "/readyz": return withSnapshot { verdict($0.notReady) }
        case "/metrics":
            return withSnapshot {
                HTTPResponse(contentType: Exposition.contentType, body: Exposition($0).text)
            }
        case "/status.json": return withSnapshot { status($0, for: request) }
        case "/topology.json":
            return withSnapshot {
                HTTPResponse(contentType: "application/json", body: $0.topology.encodedForBrowser)
            }
        default: return HTTPResponse(status: 404, body: "not found; try /, /metrics, /healthz or /readyz\n")
        }
    }

    private func verdict(_ problem: String?) -> HTTPResponse {
        HTTPResponse(status: problem == nil ? 200 : 503, body: (problem ?? "ok") + "\n")
    }

    private func withSnapshot(_ body: (Snapshot) -> HTTPResponse) -> HTTPResponse {
        if let latest, SystemClock.monotonic.nanoseconds(since: latest.at) < Self.reuseNanos {
            return body(latest.snapshot)
        }
        guard let snapshot = source.snapshot() else { return verdict("a core does not answer") }
        latest = (snapshot, SystemClock.monotonic)
        return body(snapshot)
    }

    private func status(_ snapshot: Snapshot, for request: HTTPRequest) -> HTTPResponse {
        let isDirect = request.isAddressedDirectly(hostname: snapshot.members.first { $0.isMyself }?.hostname)
        let access = isDirect ? source.keyAccess(for: request) : .refused
        var response = HTTPResponse(
            contentType: "application/json", body: snapshot.status(access).encodedForBrowser)
        // The page of one node shows the figures of all. No other site's script may read them.
        if let origin = request.origin, snapshot.members.contains(where: { $0.serves(origin: origin) }) {
            response.headers["Access-Control-Allow-Origin"] = origin
        }
        return response
    }
}

extension Snapshot.Member {
    fileprivate func serves(origin: String) -> Bool {
        let names = [host, hostname.lowercased(), host == "127.0.0.1" || host == "::1" ? "localhost" : ""]
        return metricsPort != 0
            && names.contains {
                !$0.isEmpty && origin == "http://" + Address.text(host: $0, port: metricsPort)
            }
    }
}

extension HTTPServer {
    /// Serves a metrics port on these listening sockets.
    package static func metrics(on listeners: [Int32], source: @escaping @Sendable () -> any MetricsSource)
        throws(Failure) -> HTTPServer
    {
        try HTTPServer(listeners: listeners) { MetricsSite(source()).respond }
    }

    /// Serves the metrics and health checks of a tool, which has no status page.
    package static func metrics(
        on listeners: [Int32], text: @escaping @Sendable () -> String,
        notReady: @escaping @Sendable () -> String?
    ) throws(Failure) -> HTTPServer {
        try HTTPServer(listeners: listeners) {
            { request in
                switch request.path {
                case "/metrics": HTTPResponse(contentType: Exposition.contentType, body: text())
                case "/healthz": HTTPResponse(body: "ok\n")
                case "/readyz":
                    notReady().map { HTTPResponse(status: 503, body: $0 + "\n") }
                        ?? HTTPResponse(body: "ok\n")
                default: HTTPResponse(status: 404, body: "not found; try /metrics, /healthz or /readyz\n")
                }
            }
        }
    }
}
