import Wire

/// Decompresses an LZF string that comes in pieces cut anywhere; liblzf needs it whole.
///
///     000lllll | l + 1 bytes                  literal
///     lllddddd [llllllll] dddddddd            l + 2 bytes from d + 1 bytes back; the second byte is there if lll is 7
struct LZFStream: ~Copyable {
    /// Input that ends inside a token.
    private var input = ByteBuffer()
    /// The end of the output, as far back as a reference reaches.
    private var history = ByteBuffer()
    /// Bytes of output still to come.
    private var left: Int

    private static var distanceMax: Int { 8192 }

    init(length: Int) { left = length }

    var isComplete: Bool { left == 0 && input.isEmpty }

    /// Appends what these bytes add to the text. False where they are damaged or unpack to too much.
    mutating func unpack(_ bytes: RawSpan, into text: inout ByteBuffer) -> Bool {
        input.append(bytes)
        let start = history.count
        guard let used = Self.unpackTokens(input, into: &history), history.count - start <= left else {
            return false
        }
        left -= history.count - start
        text.append(history.bytes.from(start))
        input.removePrefix(used)
        history.removePrefix(max(0, history.count - Self.distanceMax))
        return true
    }

    /// Returns the length of the whole tokens; nil where one refers to bytes before the beginning.
    private static func unpackTokens(_ buffer: borrowing ByteBuffer, into output: inout ByteBuffer) -> Int? {
        let input = buffer.bytes
        var offset = 0
        while offset < input.byteCount {
            let first = Int(input.byte(at: offset))
            let end = offset + (first < 32 ? first + 2 : first < 224 ? 2 : 3)
            guard end <= input.byteCount else { break }
            if first < 32 {
                output.append(input.extracting(offset + 1..<end))
            } else {
                let length = 2 + first >> 5 + (first < 224 ? 0 : Int(input.byte(at: offset + 1)))
                let distance = 1 + (first & 31) << 8 + Int(input.byte(at: end - 1))
                guard distance <= output.count else { return nil }
                repeatBytes(length, from: distance, in: &output)
            }
            offset = end
        }
        return offset
    }

    @inline(__always)
    private static func repeatBytes(_ length: Int, from distance: Int, in output: inout ByteBuffer) {
        var (left, distance) = (length, distance)
        while left > 0 {
            let start = output.count - distance
            if distance >= 8 {
                let word = output.bytes.word(at: start)
                output.append(word: word, length: min(8, left))
                left -= 8
                continue
            }
            // A short period: once it has been repeated, twice the distance yields the same bytes.
            for index in start..<start + min(distance, left) {
                let byte = output.bytes.byte(at: index)
                output.append(byte)
            }
            (left, distance) = (left - distance, 2 * distance)
        }
    }
}
