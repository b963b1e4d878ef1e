import CShims
import Glibc

/// Makes listening sockets, before there is any ring; shuts and opens them, beside the rings that listen.
package enum Listener {
    /// Why an address cannot be listened on.
    package struct Failure: Error, CustomStringConvertible, Sendable {
        /// What was asked for: `127.0.0.1:6379` or a path.
        package var address: String
        /// The errno value, or 0 if the address could not be resolved.
        package var errno: Int32
        /// In words.
        package var reason: String

        /// A failure to listen on `address`.
        package init(address: String, errno: Int32, reason: String) {
            self.address = address
            self.errno = errno
            self.reason = reason
        }

        /// Address and reason in one line.
        package var description: String { "cannot listen on \(address): \(reason)" }
    }

    /// A TCP listener on a numeric address, or the IPv4 address of a host name.
    ///
    /// - Parameters:
    ///   - reusePort: several cores may listen on the same port, each with its own queue; the kernel spreads
    ///     connections over them.
    ///   - keepAliveSeconds: idle time before the kernel probes a silent peer, 0 for never.
    ///
    /// TCP_NODELAY and keep-alive are set on the listener: Linux hands both down to each accepted socket,
    /// which saves a system call a connection.
    package static func tcp(
        host: String, port: UInt16, backlog: Int32 = 511, reusePort: Bool = true,
        keepAliveSeconds: Int32 = 300
    ) throws(Failure) -> Int32 {
        let descriptor = try bound(host: host, port: port, reusePort: reusePort)
        setUp(descriptor, keepAliveSeconds: keepAliveSeconds)
        guard Glibc.listen(descriptor, backlog) == 0 else {
            let failed = failure(name(host: host, port: port), errno)
            _ = close(descriptor)
            throw failed
        }
        return descriptor
    }

    /// Throws if the address cannot be had, or another socket has the port, even one that would share it.
    /// It does not listen: a client that came meanwhile would be connected and then reset.
    package static func requireFree(host: String, port: UInt16) throws(Failure) {
        _ = close(try bound(host: host, port: port, reusePort: false))
    }

    private static func name(host: String, port: UInt16) -> String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    private static func bound(host: String, port: UInt16, reusePort: Bool) throws(Failure) -> Int32 {
        let name = name(host: host, port: port)
        var hints = unsafe addrinfo()
        // As Redis: a name stands for its IPv4 address, whichever the system would prefer.
        unsafe hints.ai_family = host.contains(":") ? AF_INET6 : AF_INET
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        unsafe hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV
        var list: UnsafeMutablePointer<addrinfo>?
        let resolved = unsafe getaddrinfo(host, "\(port)", &hints, &list)
        guard resolved == 0, let address = unsafe list else {
            throw Failure(address: name, errno: 0, reason: unsafe String(cString: gai_strerror(resolved)))
        }
        defer { unsafe freeaddrinfo(address) }
        let family = unsafe address.pointee.ai_family
        let descriptor = socket(family, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw failure(name, errno) }
        _ = coronet_set_socket_option(descriptor, SOL_SOCKET, SO_REUSEADDR, 1)
        if reusePort { _ = coronet_set_socket_option(descriptor, SOL_SOCKET, SO_REUSEPORT, 1) }
        // An IPv6 listener leaves IPv4 to its own.
        if family == AF_INET6 {
            _ = coronet_set_socket_option(descriptor, Int32(IPPROTO_IPV6), IPV6_V6ONLY, 1)
        }
        guard unsafe bind(descriptor, address.pointee.ai_addr, address.pointee.ai_addrlen) == 0 else {
            let failed = failure(name, errno)
            _ = close(descriptor)
            throw failed
        }
        return descriptor
    }

    private static func setUp(_ descriptor: Int32, keepAliveSeconds: Int32) {
        _ = coronet_set_socket_option(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, 1)
        keepAlive(descriptor, seconds: keepAliveSeconds)
    }

    /// Gives a socket that another program has made the options of `tcp`. Returns its port, or nil if it is no TCP listener.
    package static func adopt(_ descriptor: Int32, backlog: Int32) -> UInt16? {
        guard isListening(descriptor),
            coronet_set_socket_option(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, 1) != 0,
            Glibc.listen(descriptor, backlog) == 0
        else { return nil }
        setUp(descriptor, keepAliveSeconds: 300)
        return port(of: descriptor)
    }

    /// From now on the kernel refuses whoever connects, and whoever was not accepted yet. A ring that listens needs not be told.
    /// One that is shut already is left alone: it would hand a second shutdown down to each socket that it accepts once it is
    /// open again.
    package static func shut(_ descriptor: Int32) {
        if isListening(descriptor) { _ = Glibc.shutdown(descriptor, Int32(SHUT_RDWR)) }
    }

    /// Keeps other programs from binding the port of a TCP listener that was shut, until it is closed.
    package static func reservePort(_ descriptor: Int32) {
        _ = coronet_set_socket_option(descriptor, SOL_SOCKET, SO_REUSEADDR, 0)
    }

    static func isListening(_ descriptor: Int32) -> Bool {
        var value: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        let failure = unsafe getsockopt(descriptor, SOL_SOCKET, SO_ACCEPTCONN, &value, &size)
        return failure == 0 && value != 0
    }

    /// A TCP listener that was shut listens again. A Unix socket cannot.
    package static func reopen(_ descriptor: Int32, backlog: Int32 = 511) throws(Failure) {
        _ = coronet_set_socket_option(descriptor, SOL_SOCKET, SO_REUSEADDR, 1)
        guard Glibc.listen(descriptor, backlog) == 0 else {
            throw failure("port \(port(of: descriptor))", errno)
        }
    }

    /// When the kernel probes silent peers of those that the listener accepts from now on; 0: never.
    package static func keepAlive(_ descriptor: Int32, seconds: Int32) {
        _ = coronet_set_socket_option(descriptor, SOL_SOCKET, SO_KEEPALIVE, seconds > 0 ? 1 : 0)
        guard seconds > 0 else { return }
        let tcp = Int32(IPPROTO_TCP)
        _ = coronet_set_socket_option(descriptor, tcp, TCP_KEEPIDLE, seconds)
        _ = coronet_set_socket_option(descriptor, tcp, TCP_KEEPINTVL, max(1, seconds / 3))
        _ = coronet_set_socket_option(descriptor, tcp, TCP_KEEPCNT, 3)
    }

    /// A Unix socket listener. A socket file that is left over at `path` is replaced; anything else is not.
    package static func unix(path: String, backlog: Int32 = 511, permissions: UInt32? = nil) throws(Failure)
        -> Int32
    {
        guard path.utf8.count <= coronet_unix_path_limit() else { throw failure(path, ENAMETOOLONG) }
        let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw failure(path, errno) }
        var found = stat()
        if unsafe lstat(path, &found) == 0 && found.st_mode & S_IFMT == S_IFSOCK { unsafe _ = unlink(path) }
        guard unsafe coronet_bind_unix(descriptor, path) == 0,
            permissions.map({ unsafe chmod(path, $0) == 0 }) ?? true,
            Glibc.listen(descriptor, backlog) == 0
        else {
            let failed = failure(path, errno)
            _ = close(descriptor)
            throw failed
        }
        return descriptor
    }

    /// The port that a TCP listener got when it asked for port 0.
    package static func port(of descriptor: Int32) -> UInt16 {
        var address = sockaddr_in6()
        var size = socklen_t(MemoryLayout<sockaddr_in6>.size)
        let found = unsafe withUnsafeMutablePointer(to: &address) { address in
            unsafe address.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe getsockname(descriptor, $0, &size)
            }
        }
        // The port has the same place in the addresses of both families.
        return found == 0 ? UInt16(bigEndian: address.sin6_port) : 0
    }

    private static func failure(_ address: String, _ errno: Int32) -> Failure {
        Failure(address: address, errno: errno, reason: errorName(errno))
    }
}
