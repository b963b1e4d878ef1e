import Glibc
import Logging
import Reactor
import Service

/// A listening socket for clients.
struct ProxyListener {
    let descriptor: Int32
    let isMemcached: Bool
    var isTLS = false
    var isUnix = false
    /// Other threads accept from it too.
    var isShared = false

    static let backlog: Int32 = 4096
}

// While the proxy restarts, systemd holds its sockets, and new connections wait in them. A socket unit passes its own sockets. Without
// one, the proxy makes a socket for each thread, leaves it in the service's file descriptor store, and gets it back at the next start.
extension ProxyListener {
    private struct Failure: Error, CustomStringConvertible { let description: String }

    private static let storedPrefix = "coronet-proxy/"

    /// The listeners of each thread.
    static func open(_ options: ProxyOptions, threadCount: Int, log: Logger) throws -> [[ProxyListener]] {
        let manager = ServiceManager()
        defer { manager?.close() }
        func tell(_ lines: [String], passing descriptor: Int32? = nil) {
            if let problem = manager?.tell(lines, passing: descriptor) {
                log.warning("cannot notify systemd: \(problem)")
            }
        }
        let ports = [options.port, options.tlsPort ?? 0, options.memcachedPort ?? 0].filter { $0 != 0 }
        let passed = ServiceManager.passedDescriptors()
        let units = try unitSockets(
            passed.filter { !$0.name.hasPrefix(storedPrefix) }.map(\.descriptor), on: ports)
        let own = ports.filter { units[$0] == nil }.flatMap { port in
            options.bind.map { (host: $0, port: port) }
        }

        // Those of other options would keep clients waiting for ever, or an address in use.
        for (descriptor, name) in passed
        where name.hasPrefix(storedPrefix) && !own.map(storedName).contains(name) {
            tell(["FDSTOREREMOVE=1", "FDNAME=\(name)"])
            Listener.shut(descriptor)
            close(descriptor)
        }

        var threads = [[ProxyListener]](repeating: [], count: threadCount)
        func add(_ descriptor: Int32, port: UInt16, to thread: Int, isShared: Bool) {
            let isMemcached = port == options.memcachedPort
            threads[thread].append(
                ProxyListener(
                    descriptor: descriptor, isMemcached: isMemcached,
                    isTLS: isMemcached ? options.isMemcachedTLS : port == options.tlsPort, isShared: isShared)
            )
        }
        for (port, descriptors) in units {
            for descriptor in descriptors {
                for thread in threads.indices {
                    add(descriptor, port: port, to: thread, isShared: threadCount > 1)
                }
            }
        }
        for (host, port) in own {
            let name = storedName(host: host, port: port)
            var descriptors = passed.filter { $0.name == name }.map(\.descriptor)
            // SO_REUSEPORT alone would silently share the port with another server.
            if descriptors.isEmpty { try Listener.requireFree(host: host, port: port) }
            for descriptor in descriptors where Listener.adopt(descriptor, backlog: backlog) != port {
                throw Failure(
                    description:
                        "the socket \(name) from systemd does not listen; stop the service and start it")
            }
            while descriptors.count < threadCount {
                descriptors.append(try Listener.tcp(host: host, port: port, backlog: backlog))
                tell(["FDSTORE=1", "FDNAME=\(name)"], passing: descriptors.last)
            }
            for (index, descriptor) in descriptors.enumerated() {
                add(descriptor, port: port, to: index % threadCount, isShared: false)
            }
        }
        if let path = options.memcachedSocket {
            let descriptor = try Listener.unix(
                path: path, backlog: backlog, permissions: options.memcachedSocketMode)
            for thread in threads.indices {
                threads[thread].append(
                    ProxyListener(
                        descriptor: descriptor, isMemcached: true, isUnix: true, isShared: threadCount > 1))
            }
        }
        guard threads[0].count <= Listeners.limit else {
            throw Failure(description: "a thread cannot listen on more than \(Listeners.limit) sockets")
        }
        return threads
    }

    /// By port.
    private static func unitSockets(_ descriptors: [Int32], on ports: [UInt16]) throws -> [UInt16: [Int32]] {
        try Dictionary(grouping: descriptors) { descriptor in
            guard let port = Listener.adopt(descriptor, backlog: backlog), ports.contains(port) else {
                throw Failure(
                    description:
                        "descriptor \(descriptor) of LISTEN_FDS is no TCP listener on --port, --tls-port or --memcached-port"
                )
            }
            return port
        }
    }

    /// A name may not have a colon.
    private static func storedName(host: String, port: UInt16) -> String {
        "\(storedPrefix)\(port)/\(String(host.prefix(200).map { $0 == ":" ? "_" : $0 }))"
    }
}
