import Glibc
import Reactor

extension LocalOptions {
    /// Clear of the core ports of the largest local cluster.
    private static let metricsPortOffset = 500

    /// One per node; zeros for none. A default port that is taken gives way to a free one; a chosen one is an error.
    func metricsPorts(for layout: LocalLayout) throws -> [UInt16] {
        let nodes = layout.nodes
        let first = metricsPort ?? layout.port + Self.metricsPortOffset
        guard (0...65536 - nodes.count).contains(first) else {
            throw AdminError("--metrics-port must be from 0 to \(65536 - nodes.count)")
        }
        guard first != 0 else { return nodes.map { _ in 0 } }
        guard abs(first - layout.port) >= nodes.count else {
            throw AdminError("the metrics ports overlap the nodes' ports; choose another --metrics-port")
        }
        // Held until all are chosen, so that the kernel gives none out twice.
        var listeners: [Int32] = []
        defer { for listener in listeners { close(listener) } }
        for (index, node) in nodes.enumerated() {
            do {
                listeners.append(
                    try Listener.tcp(host: node.host, port: UInt16(first + index), reusePort: false))
            } catch {
                guard metricsPort == nil else { throw AdminError("\(error); choose another --metrics-port") }
                listeners.append(try Listener.tcp(host: node.host, port: 0, reusePort: false))
            }
        }
        return listeners.map(Listener.port)
    }
}
