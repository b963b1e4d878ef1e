import CShims
import Glibc

/// Where to connect to: an address of the network, looked up once, or the path of a Unix socket. A value; any thread may keep it.
package struct RemoteAddress: Equatable, Hashable, Sendable, CustomStringConvertible {
    /// Why there is no address, or no connection to it.
    package struct Failure: Error, CustomStringConvertible, Sendable {
        /// What was asked for: `127.0.0.1:6379`.
        package var address: String
        /// The errno value, or 0 if the name could not be resolved.
        package var errno: Int32
        /// In words.
        package var reason: String

        /// Address and reason in one line.
        package var description: String { "cannot connect to \(address): \(reason)" }
    }

    /// As it was asked for, `host:port` or `[host]:port` or a path.
    package let description: String
    /// The structure that connect(2) takes, and how much of it counts.
    let storage: sockaddr_storage
    let length: UInt32

    /// The name or numeric address that was asked for; empty for a Unix socket.
    let host: String
    /// Encrypts connections to this address.
    package var security: (any ChannelSource)?
    /// Connections to it carry commands, and get `SocketOptions.prepareOutgoing`. Others deliver what was sent before a close.
    package var isNode = false
    package var deadAfterSeconds: Int?
    /// The local address of connections to it; nil leaves that to the kernel.
    private(set) var source: (storage: sockaddr_storage, length: UInt32)?

    /// An address of the other family cannot be the source, and is passed over.
    package mutating func connect(from local: RemoteAddress) {
        if local.family == family { source = (local.storage, local.length) }
    }

    /// The IPv4 or IPv6 address that the name stood for.
    package var numericHost: String? {
        var (storage, name) = (storage, [CChar](repeating: 0, count: 64))
        let status = unsafe withUnsafePointer(to: &storage) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe getnameinfo($0, length, &name, 64, nil, 0, NI_NUMERICHOST)
            }
        }
        guard status == 0 else { return nil }
        return String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    var family: Int32 { Int32(storage.ss_family) }

    /// By the name asked for: what the resolver said for it does not change within a run.
    package static func == (left: RemoteAddress, right: RemoteAddress) -> Bool {
        left.description == right.description
    }

    /// By the name asked for.
    package func hash(into hasher: inout Hasher) { hasher.combine(description) }

    /// Whether a host is an IPv4 or IPv6 address, which needs no resolver.
    package static func isNumeric(_ host: String) -> Bool {
        var address = in6_addr()
        // Safe: either family's address fits the structure.
        return unsafe inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1
    }

    /// The Unix socket at a path. Whether there is one, connecting says.
    package init(path: String) throws(Failure) {
        guard path.utf8.count <= coronet_unix_path_limit() else {
            throw Failure(address: path, errno: ENAMETOOLONG, reason: errorName(ENAMETOOLONG))
        }
        var storage = sockaddr_storage()
        length = unsafe coronet_unix_address(path, &storage)
        self.storage = storage
        description = path
        host = ""
    }

    /// The TCP address of a numeric address or a host name; of several the one that `Listener.tcp` takes. Asks the resolver, so it may block.
    package init(host: String, port: UInt16) throws(Failure) {
        let name = host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        unsafe hints.ai_flags = AI_NUMERICSERV
        var list: UnsafeMutablePointer<addrinfo>?
        unsafe hints.ai_family = AF_INET
        var resolved = unsafe getaddrinfo(host, "\(port)", &hints, &list)
        if resolved != 0 {
            unsafe hints.ai_family = AF_INET6
            resolved = unsafe getaddrinfo(host, "\(port)", &hints, &list)
        }
        guard resolved == 0, let found = unsafe list else {
            throw Failure(address: name, errno: 0, reason: unsafe String(cString: gai_strerror(resolved)))
        }
        defer { unsafe freeaddrinfo(found) }
        var storage = sockaddr_storage()
        let length = unsafe min(Int(found.pointee.ai_addrlen), MemoryLayout<sockaddr_storage>.size)
        // Safe: the resolver's structure is `ai_addrlen` bytes long, and the storage holds any of them.
        unsafe withUnsafeMutableBytes(of: &storage) { bytes in
            unsafe bytes.copyMemory(
                from: UnsafeRawBufferPointer(start: found.pointee.ai_addr, count: length))
        }
        description = name
        self.host = host
        self.storage = storage
        self.length = UInt32(length)
    }
}
