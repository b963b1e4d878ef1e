import Configuration
import Glibc
import Hooks
import Monitoring
import Node
import Reactor

/// A node's `metrics-port`. Main thread.
enum MetricsPort {
    struct Failure: Error { let message: String }

    /// Listens on each address of `bind`. Nil if the port is off.
    static func open(_ node: NodeHandle, _ settings: Settings, _ gate: StartGate) throws(Failure)
        -> HTTPServer?
    {
        let port = settings.monitoring.metricsPort
        guard port != 0 else { return nil }
        var listeners: [Int32] = []
        for address in settings.bind {
            do throws(Listener.Failure) {
                listeners.append(try Listener.tcp(host: address.host, port: port, reusePort: false))
            } catch {
                // As for the main port, a node starts without an address that the machine lacks.
                let isAbsent = address.isOptional && [0, EADDRNOTAVAIL].contains(error.errno)
                if isAbsent || [EAFNOSUPPORT, EPROTONOSUPPORT].contains(error.errno) { continue }
                throw Failure(message: "metrics-port: \(error)")
            }
        }
        guard !listeners.isEmpty else {
            throw Failure(message: "metrics-port: bind has no address to listen on")
        }
        do throws(HTTPServer.Failure) {
            return try HTTPServer.metrics(on: listeners) { NodeMetrics(node, gate) }
        } catch {
            throw Failure(message: "metrics-port: \(error)")
        }
    }
}
