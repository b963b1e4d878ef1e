import Wire

/// Values to train a dictionary on, and others to judge it by. At most `bytesMax` and one value.
struct Samples: Sendable {
    /// Values side by side.
    struct List: Sendable {
        var bytes: [UInt8] = []
        var lengths: [Int] = []

        /// Bytes of their frames for each of their own.
        func ratio(with dictionary: ZstdDictionary?) -> Double {
            let compressor = ZstdCompressor()
            var (start, packed) = (0, 0)
            for length in lengths {
                let value = bytes.span.raw.extracting(start..<start + length)
                packed += compressor.compress(value, with: dictionary)
                start += length
            }
            return Double(packed) / Double(max(1, start))
        }
    }

    /// Of a longer value only the beginning is taken.
    static var valueBytesMax: Int { 16 << 10 }
    static var valueBytesMin: Int { 64 }
    static var bytesMax: Int { 2 << 20 }
    static var dictionaryBytesMax: Int { 64 << 10 }

    private(set) var training = List()
    /// Every eighth value.
    private(set) var heldOut = List()

    /// Address space only. Growing would copy the samples in the middle of a slice.
    init() {
        training.bytes.reserveCapacity(Self.bytesMax + Self.valueBytesMax)
        heldOut.bytes.reserveCapacity(Self.bytesMax / 4)
    }

    var count: Int { training.lengths.count + heldOut.lengths.count }
    var byteCount: Int { training.bytes.count + heldOut.bytes.count }

    /// More would hardly make a better dictionary.
    var isFull: Bool { byteCount >= Self.bytesMax || byteCount >= Self.bytesMax / 2 && count >= 512 }
    var isEnough: Bool { byteCount >= 32 << 10 && count >= 16 }

    mutating func add(_ value: RawSpan) {
        guard value.byteCount >= Self.valueBytesMin else { return }
        let bytes = value.extracting(first: Self.valueBytesMax).copied()
        if count % 8 == 7 {
            heldOut.bytes += bytes
            heldOut.lengths.append(bytes.count)
        } else {
            training.bytes += bytes
            training.lengths.append(bytes.count)
        }
    }

    /// Blocks for up to some tenths of a second.
    func train() -> ZstdDictionary? {
        guard isEnough else { return nil }
        return ZstdDictionary(
            trainedOn: training.bytes, lengths: training.lengths,
            bytesMax: min(Self.dictionaryBytesMax, byteCount / 16))
    }
}
