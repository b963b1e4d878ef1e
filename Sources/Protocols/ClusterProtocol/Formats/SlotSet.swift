import Wire

/// A set of hash slots, as a bitmap.
package struct SlotSet: Equatable, Sendable {
    static let wordCount = Slot.count / 64
    package static let empty = SlotSet(words: Array(repeating: 0, count: wordCount))
    package static let all = SlotSet(0...Slot.count - 1)

    /// Slot s is bit s % 64 of word s / 64.
    package private(set) var words: [UInt64]
    package private(set) var count = 0

    init(words: [UInt64]) {
        precondition(words.count == Self.wordCount, "a slot bitmap has 16384 bits")
        self.words = words
        var index = 0
        while index < Self.wordCount {
            count += words[index].nonzeroBitCount
            index += 1
        }
    }

    package init(_ range: ClosedRange<Int>) {
        self = .empty
        insert(range)
    }

    package var isEmpty: Bool { count == 0 }

    package func contains(_ slot: Int) -> Bool { words[slot >> 6] >> UInt64(slot & 63) & 1 != 0 }

    package mutating func insert(_ slot: Int) { insert(slot...slot) }

    /// Adds a range, and returns the first of its slots that was in the set already.
    @discardableResult
    package mutating func insert(_ range: ClosedRange<Int>) -> Int? {
        var repeated: Int?
        for index in (range.lowerBound >> 6)...(range.upperBound >> 6) {
            let low = max(range.lowerBound - index * 64, 0)
            let high = min(range.upperBound - index * 64, 63)
            let mask = (UInt64.max << UInt64(low)) & (UInt64.max >> UInt64(63 - high))
            let common = words[index] & mask
            if repeated == nil, common != 0 { repeated = index * 64 + common.trailingZeroBitCount }
            count += (mask ^ common).nonzeroBitCount
            words[index] |= mask
        }
        return repeated
    }

    package func union(_ other: SlotSet) -> SlotSet {
        isEmpty ? other : other.isEmpty ? self : combined(other) { $0 | $1 }
    }

    package func intersection(_ other: SlotSet) -> SlotSet {
        isDisjoint(with: other) ? .empty : combined(other) { $0 & $1 }
    }

    package func subtracting(_ other: SlotSet) -> SlotSet {
        isDisjoint(with: other) ? self : combined(other) { $0 & ~$1 }
    }

    func isDisjoint(with other: SlotSet) -> Bool {
        if isEmpty || other.isEmpty { return true }
        var index = 0
        while index < Self.wordCount {
            if words[index] & other.words[index] != 0 { return false }
            index += 1
        }
        return true
    }

    private func combined(_ other: SlotSet, _ operation: (UInt64, UInt64) -> UInt64) -> SlotSet {
        var result = words
        for index in 0..<Self.wordCount { result[index] = operation(words[index], other.words[index]) }
        return SlotSet(words: result)
    }

    package var first: Int? { ranges.first?.lowerBound }

    /// The runs of consecutive slots, in ascending order.
    package var ranges: [ClosedRange<Int>] {
        guard !isEmpty else { return [] }
        var ranges: [ClosedRange<Int>] = []
        var start: Int?
        var slot = 0
        while slot < Slot.count {
            // The set bits are those that would begin a run, or end the current one.
            let edges = (start == nil ? words[slot >> 6] : ~words[slot >> 6]) >> UInt64(slot & 63)
            guard edges != 0 else {
                slot = (slot | 63) + 1
                continue
            }
            slot += edges.trailingZeroBitCount
            if let first = start.take() { ranges.append(first...slot - 1) } else { start = slot }
        }
        if let start { ranges.append(start...Slot.count - 1) }
        return ranges
    }
}

/// The non-zero words of a slot set, for comparing it with the slots of every member without reading their whole bitmaps.
struct SlotProbe {
    private var words: [(index: Int, bits: UInt64)] = []

    init(_ slots: SlotSet) {
        var index = 0
        while index < SlotSet.wordCount {
            if slots.words[index] != 0 { words.append((index, slots.words[index])) }
            index += 1
        }
    }

    func overlaps(_ slots: SlotSet) -> Bool {
        !slots.isEmpty && words.contains { slots.words[$0.index] & $0.bits != 0 }
    }
}

extension SlotSet {
    package init(slots: some Sequence<Int>) {
        self = .empty
        for slot in slots { insert(slot) }
    }
}
