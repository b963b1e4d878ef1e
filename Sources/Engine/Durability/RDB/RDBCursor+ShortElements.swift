import Keyspace
import Wire

// The common elements of the types 1, 2, 4 and 5, read in one loop: strings below 16 KiB that are not compressed, and numbers.
// The loop stops before anything else, malformed input included, and leaves that to `ElementReader`.
extension RDBCursor {
    /// The count is not trusted, so a large image still grows as it is read.
    func reserve(_ count: Int, in image: inout CollectionImage) {
        let count = min(count, 1 << 14)
        // A number's text is longer than its encoding.
        image.reserve(count, textBytes: min(bytes.byteCount - offset + 4 * count, 1 << 18))
    }

    /// Returns how many elements it has read. It also stops when the image has no room left.
    mutating func readShortElements(atMost count: Int, into image: inout CollectionImage) -> Int {
        let (bytes, kind, before) = (bytes, image.kind, image.count)
        var end = offset
        image.write { writer in
            switch kind {
            case .hash: end = Self.read(count, .hash, bytes, from: end, into: &writer)
            case .sortedSet: end = Self.read(count, .sortedSet, bytes, from: end, into: &writer)
            default: end = Self.read(count, .list, bytes, from: end, into: &writer)
            }
        }
        offset = end
        return image.count - before
    }

    /// Returns the offset behind the last element that it has appended.
    @inline(__always)
    private static func read(
        _ count: Int, _ kind: ValueKind, _ bytes: RawSpan, from start: Int,
        into target: inout CollectionImage.Writer
    ) -> Int {
        var keyDigits = ByteBuffer()
        var valueDigits = ByteBuffer()
        // A local writer stays in registers.
        var writer = consume target
        var end = start
        elements: while writer.count < count {
            if kind != .hash {
                end = writer.appendShort(
                    in: bytes, from: end, atMost: count &- writer.count, isScored: kind == .sortedSet)
                guard writer.count < count else { break }
            }
            var next = end
            guard let place = shortString(bytes, at: &next, digits: &keyDigits) else { break }
            let key = keyDigits.text(at: place, in: bytes)
            switch kind {
            case .hash:
                guard let place = shortString(bytes, at: &next, digits: &valueDigits),
                    writer.append(key, value: valueDigits.text(at: place, in: bytes))
                else { break elements }
            case .sortedSet:
                guard next &+ 8 <= bytes.byteCount else { break elements }
                let score = Double(bitPattern: bytes.word(at: next))
                guard !score.isNaN, writer.append(key, score: score) else { break elements }
                next &+= 8
            default: guard writer.append(key, value: RawSpan()) else { break elements }
            }
            end = next
        }
        target = writer
        return end
    }

    /// Passes over a string and returns where its text lies. A number is spelled in `digits`, and its start is negative.
    @inline(__always)
    private static func shortString(_ bytes: RawSpan, at offset: inout Int, digits: inout ByteBuffer)
        -> (start: Int, count: Int)?
    {
        // The longest head has five bytes. The last few bytes of the input are left to the caller.
        guard offset &+ 5 <= bytes.byteCount else { return nil }
        let first = Int(bytes.byte(at: offset))
        if first < 0x80 {
            let start = offset &+ 1 &+ first >> 6
            let count = first < 0x40 ? first : (first & 0x3F) << 8 | Int(bytes.byte(at: offset &+ 1))
            offset = start &+ count
            return offset <= bytes.byteCount ? (start, count) : nil
        }
        guard 0xC0...0xC2 ~= first else { return nil }
        let width = 1 &<< (first & 3)
        let unused = 64 &- 8 &* width
        digits.truncate(to: 0)
        let number = Int64(bitPattern: bytes.halfWord(at: offset &+ 1) &<< unused) &>> unused
        if 0..<100_000_000 ~= number {
            let (word, length) = Decimal.shortText(UInt64(number))
            digits.append(word: word, length: length)
        } else {
            Decimal.append(number, to: &digits)
        }
        offset &+= 1 &+ width
        return (-1, digits.count)
    }
}

extension ByteBuffer {
    /// The text that `shortString` has found, with this buffer as its digits.
    @_lifetime(borrow self, copy input) @inline(__always)
    fileprivate func text(at place: (start: Int, count: Int), in input: RawSpan) -> RawSpan {
        if place.start < 0 { return bytes }
        return input.extracting(place.start..<place.start &+ place.count)
    }
}
