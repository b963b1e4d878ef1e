import Logging
import Reactor
import TLS

/// The proxy's certificates on both sides. Shared by its threads.
struct ProxyTLS: Sendable {
    /// Unfinished handshakes on one listener of one thread.
    static let handshakesMax = 1024

    let clients: TLSSource?
    let nodes: TLSSource?

    /// No TLS on either side.
    init() { (clients, nodes) = (nil, nil) }

    init(_ options: ProxyOptions, log: Logger) throws {
        let workers = HandshakeWorkers()
        func source(_ role: TLSContext.Role, _ options: TLSOptions?) throws -> TLSSource? {
            try options.map { TLSSource(try TLSContext(role, $0), workers: workers) { log.warning("\($0)") } }
        }
        clients = try source(.server, options.clientTLS)
        nodes = try source(.client, options.nodeTLS)
    }

    /// Reads the files again. If any of them fails, both sides keep their old certificates.
    func reload(_ options: ProxyOptions, log: Logger) {
        guard clients != nil || nodes != nil else { return }
        do {
            let forClients = try options.clientTLS.map { try TLSContext(.server, $0) }
            let forNodes = try options.nodeTLS.map { try TLSContext(.client, $0) }
            if let forClients { clients?.use(forClients) }
            if let forNodes { nodes?.use(forNodes) }
            log.notice("reloaded the TLS certificates")
        } catch {
            log.warning("keeping the old TLS certificates: \(error)")
        }
    }
}
