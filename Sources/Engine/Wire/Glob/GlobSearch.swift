/// Finds a part of a pattern by following all places at once where it may have begun: a bit for each of its elements says
/// whether a text that ends here fits up to there ("shift and"). Each byte of the text takes a step for 64 elements,
/// whatever either holds.
struct GlobSearch {
    private let elements: ArraySlice<GlobElement>
    private let classes: [ByteSet]
    private let wordCount: Int
    /// For each byte met so far, which elements fit it: `wordCount` words from an offset.
    private var rows: [UInt64] = []
    private var offsets: [Int?] = Array(repeating: nil, count: 256)

    init(_ elements: ArraySlice<GlobElement>, _ classes: [ByteSet]) {
        self.elements = elements
        self.classes = classes
        wordCount = (elements.count + 63) / 64
    }

    /// The first place in `room` where all elements fit, one behind the other.
    mutating func find(in text: RawSpan, _ room: Range<Int>) -> Int? {
        var reached = [UInt64](repeating: 0, count: wordCount)
        let end = UInt64(1) << UInt64((elements.count - 1) & 63)
        for place in room {
            let offset = row(of: text.byte(at: place))
            // One more may begin here.
            var carry: UInt64 = 1
            for word in 0..<wordCount {
                let moved = reached[word] << 1 | carry
                carry = reached[word] >> 63
                reached[word] = moved & rows[offset + word]
            }
            if reached[wordCount - 1] & end != 0 { return place - elements.count + 1 }
        }
        return nil
    }

    private mutating func row(of byte: UInt8) -> Int {
        if let offset = offsets[Int(byte)] { return offset }
        let offset = rows.count
        rows += [UInt64](repeating: 0, count: wordCount)
        for (index, element) in elements.enumerated() where element.fits(byte, classes) {
            rows[offset + index >> 6] |= 1 << UInt64(index & 63)
        }
        offsets[Int(byte)] = offset
        return offset
    }
}
