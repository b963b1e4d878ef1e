import COpenSSL
import Reactor
import Wire

/// One TLS connection. OpenSSL reads and writes a `MemoryTransport`; the owner moves the bytes.
@safe package final class TLSSession: SecureChannel {
    /// A peer that provokes alerts and never reads them is cut off at this many unsent bytes.
    private static let alertBytesMax = 1 << 20

    private let context: TLSContext
    private let host: String
    // Unsafe because OpenSSL owns it. Made by the first handshake step, and so not on a core.
    private var handle: OpaquePointer?
    private var hasFailed = false
    private var isFirstByteChecked = false

    // Unsafe because OpenSSL's callbacks reach it too, during calls of this object. Owned, and freed after the handle.
    private let transport: UnsafeMutablePointer<MemoryTransport>

    /// - Parameter host: For a client, the server's name or address.
    package init(_ context: TLSContext, host: String? = nil) {
        self.context = context
        self.host = host ?? ""
        unsafe transport = .allocate(capacity: 1)
        unsafe transport.initialize(to: MemoryTransport())
    }

    deinit {
        unsafe SSL_free(handle)
        unsafe transport.deinitialize(count: 1)
        unsafe transport.deallocate()
    }

    package func feed(_ ciphertext: RawSpan) { unsafe transport.pointee.feed(ciphertext) }

    // MARK: Handshake

    package func handshake() -> HandshakeStep {
        if !isFirstByteChecked, let first = unsafe transport.pointee.firstByte {
            isFirstByteChecked = true
            // The record types of an alert and of a handshake message.
            guard [21, 22].contains(first) else {
                hasFailed = true
                return .failed(
                    context.role == .server
                        ? "plain text on a TLS port"
                        : "the server answered in plain text; is this a TLS port?")
            }
        }
        defer { ERR_clear_error() }
        guard unsafe handle != nil || begin() else { return .failed(failure()) }
        let result = unsafe SSL_do_handshake(handle)
        if result == 1 { return .done }
        return unsafe SSL_get_error(handle, result) == SSL_ERROR_WANT_READ ? .needsInput : .failed(failure())
    }

    /// At the start, and after a request for another key share. Not later in TLS 1.2, where the client's next message may be an alert
    /// worth logging.
    package var owesHandshake: Bool {
        guard let handle = unsafe handle else { return true }
        var unused: UInt8 = 0
        return unsafe SSL_version(handle) == TLS1_3_VERSION && SSL_get_finished(handle, &unused, 0) == 0
    }

    package var peerNames: CertificateNames? {
        guard let handle = unsafe handle, let certificate = unsafe SSL_get0_peer_certificate(handle),
            unsafe SSL_get_verify_result(handle) == X509_V_OK
        else { return nil }
        return unsafe CertificateNames(of: certificate)
    }

    private func begin() -> Bool {
        unsafe handle = SSL_new(context.handle)
        guard unsafe handle != nil, let bio = unsafe MemoryTransport.method.flatMap({ unsafe BIO_new($0) })
        else {
            return false
        }
        unsafe BIO_set_data(bio, transport)
        unsafe BIO_set_init(bio, 1)
        unsafe SSL_set_bio(handle, bio, bio)
        if context.role == .server {
            unsafe SSL_set_accept_state(handle)
            return true
        }
        unsafe SSL_set_connect_state(handle)
        return nameServer()
    }

    private func nameServer() -> Bool {
        let options = context.options
        let name = options.serverName.isEmpty ? host : options.serverName
        let isAddress = RemoteAddress.isNumeric(name)
        if !isAddress, !name.isEmpty {
            let result = unsafe name.withCString {
                unsafe SSL_ctrl(
                    handle, SSL_CTRL_SET_TLSEXT_HOSTNAME, Int(TLSEXT_NAMETYPE_host_name),
                    UnsafeMutableRawPointer(mutating: $0))
            }
            guard result == 1 else { return false }
        }
        // Anybody can get a certificate from a public authority, so there the name is all that identifies the server.
        guard options.verification != .no, options.verifiesHost || !options.hasAuthority else { return true }
        if isAddress { return unsafe X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(handle), name) == 1 }
        return unsafe !name.isEmpty && SSL_set1_host(handle, name) == 1
    }

    /// The cause of the call that has just failed.
    private func failure() -> String {
        hasFailed = true
        guard ERR_peek_error() != 0 else { return "the peer closed the connection" }
        let cause = OpenSSL.takeError()
        let verdict = unsafe handle.map { unsafe SSL_get_verify_result($0) } ?? Int(X509_V_OK)
        guard verdict != X509_V_OK, context.options.verification != .no else { return cause }
        return "\(cause): \(context.explanation(of: verdict))"
    }

    // MARK: Data

    package func read(into buffer: UnsafeMutableRawBufferPointer) -> (count: Int, rest: ChannelInput) {
        let handle = unsafe handle
        var count = 0
        while unsafe transport.pointee.hasInput || SSL_has_pending(handle) == 1 {
            guard count < buffer.count, let start = buffer.baseAddress else { return (count, .more) }
            let result = unsafe SSL_read(handle, start + count, Int32(clamping: buffer.count - count))
            if result > 0 {
                count += Int(result)
                continue
            }
            let error = unsafe SSL_get_error(handle, result)
            if error == SSL_ERROR_WANT_READ { break }
            return (count, error == SSL_ERROR_ZERO_RETURN ? .ended : .failed(failure()))
        }
        unsafe transport.pointee.trimInput()
        let unsent = unsafe transport.pointee.output.count
        if unsent == 0 { return (count, .drained) }
        guard unsent <= Self.alertBytesMax else {
            hasFailed = true
            return (count, .failed("the peer does not read its alerts"))
        }
        return (count, .answered)
    }

    package func write(_ plaintext: UnsafeRawBufferPointer) -> String? {
        guard !hasFailed else { return "the connection has failed" }
        // A record of 16 KiB grows by less than 128 bytes.
        unsafe transport.pointee.output.reserve(plaintext.count + plaintext.count >> 7 + 128)
        var written = 0
        return unsafe SSL_write_ex(handle, plaintext.baseAddress, plaintext.count, &written) == 1
            ? nil : failure()
    }

    package func takeOutput() -> UnsafeRawBufferPointer { unsafe transport.pointee.takeOutput() }

    package func trim() { unsafe transport.pointee.trimOutput() }

    package func shutDown() {
        if !hasFailed, unsafe handle != nil, unsafe SSL_shutdown(handle) < 0 { ERR_clear_error() }
    }
}
