import CShims
import Glibc

/// Where a connected socket's ends are, in words. Asked of the kernel when somebody wants to know.
package enum SocketAddress {
    /// `127.0.0.1:6379`, `[::1]:6379`, or a path for a Unix socket.
    package static func peer(of descriptor: Int32) -> String { unsafe text(descriptor, coronet_peer_address) }

    /// Our end.
    package static func local(of descriptor: Int32) -> String {
        unsafe text(descriptor, coronet_local_address)
    }

    /// Whether the peer is this very machine.
    package static func isLoopback(peerOf descriptor: Int32) -> Bool {
        coronet_peer_is_loopback(descriptor) != 0
    }

    /// Whether there is still somebody at the other end.
    package static func hasPeer(_ descriptor: Int32) -> Bool { coronet_has_peer(descriptor) != 0 }

    /// Whether the peer has closed its side, or the connection is broken.
    package static func hasHungUp(_ descriptor: Int32) -> Bool {
        let readSideClosed: Int16 = 0x2000  // POLLRDHUP
        var asked = pollfd(fd: descriptor, events: readSideClosed, revents: 0)
        return unsafe poll(&asked, 1, 0) > 0
    }

    /// The address without the port: `127.0.0.1`, `::1`.
    package static func host(of address: String) -> String {
        guard let colon = address.lastIndex(of: ":") else { return "127.0.0.1" }
        var host = address[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        // An IPv4 client at an IPv6 socket.
        if host.hasPrefix("::ffff:"), host.contains(".") { host = host.dropFirst(7) }
        return String(host)
    }

    private static func text(
        _ descriptor: Int32, _ read: (Int32, UnsafeMutablePointer<CChar>?, Int) -> Int32
    ) -> String {
        unsafe String(unsafeUninitializedCapacity: 128) { bytes in
            // The shim writes at most the size it is told and says how much that was.
            unsafe bytes.withMemoryRebound(to: CChar.self) {
                Int(unsafe read(descriptor, $0.baseAddress, $0.count))
            }
        }
    }
}
