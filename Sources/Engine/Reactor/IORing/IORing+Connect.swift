import CShims
import Glibc

// A connection that we open: a socket whose first operation is CONNECT. It has a slot from the start, so that it can
// be closed before it is connected; then the connect is cancelled like any other operation in flight.
//
// The kernel reads the address when it takes the submission, in a later call than this one. So a copy lies where
// nobody moves it, held by the socket's entry (in the place of the send that there cannot be yet) until the connect ends.
extension IORing {
    /// Opens a connection; `.connected` or `.connectFailed` follows. Fails at once only for want of a descriptor.
    package mutating func connect(to address: RemoteAddress) throws(RemoteAddress.Failure) -> SocketID {
        if address.security != nil, secureSockets() == nil {
            throw RemoteAddress.Failure(address: address.description, errno: errno, reason: errorName(errno))
        }
        let descriptor = socket(
            address.family, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else {
            throw RemoteAddress.Failure(
                address: address.description, errno: errno, reason: errorName(errno))
        }
        if address.family != AF_UNIX {
            _ = coronet_set_socket_option(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, 1)
            if address.isNode {
                SocketOptions.prepareOutgoing(descriptor, deadAfterSeconds: address.deadAfterSeconds)
            }
        }
        if let source = address.source { Self.bindSource(source.storage, source.length, of: descriptor) }
        let socket = sockets.insert(descriptor)
        if let source = address.security, let secure {
            register(
                SecureSocket(
                    socket, source: source, listener: nil, host: address.host, peer: address.description),
                in: secure)
        }
        let copy = UnsafeMutablePointer<sockaddr_storage>.allocate(capacity: 1)
        unsafe copy.initialize(to: address.storage)
        unsafe sockets[socket.slot].unsent = UnsafeRawPointer(copy)
        sockets[socket.slot].flags.insert(.connecting)

        let entry = unsafe nextSubmission()
        unsafe copy.withMemoryRebound(to: sockaddr.self, capacity: 1) {
            unsafe io_uring_prep_connect(entry, descriptor, $0, address.length)
        }
        unsafe entry.pointee.user_data = Self.token(
            .connect, slot: socket.slot, generation: socket.generation)
        return socket
    }

    /// As in Redis, the kernel chooses if this host does not have the address, such as one that moves between hosts.
    private static func bindSource(_ storage: sockaddr_storage, _ length: UInt32, of descriptor: Int32) {
        // The port is chosen with the destination known, so it need not be free for all destinations.
        _ = coronet_set_socket_option(descriptor, Int32(IPPROTO_IP), IP_BIND_ADDRESS_NO_PORT, 1)
        unsafe withUnsafePointer(to: storage) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                _ = unsafe Glibc.bind(descriptor, $0, length)
            }
        }
    }

    /// The completion of a connect.
    mutating func connectEnded(
        _ slot: UInt32, _ generation: UInt32, _ result: Int32, _ events: inout EventBatch
    ) {
        guard sockets.holds(slot: slot, generation: generation) else {
            counters.staleCompletions &+= 1
            return
        }
        sockets.forgetAddress(slot: slot)
        if sockets[slot].flags.contains(.closing) {
            closeIfIdle(slot)
            return
        }
        let socket = SocketID(slot: slot, generation: generation)
        events.append(
            result < 0 ? Event(.connectFailed, socket, count: -result) : Event(.connected, socket))
    }
}

extension SocketTable {
    /// Frees the address of a connect that has ended.
    mutating func forgetAddress(slot: UInt32) {
        precondition(self[slot].flags.contains(.connecting), "a connect ends once")
        self[slot].flags.remove(.connecting)
        unsafe self[slot].unsent?.deallocate()
        unsafe self[slot].unsent = nil
    }
}
