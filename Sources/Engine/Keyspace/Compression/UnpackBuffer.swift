/// The plain bytes of one compressed value. A copy of its frame identifies it, however its entry has moved or changed since.
final class UnpackBuffer {
    private var memory = Address.nowhere
    private(set) var byteCount = 0
    private(set) var plain = ByteRun.empty
    private var frame = ByteRun.empty
    private var decoder: Int?

    deinit { free() }

    func holds(_ value: CompressedValue) -> Bool {
        decoder == value.decoder && plain.count == value.plainLength && frame.isEqual(to: value.frame)
    }

    func fill(with value: CompressedValue, _ decoder: any ValueDecoder) {
        let (length, source) = (value.plainLength, value.frame)
        if length + source.count > byteCount {
            free()
            byteCount = (length + source.count + 4095) & ~4095
            memory = unsafe Address(.allocate(byteCount: byteCount, alignment: 16))
        }
        (plain, frame) = (ByteRun(memory, length), ByteRun(memory + length, source.count))
        frame.start.copy(from: source.start, count: source.count)
        // Unsafe: both runs lie in this buffer, side by side, and the spans end with the call.
        let (input, output) = unsafe (frame.buffer, UnsafeMutableRawBufferPointer(mutating: plain.buffer))
        var span = unsafe MutableRawSpan(_unsafeBytes: output)
        unsafe decoder.decode(RawSpan(_unsafeBytes: input), into: &span)
        self.decoder = value.decoder
    }

    /// The bytes stay readable.
    func forget() { decoder = nil }

    func free() {
        if byteCount > 0 { unsafe memory.pointer.deallocate() }
        (memory, byteCount, plain, frame, decoder) = (.nowhere, 0, .empty, .empty, nil)
    }
}
