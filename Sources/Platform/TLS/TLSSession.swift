import COpenSSL
import Reactor
import Wire

/// One TLS connection. OpenSSL reads `input` and writes `output` through a BIO in memory; the owner moves the bytes.
@safe package final class TLSSession: SecureChannel {
    /// Buffers larger than this are freed once they are empty.
    private static let keptBytesMax = 64 << 10
    /// A peer that provokes alerts and never reads them is cut off at this many unsent bytes.
    private static let alertBytesMax = 1 << 20

    private let context: TLSContext
    private let host: String
    // Unsafe because OpenSSL owns it. Made by the first handshake step, and so not on a core.
    private var handle: OpaquePointer?
    private var hasFailed = false
    private var isFirstByteChecked = false

    private var input = ByteBuffer()
    private var inputOffset = 0
    private var output = ByteBuffer()
    private var taken = ByteBuffer()

    /// - Parameter host: For a client, the server's name or address.
    package init(_ context: TLSContext, host: String? = nil) {
        self.context = context
        self.host = host ?? ""
    }

    deinit { unsafe SSL_free(handle) }

    package func feed(_ ciphertext: RawSpan) {
        if inputOffset > 0 { input.removePrefix(inputOffset) }
        inputOffset = 0
        input.append(ciphertext)
    }

    // MARK: Handshake

    package func handshake() -> HandshakeStep {
        if !isFirstByteChecked, !input.isEmpty {
            isFirstByteChecked = true
            // The record types of an alert and of a handshake message.
            guard [21, 22].contains(input.bytes.byte(at: 0)) else {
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

    private func begin() -> Bool {
        unsafe handle = SSL_new(context.handle)
        guard unsafe handle != nil, let bio = unsafe Self.method.flatMap({ unsafe BIO_new($0) }) else {
            return false
        }
        // The BIO goes with the handle, and so before this object.
        unsafe BIO_set_data(bio, Unmanaged.passUnretained(self).toOpaque())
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
        return "\(cause): \(unsafe String(cString: X509_verify_cert_error_string(verdict)))"
    }

    // MARK: Data

    package func read(into buffer: UnsafeMutableRawBufferPointer) -> (count: Int, rest: ChannelInput) {
        var count = 0
        while unsafe inputOffset < input.count || SSL_has_pending(handle) == 1 {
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
        if input.capacity > Self.keptBytesMax {
            input = ByteBuffer()
            inputOffset = 0
        }
        guard output.count <= Self.alertBytesMax else {
            hasFailed = true
            return (count, .failed("the peer does not read its alerts"))
        }
        return (count, .drained)
    }

    package func write(_ plaintext: UnsafeRawBufferPointer) -> String? {
        guard !hasFailed else { return "the connection has failed" }
        // A record of 16 KiB grows by less than 128 bytes.
        output.reserve(plaintext.count + plaintext.count >> 7 + 128)
        var written = 0
        return unsafe SSL_write_ex(handle, plaintext.baseAddress, plaintext.count, &written) == 1
            ? nil : failure()
    }

    package func takeOutput() -> UnsafeRawBufferPointer {
        taken.removeAll()
        swap(&taken, &output)
        return unsafe taken.unsafeBytes
    }

    package func trim() {
        if taken.capacity > Self.keptBytesMax { taken = ByteBuffer() }
        if output.capacity > Self.keptBytesMax, output.isEmpty { output = ByteBuffer() }
    }

    package func shutDown() {
        if !hasFailed, unsafe handle != nil, unsafe SSL_shutdown(handle) < 0 { ERR_clear_error() }
    }

    // MARK: The BIO

    /// Unlike `BIO_s_mem`, it writes straight into the buffer that is sent, and its memory can be given back.
    /// Unsafe because it is OpenSSL's; it is never changed or freed.
    nonisolated(unsafe) private static let method: OpaquePointer? = {
        guard let method = unsafe BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "coronet") else {
            return nil
        }
        unsafe BIO_meth_set_read(method) { bio, bytes, count in
            let session = unsafe Unmanaged<TLSSession>.fromOpaque(BIO_get_data(bio)).takeUnretainedValue()
            let given = unsafe session.giveInput(
                UnsafeMutableRawBufferPointer(start: bytes, count: Int(count)))
            unsafe BIO_clear_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY)
            if given > 0 { return Int32(given) }
            unsafe BIO_set_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY)
            return -1
        }
        unsafe BIO_meth_set_write(method) { bio, bytes, count in
            let session = unsafe Unmanaged<TLSSession>.fromOpaque(BIO_get_data(bio)).takeUnretainedValue()
            session.output.append(unsafe UnsafeRawBufferPointer(start: bytes, count: Int(count)).bytes)
            return count
        }
        unsafe BIO_meth_set_ctrl(method) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        return unsafe method
    }()

    private func giveInput(_ buffer: UnsafeMutableRawBufferPointer) -> Int {
        let count = min(buffer.count, input.count - inputOffset)
        guard count > 0 else { return 0 }
        unsafe buffer.copyMemory(
            from: UnsafeRawBufferPointer(rebasing: input.unsafeBytes[inputOffset..<inputOffset + count]))
        inputOffset += count
        return count
    }
}
