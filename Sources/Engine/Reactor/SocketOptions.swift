import CShims
import Glibc

/// Options of connected sockets. The links of a node, the proxy and the operator's tools all connect with `prepareOutgoing`.
package enum SocketOptions {
    /// Makes closing the socket reset the connection, and has the kernel look for a dead peer.
    ///
    /// After an ordinary close the kernel goes on sending what is queued, for minutes. A write that its sender has given up
    /// would arrive when the network heals, and replace a newer value. The option is set at the start, so that it also holds
    /// when the process is killed.
    ///
    /// - Parameter deadAfterSeconds: The connection fails once the peer's kernel has acknowledged nothing for so long. With nil an
    ///   idle one fails after a minute, and the owner must limit its wait for replies.
    package static func prepareOutgoing(_ descriptor: Int32, deadAfterSeconds: Int? = nil) {
        setResetOnClose(descriptor, true)
        let tcp = Int32(IPPROTO_TCP)
        let probeSeconds = Int32(deadAfterSeconds.map { min(max($0 / 3, 1), 5) } ?? 15)
        _ = coronet_set_socket_option(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1)
        _ = coronet_set_socket_option(descriptor, tcp, TCP_KEEPIDLE, probeSeconds)
        _ = coronet_set_socket_option(descriptor, tcp, TCP_KEEPINTVL, probeSeconds)
        _ = coronet_set_socket_option(descriptor, tcp, TCP_KEEPCNT, 3)
        guard let deadAfterSeconds else { return }
        // This replaces the count of probes. It also covers unacknowledged bytes, during which there are none.
        _ = coronet_set_socket_option(
            descriptor, tcp, TCP_USER_TIMEOUT, Int32(clamping: deadAfterSeconds * 1000))
    }

    /// Turn it off only when every request has been answered.
    package static func setResetOnClose(_ descriptor: Int32, _ resets: Bool) {
        var option = linger(l_onoff: resets ? 1 : 0, l_linger: 0)
        // Safe: the structure is read during the call.
        _ = unsafe setsockopt(
            descriptor, SOL_SOCKET, SO_LINGER, &option, socklen_t(MemoryLayout<linger>.size))
    }

    /// Bytes that the kernel has received and not handed over; 0 if it does not tell.
    package static func unreadBytes(of descriptor: Int32) -> Int {
        var count: Int32 = 0
        // Safe: the call fills one integer.
        return unsafe ioctl(descriptor, UInt(FIONREAD), &count) == 0 ? Int(count) : 0
    }
}
