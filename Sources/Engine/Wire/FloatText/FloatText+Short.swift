// Numbers of everyday size, read and written with machine integers and no allocation. The results equal those of the general code.
extension FloatText {
    /// An optional minus and up to 19 digits with an optional point between them: `digits` / 10^`places`.
    struct ShortDecimal {
        private var digits: UInt64 = 0
        private var places = 0
        private let isNegative: Bool

        @inline(__always)
        init?(_ text: RawSpan) {
            let count = text.byteCount
            guard count > 0, count <= 21 else { return nil }
            isNegative = text.byte(at: 0) == UInt8(ascii: "-")
            let start = isNegative ? 1 : 0
            for index in start..<count {
                let byte = text.byte(at: index)
                if byte &- 0x30 <= 9 {
                    digits = digits &* 10 &+ UInt64(byte &- 0x30)
                } else if byte == UInt8(ascii: "."), places == 0, index > start, index < count - 1 {
                    places = count - 1 - index
                } else {
                    return nil
                }
            }
            guard 1...19 ~= count - start - (places > 0 ? 1 : 0) else { return nil }
        }

        /// The quotient of two exact numbers is correctly rounded. Nil if `digits` is not exact.
        var extended: Extended? {
            guard Extended.significandBitCount >= 63 || digits <= 1 << 53 else { return nil }
            let value = Extended(digits) / Extended(powerOfTen(places))
            return isNegative ? -value : value
        }

        var double: Double? {
            if digits <= 1 << 53 {
                let value = places == 0 ? Double(digits) : Double(digits) / Double(powerOfTen(places))
                return isNegative ? -value : value
            }
            // Rounding twice is wrong only if the first result lies halfway between two doubles.
            guard let extended, extended.significandBitPattern & 0x7FF != 0x400 else { return nil }
            return Double(extended)
        }
    }

    /// `inf` with an optional sign, the usual end of a range of scores.
    static func parseInfinity(_ text: RawSpan) -> Double? {
        text.spells("+inf") || text.spells("inf") ? .infinity : text.spells("-inf") ? -.infinity : nil
    }

    /// Appends 17 significant digits of a number in `0.001..<1e15` that is not whole.
    static func appendFraction(_ magnitude: Double, to buffer: inout ByteBuffer) {
        let significand = UInt128(magnitude.significandBitPattern | 1 << 52)
        let shift = 1075 - Int(magnitude.exponentBitPattern)
        // 1233 / 4096 is log10(2), so this is the right number of places or one more.
        var places = 16 - ((52 - shift) * 1233) >> 12
        var scaled = significand * UInt128(powerOfTen(places - 1))
        if (scaled * 10) >> shift < 100_000_000_000_000_000 { scaled *= 10 } else { places -= 1 }
        // 17 digits tell all doubles apart, so rounding never reaches the next whole number.
        let whole = UInt64(magnitude)
        let fraction = UInt64(rounded(scaled, droppingBits: shift)) - whole * powerOfTen(places)
        append(whole: whole, fraction: fraction, places: places, to: &buffer)
    }

    /// Appends significand × 2^-shift, rounded to 17 places.
    static func appendFixed(
        _ significand: UInt64, shift: Int, isNegative: Bool, to buffer: inout ByteBuffer
    ) {
        // 10^17 takes 57 bits, so the product fits; shifted by 128 or more it is below one half.
        guard shift < 128 else { return buffer.append(UInt8(ascii: "0")) }
        let scale: UInt64 = 100_000_000_000_000_000
        var whole = significand >> shift
        let rest = UInt128(significand - whole << shift)
        var fraction = UInt64(rounded(rest * UInt128(scale), droppingBits: shift))
        if fraction == scale { (whole, fraction) = (whole + 1, 0) }
        // Whatever rounds to nothing is a plain zero.
        if isNegative, whole | fraction != 0 { buffer.append(UInt8(ascii: "-")) }
        append(whole: whole, fraction: fraction, places: 17, to: &buffer)
    }

    /// To the nearest, ties to even. `bits` is in `1..<128`.
    private static func rounded(_ value: UInt128, droppingBits bits: Int) -> UInt128 {
        let kept = value >> bits
        let (rest, half) = (value - kept << bits, UInt128(1) << (bits - 1))
        return rest > half || rest == half && kept & 1 == 1 ? kept + 1 : kept
    }

    /// Appends `whole` + `fraction` / 10^`places` without trailing zeros.
    private static func append(whole: UInt64, fraction: UInt64, places: Int, to buffer: inout ByteBuffer) {
        Decimal.append(whole, to: &buffer)
        guard fraction > 0 else { return }
        // The leading 1 keeps the fraction's zeros, and then becomes the point.
        let point = buffer.count
        Decimal.append(powerOfTen(places) + fraction, to: &buffer)
        var end = buffer.count
        while buffer.bytes.byte(at: end - 1) == UInt8(ascii: "0") { end -= 1 }
        buffer.truncate(to: end)
        var bytes = buffer.mutableBytes
        bytes.storeBytes(of: UInt8(ascii: "."), toByteOffset: point, as: UInt8.self)
    }

    /// Up to 10^19.
    @inline(__always)
    private static func powerOfTen(_ exponent: Int) -> UInt64 {
        var power: UInt64 = exponent & 1 == 0 ? 1 : 10
        power &*= exponent & 2 == 0 ? 1 : 100
        power &*= exponent & 4 == 0 ? 1 : 10_000
        power &*= exponent & 8 == 0 ? 1 : 100_000_000
        return power &* (exponent & 16 == 0 ? 1 : 10_000_000_000_000_000)
    }
}
