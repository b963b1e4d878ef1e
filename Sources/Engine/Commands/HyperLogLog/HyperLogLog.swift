import Glibc
import Wire

/// The 16,384 registers of a HyperLogLog, and the string that Redis keeps them in.
///
///     "HYLL" | encoding | 3 unused | cached count, 8 bytes, little-endian; top bit: stale | registers
///     dense (0):   6 bits each, lowest bit first
///     sparse (1):  runs: 00llllll zeros, 01llllll llllllll zeros, 1vvvvvll equal values; each number is stored less one
struct HyperLogLog: Sendable {
    static let registerCount = 1 << 14
    static let headerBytes = 16
    static let denseBytes = headerBytes + registerCount * 6 / 8
    /// A longer sparse string becomes dense. Redis's default for `hll-sparse-max-bytes`.
    static let sparseBytesMax = 3000
    /// Leading zeros in the 50 bits that a hash has left after the index, plus one.
    private static let valueMax = 51

    private(set) var registers = [UInt8](repeating: 0, count: registerCount)
    /// Once dense, always dense.
    private(set) var isDense = false

    init() {}

    init(_ string: RawSpan) throws(CommandError) {
        isDense = try Self.isDense(string)
        guard !isDense else {
            for index in registers.indices { registers[index] = Self.denseRegister(index, in: string) }
            return
        }
        var (offset, index) = (Self.headerBytes, 0)
        while offset < string.byteCount {
            let code = Int(string.byte(at: offset))
            var length = (code >= 0x80 ? code & 3 : code & 0x3F) + 1
            if code & 0xC0 == 0x40 {
                offset += 1
                guard offset < string.byteCount else { throw Self.corrupt }
                length = ((code & 0x3F) << 8 | Int(string.byte(at: offset))) + 1
            }
            guard index + length <= Self.registerCount else { throw Self.corrupt }
            if code >= 0x80 {
                for place in index..<index + length { registers[place] = UInt8(code >> 2 & 31 + 1) }
            }
            (offset, index) = (offset + 1, index + length)
        }
        guard index == Self.registerCount else { throw Self.corrupt }
    }

    private static var corrupt: CommandError { .message("INVALIDOBJ Corrupted HLL object detected") }

    /// Checks the header.
    static func isDense(_ string: RawSpan) throws(CommandError) -> Bool {
        guard string.byteCount >= headerBytes, string.halfWord(at: 0) == 0x4C4C_5948,
            string.byte(at: 4) == 1 || (string.byte(at: 4) == 0 && string.byteCount == denseBytes)
        else { throw .message("WRONGTYPE Key is not a valid HyperLogLog string value.") }
        return string.byte(at: 4) == 0
    }

    /// The count that Redis may have left in a checked header.
    static func cachedCount(_ string: RawSpan) -> Int64? { Int64(exactly: string.word(at: 8)) }

    static func denseRegister(_ index: Int, in string: RawSpan) -> UInt8 {
        let (offset, shift) = (headerBytes + index * 6 / 8, index * 6 % 8)
        let high = shift > 2 ? string.byte(at: offset + 1) << (8 - shift) : 0
        return (string.byte(at: offset) >> shift | high) & 63
    }

    static func setDenseRegister(_ index: Int, to value: UInt8, in string: inout MutableRawSpan) {
        let (offset, shift) = (headerBytes + index * 6 / 8, index * 6 % 8)
        let low = [string.bytes.byte(at: offset) & ~(63 << shift) | value << shift]
        string.write(low.span.raw, at: offset)
        if shift > 2 {
            let high = [string.bytes.byte(at: offset + 1) & ~(63 >> (8 - shift)) | value >> (8 - shift)]
            string.write(high.span.raw, at: offset + 1)
        }
    }

    /// The register that an element goes to, and the value that it raises it to.
    static func position(of element: RawSpan) -> (index: Int, value: UInt8) {
        let hash = murmur64A(element)
        return (Int(hash % UInt64(registerCount)), UInt8((hash >> 14 | 1 << 50).trailingZeroBitCount + 1))
    }

    /// Returns whether a register changed.
    mutating func add(_ element: RawSpan) -> Bool {
        let (index, value) = Self.position(of: element)
        guard registers[index] < value else { return false }
        registers[index] = value
        return true
    }

    mutating func merge(_ other: HyperLogLog) {
        isDense = isDense || other.isDense
        for index in registers.indices { registers[index] = max(registers[index], other.registers[index]) }
    }

    /// The string, with its cached count marked stale.
    var string: ByteBuffer {
        if !isDense, let sparse = sparseString { return sparse }
        var string = Self.header(encoding: 0)
        for index in stride(from: 0, to: Self.registerCount, by: 4) {
            var word: UInt64 = 0
            for part in 0..<4 { word |= UInt64(registers[index + part]) << UInt64(6 * part) }
            string.append(word: word, length: 3)
        }
        return string
    }

    private var sparseString: ByteBuffer? {
        var string = Self.header(encoding: 1)
        var index = 0
        while index < Self.registerCount {
            let value = Int(registers[index])
            let end = value == 0 ? Self.registerCount : min(index + 4, Self.registerCount)
            var length = 1
            while index + length < end, registers[index + length] == registers[index] { length += 1 }
            if value > 32 { return nil }
            if value > 0 {
                string.append(UInt8(0x80 | (value - 1) << 2 | (length - 1)))
            } else {
                if length > 64 { string.append(UInt8(0x40 | (length - 1) >> 8)) }
                string.append(UInt8(truncatingIfNeeded: length - 1))
            }
            if string.count > Self.sparseBytesMax { return nil }
            index += length
        }
        return string
    }

    private static func header(encoding: UInt8) -> ByteBuffer {
        var header = ByteBuffer()
        header.append("HYLL")
        header.append(word: UInt64(encoding), length: 4)
        header.append(word: 1 << 63, length: 8)
        return header
    }

    /// Otmar Ertl's improved estimator ("New cardinality estimation algorithms for HyperLogLog sketches", 2017).
    var count: Int64 {
        var histogram = [Double](repeating: 0, count: 64)
        for value in registers { histogram[Int(value)] += 1 }
        let size = Double(Self.registerCount)
        var sum = size * Self.tau((size - histogram[Self.valueMax]) / size)
        for value in (1..<Self.valueMax).reversed() { sum = (sum + histogram[value]) / 2 }
        sum += size * Self.sigma(histogram[0] / size)
        return Int64(exactly: (0.5 / log(2) * size * size / sum).rounded()) ?? .max
    }

    private static func sigma(_ share: Double) -> Double {
        if share == 1 { return .infinity }
        var (power, weight, sum) = (share, 1.0, share)
        while true {
            power *= power
            let next = sum + power * weight
            if next == sum { return sum }
            (sum, weight) = (next, 2 * weight)
        }
    }

    private static func tau(_ share: Double) -> Double {
        if share == 0 || share == 1 { return 0 }
        var (root, weight, sum) = (share, 1.0, 1 - share)
        while true {
            (root, weight) = (root.squareRoot(), weight / 2)
            let next = sum - (1 - root) * (1 - root) * weight
            if next == sum { return sum / 3 }
            sum = next
        }
    }

    /// Austin Appleby's MurmurHash64A. The function and its seed are part of the format.
    private static func murmur64A(_ bytes: RawSpan) -> UInt64 {
        let factor: UInt64 = 0xC6A4_A793_5BD1_E995
        let whole = bytes.byteCount & ~7
        var hash = 0xADC8_3B19 ^ (UInt64(bytes.byteCount) &* factor)
        for offset in stride(from: 0, to: whole, by: 8) {
            let word = bytes.word(at: offset) &* factor
            hash = (hash ^ ((word ^ word >> 47) &* factor)) &* factor
        }
        for offset in whole..<bytes.byteCount {
            hash ^= UInt64(bytes.byte(at: offset)) << UInt64(8 * (offset - whole))
        }
        if whole < bytes.byteCount { hash &*= factor }
        hash = (hash ^ hash >> 47) &* factor
        return hash ^ hash >> 47
    }
}
