import NIOCore

#if ClientTLS
    import NIOSSL

    /// TLS for one client's connections.
    struct TLSLayer {
        private let context: Result<NIOSSLContext, any Error>
        private let serverName: String?

        /// Nil if TLS is off.
        init?(_ configuration: ClientConfiguration) {
            guard let settings = configuration.tls else { return nil }
            context = Result { try NIOSSLContext(configuration: settings) }
            serverName = configuration.tlsServerName
        }

        func add(to channel: any Channel, host: String) throws {
            let name = serverName ?? host
            // Without a name, NIOSSL matches the certificate against the peer's address.
            let isAddress = (try? SocketAddress(ipAddress: name, port: 0)) != nil
            try channel.pipeline.syncOperations.addHandler(
                NIOSSLClientHandler(context: context.get(), serverHostname: isAddress ? nil : name),
                name: tlsHandlerName)
        }

        /// Whether an error comes from certificates or settings, so that trying again will not help.
        static func isRefusal(_ error: any Error) -> Bool {
            switch error {
            case NIOSSLError.handshakeFailed(.sslError(let stack)): !stack.contains(.eofDuringHandshake)
            case NIOSSLError.handshakeFailed, NIOSSLError.uncleanShutdown: false
            default: error is NIOSSLError || error is NIOSSLExtraError || error is BoringSSLError
            }
        }
    }
#else
    /// Without the package trait `ClientTLS` there is no setting for TLS, and BoringSSL is not compiled.
    struct TLSLayer {
        init?(_ configuration: ClientConfiguration) { return nil }

        func add(to channel: any Channel, host: String) throws {}

        static func isRefusal(_ error: any Error) -> Bool { false }
    }
#endif
