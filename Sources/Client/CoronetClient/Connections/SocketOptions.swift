import NIOCore
import NIOPosix

/// Names the TLS handler in a channel's pipeline.
let tlsHandlerName = "tls"

extension ClientBootstrap {
    /// Has the kernel end a connection whose peer has vanished. A command that blocks without a limit has no other way to notice.
    func detectingDeadPeer(after timeout: TimeAmount) -> ClientBootstrap {
        #if os(Linux)
            // NIO does not name these options.
            let keepIdle = ChannelOptions.tcpOption(NIOBSDSocket.Option(rawValue: 4))
            let keepInterval = ChannelOptions.tcpOption(NIOBSDSocket.Option(rawValue: 5))
            let userTimeout = ChannelOptions.tcpOption(NIOBSDSocket.Option(rawValue: 18))
            let millis: Int64 = Swift.min(Swift.max(timeout.nanoseconds / 1_000_000, 15_000), 1 << 30)
            return channelOption(keepIdle, value: 5).channelOption(keepInterval, value: 5)
                .channelOption(userTimeout, value: SocketOptionValue(millis))
        #else
            return self
        #endif
    }
}

extension Channel {
    /// After an ordinary close the kernel goes on sending what is queued. A write that has timed out would arrive when the
    /// network heals, and replace a newer value.
    func resetOnClose() {
        (self as? any SocketOptionProvider)?.setSoLinger(.init(l_onoff: 1, l_linger: 0))
            .whenFailure { self.pipeline.fireErrorCaught($0) }
    }

    /// Closes the socket at once, where TLS would wait for the peer's last alert. Call it on the event loop.
    func abort() {
        if let tls = try? pipeline.syncOperations.context(name: tlsHandlerName) {
            tls.close(promise: nil)
        } else {
            close(promise: nil)
        }
    }
}
