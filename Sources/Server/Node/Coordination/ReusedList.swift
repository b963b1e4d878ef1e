import BasicContainers

/// A list that is filled and emptied in every turn. Emptying it only sets its count, so its elements must own nothing.
struct ReusedList<Element>: ~Copyable {
    private var elements = UniqueArray<Element>()
    private(set) var count = 0

    @inline(__always) var isEmpty: Bool { count == 0 }
    @inline(__always) var indices: Range<Int> { 0..<count }

    @inline(__always)
    subscript(index: Int) -> Element {
        _read {
            assert(index < count, "a list is read where it has elements")
            yield elements[index]
        }
        _modify {
            assert(index < count, "a list is changed where it has elements")
            yield &elements[index]
        }
    }

    @inline(__always)
    mutating func append(_ element: Element) {
        count &+= 1
        if count &- 1 < elements.count { elements[count &- 1] = element } else { grow(with: element) }
    }

    /// Appends so many elements, all of which `fill` has to set.
    @inline(__always)
    mutating func append(_ added: Int, like sample: Element, _ fill: (inout MutableSpan<Element>) -> Void) {
        let range = count..<count + added
        while elements.count < range.upperBound { grow(with: sample) }
        count = range.upperBound
        var all = elements.mutableSpan
        var part = all._mutatingExtracting(range)
        fill(&part)
    }

    mutating func reserveCapacity(_ count: Int) { elements.reserveCapacity(count) }

    @inline(never)
    private mutating func grow(with element: Element) { elements.append(element) }

    @inline(__always)
    mutating func popLast() -> Element? {
        guard count > 0 else { return nil }
        count &-= 1
        return elements[count]
    }

    @inline(__always)
    mutating func truncate(to newCount: Int) { count = min(count, newCount) }

    @inline(__always)
    mutating func removeFirst(_ removed: Int) {
        for index in removed..<count { elements[index &- removed] = elements[index] }
        count &-= removed
    }

    /// - Parameter keptMax: a longer list gives its memory back.
    @inline(__always)
    mutating func removeAll(keptMax: Int = .max) {
        if count > keptMax { elements = UniqueArray() }
        count = 0
    }
}
