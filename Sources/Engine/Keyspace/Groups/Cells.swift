/// A fixed number of values outside the arena. Unlike an array it is never shared, so a write checks nothing but the index.
@safe struct Cells<Element: ~Copyable>: ~Copyable {
    // Unsafe: `count` initialized elements, from init to deinit.
    private let base: UnsafeMutablePointer<Element>
    let count: Int

    init(count: Int, _ make: (Int) -> Element) {
        unsafe base = .allocate(capacity: count)
        self.count = count
        for index in 0..<count { unsafe (base + index).initialize(to: make(index)) }
    }

    deinit {
        unsafe base.deinitialize(count: count)
        unsafe base.deallocate()
    }

    subscript(index: Int) -> Element {
        @inline(__always) unsafeAddress {
            precondition(UInt(bitPattern: index) < UInt(bitPattern: count), "an index beyond the cells")
            return unsafe UnsafePointer(base + index)
        }
        @inline(__always) nonmutating unsafeMutableAddress {
            precondition(UInt(bitPattern: index) < UInt(bitPattern: count), "an index beyond the cells")
            return unsafe base + index
        }
    }

    /// For an index that the owner of the cells has stored itself.
    @unsafe @inline(__always) func address(_ index: Int) -> UnsafeMutablePointer<Element> {
        assert(index >= 0 && index < count, "an index beyond the cells")
        return unsafe base + index
    }
}
