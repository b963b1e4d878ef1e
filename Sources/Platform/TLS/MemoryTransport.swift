import COpenSSL
import Wire

/// The ciphertext of one TLS connection, on its way to and from OpenSSL. Unlike `BIO_s_mem`, it writes straight into the buffer that is
/// sent, and its memory can be given back.
struct MemoryTransport: ~Copyable {
    /// Buffers larger than this are freed once they are empty.
    private static var keptBytesMax: Int { 64 << 10 }

    private var input = ByteBuffer()
    private var inputOffset = 0
    var output = ByteBuffer()
    private var taken = ByteBuffer()

    init() {}

    var hasInput: Bool { inputOffset < input.count }
    var firstByte: UInt8? { input.isEmpty ? nil : input.bytes.byte(at: 0) }

    mutating func feed(_ ciphertext: RawSpan) {
        if inputOffset > 0 { input.removePrefix(inputOffset) }
        inputOffset = 0
        input.append(ciphertext)
    }

    /// All input has been read.
    mutating func trimInput() {
        guard input.capacity > Self.keptBytesMax else { return }
        input = ByteBuffer()
        inputOffset = 0
    }

    /// The output since the last call. It stays in place until the next call or `trimOutput`.
    mutating func takeOutput() -> UnsafeRawBufferPointer {
        taken.removeAll()
        if !output.isEmpty { swap(&taken, &output) }
        return unsafe taken.unsafeBytes
    }

    mutating func trimOutput() {
        // One buffer is enough while nothing is in flight.
        if output.isEmpty, taken.capacity > output.capacity {
            taken.removeAll()
            swap(&taken, &output)
        }
        taken = ByteBuffer()
        if output.capacity > Self.keptBytesMax, output.isEmpty { output = ByteBuffer() }
    }

    private mutating func giveInput(_ buffer: UnsafeMutableRawBufferPointer) -> Int {
        let count = min(buffer.count, input.count - inputOffset)
        guard count > 0 else { return 0 }
        unsafe buffer.copyMemory(
            from: UnsafeRawBufferPointer(rebasing: input.unsafeBytes[inputOffset..<inputOffset + count]))
        inputOffset += count
        return count
    }

    /// The kind of BIO whose data is the address of a transport. Unsafe because it is OpenSSL's; it is never changed or freed.
    nonisolated(unsafe) static let method: OpaquePointer? = {
        guard let method = unsafe BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "coronet") else {
            return nil
        }
        unsafe BIO_meth_set_read(method) { bio, bytes, count in
            let transport = unsafe BIO_get_data(bio).assumingMemoryBound(to: MemoryTransport.self)
            let given = unsafe transport.pointee.giveInput(
                UnsafeMutableRawBufferPointer(start: bytes, count: Int(count)))
            unsafe BIO_clear_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY)
            if given > 0 { return Int32(given) }
            unsafe BIO_set_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY)
            return -1
        }
        unsafe BIO_meth_set_write(method) { bio, bytes, count in
            let transport = unsafe BIO_get_data(bio).assumingMemoryBound(to: MemoryTransport.self)
            unsafe transport.pointee.output.append(
                UnsafeRawBufferPointer(start: bytes, count: Int(count)).bytes)
            return count
        }
        unsafe BIO_meth_set_ctrl(method) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        return unsafe method
    }()
}
