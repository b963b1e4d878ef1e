import Memory

/// An element of an image, and the prefix by which a tree sorts it. Valid while the image lives unchanged.
struct SortedElement {
    var prefix: UInt64
    let element: CollectionImage.Stored

    @inline(__always) var record: Record { Record(prefix: prefix, key: element.key, value: element.value) }

    /// In the image's order. The prefix is the key's hash, or in an ordered map its first bytes.
    static func all(of image: CollectionImage, _ hasher: KeyHasher) -> [SortedElement] {
        var elements: [SortedElement] = []
        elements.reserveCapacity(image.count)
        let format: RecordFormat = image.kind == .stream ? .map : .hashed
        image.forEachStored {
            elements.append(SortedElement(prefix: hasher.record($0.key, .empty, format).prefix, element: $0))
            return true
        }
        return elements
    }

    /// False where a key comes twice. Files have most of their elements in order, or in reverse order.
    static func sort(_ elements: inout [SortedElement]) -> Bool {
        if ascend(elements) { return true }
        elements.sort { compare($0, $1) < 0 }
        return ascend(elements)
    }

    /// Hashes are uniform, so a counting sort into as many buckets as elements leaves an insertion sort little to do. Nil where a
    /// key comes twice.
    static func sortedByHash(_ elements: [SortedElement]) -> [SortedElement]? {
        guard let first = elements.first else { return [] }
        let count = elements.count
        // A part of a collection that comes in the order of the hashes covers only a part of them.
        var (low, high) = (first.prefix, first.prefix)
        for element in elements { (low, high) = (min(low, element.prefix), max(high, element.prefix)) }
        let scale = (UInt64(count) << 32) / ((high - low) >> 32 + 1)
        func bucket(_ element: SortedElement) -> Int {
            Int(truncatingIfNeeded: (((element.prefix &- low) >> 32) &* scale) >> 32)
        }
        var starts = [UInt32](repeating: 0, count: count + 1)
        for element in elements { starts[bucket(element) &+ 1] &+= 1 }
        // Uneven, as the end of one such collection followed by the start of another: the insertion sort would be quadratic.
        var sorted = elements
        guard starts.allSatisfy({ $0 <= 32 }) else { return sort(&sorted) ? sorted : nil }
        for index in 0..<count { starts[index &+ 1] &+= starts[index] }
        for element in elements {
            sorted[Int(starts[bucket(element)])] = element
            starts[bucket(element)] &+= 1
        }
        for next in 0..<count {
            var index = next
            while index > 0 {
                let order = compare(sorted[index &- 1], sorted[index])
                if order == 0 { return nil }
                if order < 0 { break }
                sorted.swapAt(index &- 1, index)
                index &-= 1
            }
        }
        return sorted
    }

    @inline(__always) private static func compare(_ first: SortedElement, _ second: SortedElement) -> Int {
        if first.prefix != second.prefix { return first.prefix < second.prefix ? -1 : 1 }
        return first.element.key.compare(to: second.element.key)
    }

    /// Whether each one sorts behind the one before.
    private static func ascend(_ elements: [SortedElement]) -> Bool {
        elements.indices.dropFirst().allSatisfy { compare(elements[$0 - 1], elements[$0]) < 0 }
    }
}
