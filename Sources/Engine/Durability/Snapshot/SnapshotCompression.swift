import Wire

/// Decides which strings of a snapshot are compressed: none where a write waits, none that is very long, and few while it
/// is in vain. An attempt takes longer than all the rest of a short entry.
struct SnapshotCompression {
    private var keys = Luck()
    private var values = Luck()

    /// Longer values are not compressed: it takes some six microseconds a KiB, and a write may have to wait for it.
    private static let lengthMax = 32 << 10
    /// From twice this length on, so much of the beginning is compressed first, to see whether it is worth while.
    private static let sampleBytes = 256

    /// Of keys or of values, which have little in common: how often compression has been in vain.
    private struct Luck {
        private var failures = 0

        /// After so many attempts in vain only one string in `apart` is tried, until one shrinks.
        private static let failuresMax = 16
        private static let apart = 8

        mutating func isDue() -> Bool {
            failures += 1
            return failures <= Self.failuresMax || failures % Self.apart == 0
        }

        mutating func note(_ hasShrunk: Bool) { if hasShrunk { failures = 0 } }
    }

    mutating func append(key: RawSpan, to bytes: inout ByteBuffer) { Self.append(key, to: &bytes, &keys) }

    mutating func append(value: RawSpan, to bytes: inout ByteBuffer) {
        Self.append(value, to: &bytes, &values)
    }

    private static func append(_ string: RawSpan, to bytes: inout ByteBuffer, _ luck: inout Luck) {
        guard LZF.lengthMin...lengthMax ~= string.byteCount, luck.isDue() else {
            bytes.appendRDB(string: string, compressing: false)
            return
        }
        let isPromising = string.byteCount < 2 * sampleBytes || shrinks(string.extracting(0..<sampleBytes))
        luck.note(bytes.appendRDB(string: string, compressing: isPromising))
    }

    private static func shrinks(_ sample: RawSpan) -> Bool {
        var packed = ByteBuffer()
        return LZF.compress(sample, into: &packed) != nil
    }
}
