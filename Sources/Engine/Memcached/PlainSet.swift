import Wire

/// What follows the key of a `set`, in its usual form: three numbers without a sign, single spaces, and perhaps `noreply`.
/// `ItemRequest` reads every form, and reports what is wrong.
package struct PlainSet {
    package let clientFlags: UInt32
    package let exptime: Int64
    let dataLength: Int
    let isSilent: Bool
    /// The bytes that it has taken. The caller checks that the line ends there.
    package let length: Int

    package init?(_ bytes: RawSpan) {
        let flags = Self.number(in: bytes, from: 0)
        guard flags.isFollowed else { return nil }
        let time = Self.number(in: bytes, from: flags.end &+ 1)
        guard time.isFollowed else { return nil }
        let count = Self.number(in: bytes, from: time.end &+ 1)
        guard flags.value | time.value | count.value <= UInt32.max else { return nil }
        (clientFlags, exptime) = (
            UInt32(truncatingIfNeeded: flags.value), Int64(truncatingIfNeeded: time.value)
        )
        dataLength = Int(truncatingIfNeeded: count.value)
        isSilent = count.isFollowed && bytes.from(count.end).begins(with: " noreply")
        length = isSilent ? count.end &+ 8 : count.end
    }

    /// The value is `.max` unless there are 1 to 10 digits. `isFollowed` says whether a space comes next.
    @inline(__always)
    private static func number(in bytes: RawSpan, from start: Int) -> (
        value: UInt64, end: Int, isFollowed: Bool
    ) {
        var (value, end, byte): (UInt64, Int, UInt8) = (0, start, 0)
        while UInt(bitPattern: end) < UInt(bitPattern: bytes.byteCount) {
            byte = bytes.byte(at: end)
            guard byte &- 0x30 <= 9 else { break }
            (value, end) = (value &* 10 &+ UInt64(byte &- 0x30), end &+ 1)
        }
        return (UInt(bitPattern: end &- start &- 1) < 10 ? value : .max, end, byte == 0x20)
    }
}
