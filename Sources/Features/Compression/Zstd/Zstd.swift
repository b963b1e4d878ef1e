import CZstd

// libzstd's objects. Safe: it uses each buffer during the call only, within the length that comes with it, and each handle is freed once.

/// A dictionary, prepared for both directions. Immutable, so any thread may use it.
@safe final class ZstdDictionary: @unchecked Sendable {
    fileprivate let forCompressing: OpaquePointer
    fileprivate let forDecompressing: OpaquePointer
    let byteCount: Int

    /// Takes about 0.1 s for each MiB of samples. Nil if they are too few, or have too little in common.
    init?(trainedOn samples: [UInt8], lengths: [Int], bytesMax: Int) {
        var content = [UInt8](repeating: 0, count: bytesMax)
        let length = unsafe ZDICT_trainFromBuffer(&content, bytesMax, samples, lengths, UInt32(lengths.count))
        guard ZDICT_isError(length) == 0 else { return nil }
        unsafe forCompressing = allocated(ZSTD_createCDict(content, length, ZSTD_CLEVEL_DEFAULT))
        unsafe forDecompressing = allocated(ZSTD_createDDict(content, length))
        byteCount = unsafe ZSTD_sizeof_CDict(forCompressing) + ZSTD_sizeof_DDict(forDecompressing)
    }

    deinit {
        unsafe ZSTD_freeCDict(forCompressing)
        unsafe ZSTD_freeDDict(forDecompressing)
    }
}

/// For one thread at a time.
@safe final class ZstdCompressor {
    private let context: OpaquePointer
    private var buffer: [UInt8] = []
    private var frameBytes = 0

    init() {
        unsafe context = allocated(ZSTD_createCCtx())
        // An entry says both.
        unsafe ZSTD_CCtx_setParameter(context, ZSTD_c_dictIDFlag, 0)
        unsafe ZSTD_CCtx_setParameter(context, ZSTD_c_contentSizeFlag, 0)
    }

    deinit { unsafe ZSTD_freeCCtx(context) }

    var byteCount: Int { unsafe ZSTD_sizeof_CCtx(context) + buffer.count }

    /// Returns the length of the frame.
    func compress(_ plain: RawSpan, with dictionary: ZstdDictionary?) -> Int {
        let bound = ZSTD_compressBound(plain.byteCount)
        if buffer.count < bound { buffer = [UInt8](repeating: 0, count: bound + bound / 4) }
        unsafe ZSTD_CCtx_refCDict(context, dictionary?.forCompressing)
        frameBytes = unsafe plain.withUnsafeBytes {
            unsafe ZSTD_compress2(context, &buffer, bound, $0.baseAddress, $0.count)
        }
        withExtendedLifetime(dictionary) {}
        precondition(ZSTD_isError(frameBytes) == 0, "zstd compresses whatever it has memory for")
        return frameBytes
    }

    /// Lends the frame that was made last.
    func withFrame(_ body: (RawSpan) -> Void) {
        let bytes = buffer
        body(unsafe bytes.span.bytes.extracting(first: frameBytes))
    }
}

/// For one thread at a time.
@safe final class ZstdDecompressor {
    private let context: OpaquePointer

    init() { unsafe context = allocated(ZSTD_createDCtx()) }

    deinit { unsafe ZSTD_freeDCtx(context) }

    var byteCount: Int { unsafe ZSTD_sizeof_DCtx(context) }

    /// The frame must be one of `ZstdCompressor`, made with this dictionary from as many bytes as `plain` has.
    func decompress(_ frame: RawSpan, with dictionary: ZstdDictionary?, into plain: inout MutableRawSpan) {
        let length = unsafe plain.withUnsafeMutableBytes { output in
            unsafe frame.withUnsafeBytes { input in
                unsafe ZSTD_decompress_usingDDict(
                    context, output.baseAddress, output.count, input.baseAddress, input.count,
                    dictionary?.forDecompressing)
            }
        }
        precondition(length == plain.byteCount, "a compressed value has been damaged in memory")
    }
}

private func allocated(_ handle: OpaquePointer?) -> OpaquePointer {
    guard let handle = unsafe handle else { preconditionFailure("zstd has found no memory") }
    return unsafe handle
}
