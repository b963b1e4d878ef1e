import Keyspace
import Wire

/// The 64-bit XXH3 hash with seed 0 and the default secret, which DIGEST, IFDEQ and IFDNE use.
///
/// Source: the xxHash specification, version 0.2.0, "XXH3 Algorithm Overview".
enum XXH3 {
    /// As 16 hexadecimal digits in lower case.
    static func hexadecimal(_ input: RawSpan) -> [16 of UInt8] {
        let hash = hash(input)
        return [16 of UInt8] { place in
            let digit = UInt8(hash >> UInt64(60 - 4 * place) & 15)
            return digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
        }
    }

    static func hash(_ input: RawSpan) -> UInt64 {
        let secret = defaultSecret
        return input.byteCount <= 16
            ? small(input, secret.span.raw)
            : input.byteCount <= 240 ? medium(input, secret.span.raw) : large(input, secret.span.raw)
    }

    private static func small(_ input: RawSpan, _ secret: RawSpan) -> UInt64 {
        let count = input.byteCount
        let length = UInt64(count)
        switch count {
        case 0: return finishAsXXH64(secret.word(at: 56) ^ secret.word(at: 64))
        case 1...3:
            var combined = UInt64(input.byte(at: count - 1)) | length << 8
            combined |= UInt64(input.byte(at: 0)) << 16
            combined |= UInt64(input.byte(at: count >> 1)) << 24
            return finishAsXXH64(combined ^ secret.halfWord(at: 0) ^ secret.halfWord(at: 4))
        case 4...8:
            var value = input.halfWord(at: count - 4) | input.halfWord(at: 0) << 32
            value ^= secret.word(at: 8) ^ secret.word(at: 16)
            value ^= rotated(value, by: 49) ^ rotated(value, by: 24)
            value &*= 0x9FB2_1C65_1E98_DF25
            value ^= (value >> 35) &+ length
            value &*= 0x9FB2_1C65_1E98_DF25
            return value ^ (value >> 28)
        default:
            let low = input.word(at: 0) ^ secret.word(at: 24) ^ secret.word(at: 32)
            let high = input.word(at: count - 8) ^ secret.word(at: 40) ^ secret.word(at: 48)
            return finish(length &+ low.byteSwapped &+ high &+ folded(low, high))
        }
    }

    private static func medium(_ input: RawSpan, _ secret: RawSpan) -> UInt64 {
        let count = input.byteCount
        var sum = UInt64(count) &* prime1
        guard count > 128 else {
            for round in 0...(count - 1) / 32 {
                sum &+= mix(input, 16 * round, secret, 32 * round)
                sum &+= mix(input, count - 16 * round - 16, secret, 32 * round + 16)
            }
            return finish(sum)
        }
        for round in 0..<8 { sum &+= mix(input, 16 * round, secret, 16 * round) }
        sum = finish(sum)
        for round in 8..<count / 16 { sum &+= mix(input, 16 * round, secret, 16 * (round - 8) + 3) }
        return finish(sum &+ mix(input, count - 16, secret, 119))
    }

    /// Stripes of 64 bytes in blocks of 16. The last stripe ends with the input, and may overlap the one before.
    private static func large(_ input: RawSpan, _ secret: RawSpan) -> UInt64 {
        var lanes: [8 of UInt64] = [
            0xC2B2_AE3D, prime1, prime2, prime3, 0x85EB_CA77_C2B2_AE63, 0x85EB_CA77, 0x27D4_EB2F_1656_67C5,
            0x9E37_79B1,
        ]
        Kernels.best.accumulateXXH3(
            stripes: (input.byteCount - 1) / 64, of: input, secret: secret, into: &lanes)
        accumulate(&lanes, input, input.byteCount - 64, secret, 121)
        var sum = UInt64(input.byteCount) &* prime1
        for lane in stride(from: 0, to: 8, by: 2) {
            let low = lanes[lane] ^ secret.word(at: 11 + 8 * lane)
            sum &+= folded(low, lanes[lane + 1] ^ secret.word(at: 19 + 8 * lane))
        }
        return finish(sum)
    }

    private static func accumulate(
        _ lanes: inout [8 of UInt64], _ input: RawSpan, _ offset: Int, _ secret: RawSpan, _ secretOffset: Int
    ) {
        for lane in 0..<8 {
            let word = input.word(at: offset + 8 * lane)
            let keyed = word ^ secret.word(at: secretOffset + 8 * lane)
            lanes[lane ^ 1] &+= word
            lanes[lane] &+= (keyed & 0xFFFF_FFFF) &* (keyed >> 32)
        }
    }

    private static func mix(_ input: RawSpan, _ offset: Int, _ secret: RawSpan, _ secretOffset: Int) -> UInt64
    {
        let low = input.word(at: offset) ^ secret.word(at: secretOffset)
        return folded(low, input.word(at: offset + 8) ^ secret.word(at: secretOffset + 8))
    }

    private static func folded(_ left: UInt64, _ right: UInt64) -> UInt64 {
        let product = left.multipliedFullWidth(by: right)
        return product.high ^ product.low
    }

    private static func rotated(_ value: UInt64, by bits: UInt64) -> UInt64 {
        (value << bits) | (value >> (64 - bits))
    }

    private static func finish(_ sum: UInt64) -> UInt64 {
        let value = (sum ^ (sum >> 37)) &* 0x1656_6791_9E37_79F9
        return value ^ (value >> 32)
    }

    private static func finishAsXXH64(_ sum: UInt64) -> UInt64 {
        var value = (sum ^ (sum >> 33)) &* prime2
        value = (value ^ (value >> 29)) &* prime3
        return value ^ (value >> 32)
    }

    private static var prime1: UInt64 { 0x9E37_79B1_85EB_CA87 }
    private static var prime2: UInt64 { 0xC2B2_AE3D_27D4_EB4F }
    private static var prime3: UInt64 { 0x1656_67B1_9E37_79F9 }

    private static let defaultSecret: [UInt8] = [
        0xB8, 0xFE, 0x6C, 0x39, 0x23, 0xA4, 0x4B, 0xBE, 0x7C, 0x01, 0x81, 0x2C, 0xF7, 0x21, 0xAD, 0x1C,
        0xDE, 0xD4, 0x6D, 0xE9, 0x83, 0x90, 0x97, 0xDB, 0x72, 0x40, 0xA4, 0xA4, 0xB7, 0xB3, 0x67, 0x1F,
        0xCB, 0x79, 0xE6, 0x4E, 0xCC, 0xC0, 0xE5, 0x78, 0x82, 0x5A, 0xD0, 0x7D, 0xCC, 0xFF, 0x72, 0x21,
        0xB8, 0x08, 0x46, 0x74, 0xF7, 0x43, 0x24, 0x8E, 0xE0, 0x35, 0x90, 0xE6, 0x81, 0x3A, 0x26, 0x4C,
        0x3C, 0x28, 0x52, 0xBB, 0x91, 0xC3, 0x00, 0xCB, 0x88, 0xD0, 0x65, 0x8B, 0x1B, 0x53, 0x2E, 0xA3,
        0x71, 0x64, 0x48, 0x97, 0xA2, 0x0D, 0xF9, 0x4E, 0x38, 0x19, 0xEF, 0x46, 0xA9, 0xDE, 0xAC, 0xD8,
        0xA8, 0xFA, 0x76, 0x3F, 0xE3, 0x9C, 0x34, 0x3F, 0xF9, 0xDC, 0xBB, 0xC7, 0xC7, 0x0B, 0x4F, 0x1D,
        0x8A, 0x51, 0xE0, 0x4B, 0xCD, 0xB4, 0x59, 0x31, 0xC8, 0x9F, 0x7E, 0xC9, 0xD9, 0x78, 0x73, 0x64,
        0xEA, 0xC5, 0xAC, 0x83, 0x34, 0xD3, 0xEB, 0xC3, 0xC5, 0x81, 0xA0, 0xFF, 0xFA, 0x13, 0x63, 0xEB,
        0x17, 0x0D, 0xDD, 0x51, 0xB7, 0xF0, 0xDA, 0x49, 0xD3, 0x16, 0x55, 0x26, 0x29, 0xD4, 0x68, 0x9E,
        0x2B, 0x16, 0xBE, 0x58, 0x7D, 0x47, 0xA1, 0xFC, 0x8F, 0xF8, 0xB8, 0xD1, 0x7A, 0xD0, 0x31, 0xCE,
        0x45, 0xCB, 0x3A, 0x8F, 0x95, 0x16, 0x04, 0x28, 0xAF, 0xD7, 0xFB, 0xCA, 0xBB, 0x4B, 0x40, 0x7E,
    ]
}
