/// A pattern for keys and names, with redis-server's rules to the letter.
///
///     *      any bytes, none included         [abc]  [a-z]  one of these
///     ?      any one byte                     [^abc]        one that is none of these
///     \x     x itself
///
/// Where those rules surprise, they are kept: a class without its `]` ends with the pattern; `a-z` may be written
/// `z-a`; the bytes of a range count as signed; an escaped byte in a class is never folded; and no pattern but the
/// empty one matches the empty text, not even `*` (callers treat that one pattern as "everything" beforehand).
///
/// It is read once and then tried on any number of texts. All but stars takes one byte, so stars divide it into parts of
/// known length. The first begins with the text and the last ends with it; those between stand at the first place behind
/// the one before: what a star takes beyond that leaves less to the others.
///
///     user:*:20[0-9][0-9]-*.log      │user:│ … │:20??-│ … │.log│
package struct Glob: Sendable {
    private let elements: [GlobElement]
    /// Between stars; one where there is no star.
    private let parts: [Range<Int>]
    private let classes: [ByteSet]
    private let isEmpty: Bool
    /// The last eight of the plain bytes that the pattern begins with, and where they end; 0 if there are fewer. Keys tend to
    /// differ there, so one comparison turns most of them away.
    private var head = (word: 0 as UInt64, end: 0)

    /// Reads a pattern.
    package init(_ pattern: RawSpan, ignoringCase: Bool = false) {
        var reader = GlobReader(ignoresCase: ignoringCase)
        reader.read(pattern)
        (elements, parts, classes) = (reader.elements, reader.parts, reader.classes)
        isEmpty = pattern.byteCount == 0
        for byte in elements[parts[0]].lazy.map(\.byte) {
            guard let byte else { break }
            head = (head.word >> 8 | UInt64(byte) << 56, head.end + 1)
        }
        if head.end < 8 { head.end = 0 }
    }

    /// Whether the whole of `text` matches the whole of `pattern`. For more than one text read the pattern once.
    package static func matches(pattern: RawSpan, text: RawSpan, ignoringCase: Bool = false) -> Bool {
        if !ignoringCase, let isMatch = matchesDirectly(pattern, text) { return isMatch }
        return Glob(pattern, ignoringCase: ignoringCase).matches(text)
    }

    /// Matches without allocating, by going back to the last star. Nil if it meets a class, or takes too many steps.
    private static func matchesDirectly(_ pattern: RawSpan, _ text: RawSpan) -> Bool? {
        guard text.byteCount > 0 else { return pattern.byteCount == 0 }
        var (next, place) = (0, 0)
        // Behind the last star: where the pattern goes on, and where in the text that was tried last.
        var retry: (next: Int, place: Int)?
        var stepsLeft = 4 * text.byteCount + 256
        while place < text.byteCount {
            stepsLeft -= 1
            guard stepsLeft > 0 else { return nil }
            var (fits, length) = (false, 1)
            if next < pattern.byteCount {
                switch pattern.byte(at: next) {
                case UInt8(ascii: "*"):
                    next += 1
                    if next == pattern.byteCount { return true }
                    retry = (next, place)
                    continue
                case UInt8(ascii: "?"): fits = true
                case UInt8(ascii: "["): return nil
                case UInt8(ascii: "\\") where next + 1 < pattern.byteCount:
                    (fits, length) = (pattern.byte(at: next + 1) == text.byte(at: place), 2)
                case let byte: fits = byte == text.byte(at: place)
                }
            }
            if fits {
                (next, place) = (next + length, place + 1)
            } else {
                guard let last = retry else { return false }
                (next, place) = (last.next, last.place + 1)
                retry = (next, place)
            }
        }
        while next < pattern.byteCount, pattern.byte(at: next) == UInt8(ascii: "*") { next += 1 }
        return next == pattern.byteCount
    }

    /// Whether the whole of `text` matches.
    package func matches(_ text: RawSpan) -> Bool {
        guard text.byteCount > 0 else { return isEmpty }
        if head.end > 0, text.byteCount < head.end || text.word(at: head.end &- 8) != head.word {
            return false
        }
        let (first, last) = (parts[0], parts[parts.count - 1])
        guard parts.count > 1 else { return text.byteCount == first.count && fits(first, text, at: 0) }
        let end = text.byteCount - last.count
        guard end >= first.count, fits(first, text, at: 0), fits(last, text, at: end) else { return false }
        var place = first.count
        for index in 1..<(parts.count - 1) {
            guard let found = find(parts[index], in: text, place..<end) else { return false }
            place = found + parts[index].count
        }
        return true
    }

    @inline(__always)
    private func fits(_ part: Range<Int>, _ text: RawSpan, at place: Int) -> Bool {
        countFitting(part, text, at: place) == part.count
    }

    /// How many elements of a part fit from `place` on, up to the first that does not.
    @inline(__always)
    private func countFitting(_ part: Range<Int>, _ text: RawSpan, at place: Int) -> Int {
        var count = 0
        while count < part.count,
            elements[part.lowerBound + count].fits(text.byte(at: place + count), classes)
        { count += 1 }
        return count
    }

    /// The first place in `room` where a part fits. One by one, as long as that is quick: a part that nearly fits at each
    /// place would take as many steps as both lengths multiplied.
    private func find(_ part: Range<Int>, in text: RawSpan, _ room: Range<Int>) -> Int? {
        var stepsLeft = 8 * room.count + 1024
        var place = room.lowerBound
        while place + part.count <= room.upperBound {
            let count = countFitting(part, text, at: place)
            if count == part.count { return place }
            stepsLeft -= count
            guard stepsLeft > 0 else {
                var search = GlobSearch(elements[part], classes)
                return search.find(in: text, place..<room.upperBound)
            }
            place += 1
        }
        return nil
    }
}
