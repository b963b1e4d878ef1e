import Configuration
import Glibc
import Hooks
import Reactor
import Service

/// The listening sockets of a node: its port on every core, each core's own port, the Unix socket. Main thread.
struct NodeListeners {
    /// A listening socket and the number by which its connections are told apart.
    struct Opened: Sendable {
        let number: Int
        let descriptor: Int32
    }

    /// Per core: its listeners.
    private var byCore: [[Opened]]
    /// The addresses that clients can connect to, for the banner.
    private(set) var endpoints: [String] = []
    /// The port of each core, a plain one unless there are only TLS ports; empty without `core-ports`.
    private(set) var corePorts: [UInt16] = []
    /// Addresses that were asked for and that this machine cannot have, with the reason.
    private(set) var missing: Set<String> = []
    private var unixPaths: [String] = []

    /// A listener that cannot be opened, and the directive that asks for it.
    struct Failure: Error {
        let directive: String
        let cause: Listener.Failure
    }

    /// Opens all of them.
    static func open(_ settings: Settings, coreCount: Int) throws(Failure) -> NodeListeners {
        var listeners = NodeListeners(coreCount: coreCount)
        var directive = "port"
        do throws(Listener.Failure) {
            if settings.port != 0 { try listeners.openMain(settings.port, isTLS: false, settings) }
            directive = "tls-port"
            if settings.tls.port != 0 { try listeners.openMain(settings.tls.port, isTLS: true, settings) }
            directive = settings.corePortBase == settings.port &+ 1 ? "core-ports" : "core-port-base"
            if settings.corePorts, settings.tls.allowsPlainCorePorts {
                listeners.corePorts = try listeners.openCorePorts(
                    from: settings.corePortBase, isTLS: false, settings)
            }
            directive = "tls-core-port-base"
            if settings.tls.corePortBase != 0 {
                let ports = try listeners.openCorePorts(
                    from: settings.tls.corePortBase, isTLS: true, settings)
                if listeners.corePorts.isEmpty { listeners.corePorts = ports }
            }
            directive = "cluster-port"
            if settings.cluster.isOn, let port = settings.cluster.busPort {
                try listeners.openBus(port, settings)
            }
            directive = "memcached-port"
            if settings.memcachedPort != 0 { try listeners.openMemcached(settings) }
            directive = "unixsocket"
            try listeners.openUnix(.unix, at: settings.unixSocket, mode: settings.unixSocketMode, settings)
            directive = "memcached-unixsocket"
            try listeners.openUnix(
                .memcachedUnix, at: settings.memcachedSocket, mode: settings.memcachedSocketMode, settings)
            return listeners
        } catch {
            listeners.close()
            // An address that is none, or not this machine's.
            let isAddress =
                ["port", "tls-port"].contains(directive) && [0, EADDRNOTAVAIL].contains(error.errno)
            throw Failure(directive: isAddress ? "bind" : directive, cause: error)
        }
    }

    private init(coreCount: Int) {
        byCore = Array(repeating: [], count: coreCount)
    }

    func listeners(of core: CoreID) -> [Opened] { byCore[core.index] }

    /// All listening TCP sockets for clients.
    var tcpListeners: [Int32] {
        byCore.joined().filter {
            [.main, .corePort, .memcached].contains(ListenerIndex(listener: $0.number))
        }.map(
            \.descriptor)
    }

    var tlsListenerCount: Int { byCore.joined().count { ListenerIndex.isTLS($0.number) } }

    /// Refuses new connections.
    func shut() { for listener in byCore.joined() { Listener.shut(listener.descriptor) } }

    func close() {
        for listener in byCore.joined() { _ = Glibc.close(listener.descriptor) }
        for path in unixPaths { _ = unsafe unlink(path) }
    }

    private mutating func openMain(_ port: UInt16, isTLS: Bool, _ settings: Settings) throws(Listener.Failure)
    {
        var opened = 0
        for address in settings.bind {
            do throws(Listener.Failure) {
                try openEverywhere(address.host, port, isTLS: isTLS, settings)
                opened += 1
            } catch {
                guard mayGoWithout(address, error) else { throw error }
            }
        }
        guard opened > 0 || settings.bind.isEmpty else {
            throw Listener.Failure(
                address: "port \(port)", errno: 0,
                reason: "this machine has none of the bind addresses")
        }
    }

    /// Whether the node starts without an address. Never if another process has the port: clients would reach that one.
    private mutating func mayGoWithout(_ address: Settings.BindAddress, _ failure: Listener.Failure) -> Bool {
        guard Self.mayGoWithout(address, errno: failure.errno) else { return false }
        if !address.isOptional { missing.insert("cannot listen on \(address.host): \(failure.reason)") }
        return true
    }

    static func mayGoWithout(_ address: Settings.BindAddress, errno: Int32) -> Bool {
        switch errno {
        case EAFNOSUPPORT, EPFNOSUPPORT, EPROTONOSUPPORT, ESOCKTNOSUPPORT, ENOPROTOOPT: return true
        case EADDRNOTAVAIL, 0: return address.isOptional
        default: return false
        }
    }

    /// One address on every core. The cores share the port, and would silently share it with another program too.
    private mutating func openEverywhere(_ host: String, _ port: UInt16, isTLS: Bool, _ settings: Settings)
        throws(Listener.Failure)
    {
        try requireFree(host, port)
        for core in byCore.indices {
            let descriptor = try listener(host, port, settings)
            try add(.main, descriptor, to: core, isTLS: isTLS)
        }
        endpoints.append((host.contains(":") ? "[\(host)]" : host) + ":\(port)" + (isTLS ? " (TLS)" : ""))
    }

    /// Throws if another program has the port. A node that was killed keeps its port until the kernel has taken its
    /// rings down, some milliseconds after the process is gone: so a port in use has half a second to become free.
    private func requireFree(_ host: String, _ port: UInt16) throws(Listener.Failure) {
        var attemptsLeft = 25
        while true {
            do throws(Listener.Failure) {
                return try Listener.requireFree(host: host, port: port)
            } catch {
                attemptsLeft -= 1
                guard error.errno == EADDRINUSE, attemptsLeft > 0 else { throw error }
                usleep(20_000)
            }
        }
    }

    private mutating func openCorePorts(from base: UInt16, isTLS: Bool, _ settings: Settings) throws(Listener
        .Failure) -> [UInt16]
    {
        var ports: [UInt16] = []
        for core in byCore.indices {
            guard let port = UInt16(exactly: Int(base) + core) else {
                throw Listener.Failure(
                    address: "core port \(Int(base) + core)", errno: 0,
                    reason: "the port is above 65535: lower \(isTLS ? "tls-" : "")core-port-base")
            }
            ports.append(port)
            for address in settings.bind {
                do throws(Listener.Failure) {
                    try requireFree(address.host, port)
                    try add(.corePort, try listener(address.host, port, settings), to: core, isTLS: isTLS)
                } catch {
                    guard mayGoWithout(address, error) else { throw error }
                }
            }
        }
        return ports
    }

    private mutating func openMemcached(_ settings: Settings) throws(Listener.Failure) {
        let (port, isTLS) = (settings.memcachedPort, settings.tls.coversMemcached)
        for address in settings.bind {
            let host = address.host
            do throws(Listener.Failure) {
                try requireFree(host, port)
                for core in byCore.indices {
                    try add(.memcached, try listener(host, port, settings), to: core, isTLS: isTLS)
                }
                endpoints.append(
                    "\(host.contains(":") ? "[\(host)]" : host):\(port) (memcached\(isTLS ? ", TLS" : ""))")
            } catch {
                guard mayGoWithout(address, error) else { throw error }
            }
        }
    }

    /// The cluster bus is served by the first core.
    private mutating func openBus(_ port: UInt16, _ settings: Settings) throws(Listener.Failure) {
        for address in settings.bind {
            do throws(Listener.Failure) {
                try requireFree(address.host, port)
                try add(
                    .bus, try listener(address.host, port, settings), to: 0, isTLS: settings.tls.coversCluster
                )
            } catch {
                guard mayGoWithout(address, error) else { throw error }
            }
        }
    }

    /// A Unix socket is served by the first core: its queue cannot be shared. An empty path stands for none.
    private mutating func openUnix(_ kind: ListenerIndex, at path: String, mode: UInt32, _ settings: Settings)
        throws(Listener.Failure)
    {
        guard !path.isEmpty else { return }
        let descriptor = try Listener.unix(
            path: path, backlog: settings.tcpBacklog, permissions: mode == 0 ? nil : mode)
        try add(kind, descriptor, to: 0)
        unixPaths.append(path)
        endpoints.append(path + (kind.isMemcached ? " (memcached)" : ""))
    }

    private mutating func add(
        _ kind: ListenerIndex, _ descriptor: Int32, to core: Int, isTLS: Bool = false
    ) throws(Listener.Failure) {
        let number = kind.listener(
            address: byCore[core].count {
                ListenerIndex(listener: $0.number) == kind && ListenerIndex.isTLS($0.number) == isTLS
            })
        guard number < ListenerIndex.firstTLS else {
            throw Listener.Failure(
                address: "bind", errno: 0,
                reason:
                    "a node listens on \(ListenerIndex.firstTLS / ListenerIndex.kindCount) addresses at most")
        }
        byCore[core].append(
            Opened(number: number + (isTLS ? ListenerIndex.firstTLS : 0), descriptor: descriptor))
    }

    private func listener(
        _ host: String, _ port: UInt16, _ settings: Settings
    ) throws(Listener.Failure) -> Int32 {
        try Listener.tcp(
            host: host, port: port, backlog: settings.tcpBacklog, reusePort: true,
            keepAliveSeconds: settings.tcpKeepaliveSeconds)
    }
}
