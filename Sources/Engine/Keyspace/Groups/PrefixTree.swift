import Memory

/// Finds the longest of some prefixes that a key begins with. Lives in one shard, and never changes.
///
/// It is a Patricia tree. A branch looks only at the byte in which its prefixes first differ, so `tenant:17:` among `tenant:0:` to
/// `tenant:99:` takes two steps. The leaf that is reached is then compared with the key. If it does not match, the answer is a shorter
/// prefix of that leaf, and the leaves link to those.
///
/// ```
///  branch   | offset | link for a key that ends before it | link for byte 0 | ... | link for byte 255 |
///  link     0 or more: a leaf, 0 being the empty prefix;  below 0: the complement of where a branch begins
/// ```
struct PrefixTree: ~Copyable {
    struct Leaf {
        /// The prefix's first eight bytes, and which of those bits it has.
        var word: UInt64 = 0
        var mask: UInt64 = 0
        var length: Int32
        /// Where its bytes begin in `text`.
        var start: Int32
        /// The leaf of the next shorter prefix that it begins with.
        var shorter: Int32 = 0
        var group: Int32
    }

    private let leaves: Cells<Leaf>
    private let branches: Cells<Int32>
    private let text: Cells<UInt8>
    private let root: Int32

    /// - Parameter prefixes: all different, and none empty. A key with none of them is in group 0.
    init(_ prefixes: [(prefix: [UInt8], group: Int)]) {
        let sorted =
            [(prefix: [], group: 0)] + prefixes.sorted { $0.prefix.lexicographicallyPrecedes($1.prefix) }
        var (leaves, text) = ([Leaf](), [UInt8]())
        for (prefix, group) in sorted {
            var leaf = Leaf(length: Int32(prefix.count), start: Int32(text.count), group: Int32(group))
            for (offset, byte) in prefix.prefix(8).enumerated() {
                leaf.word |= UInt64(byte) << (8 * offset)
                leaf.mask |= 0xFF << (8 * offset)
            }
            leaf.shorter = Int32(max(0, leaves.count - 1))
            while !prefix.starts(with: sorted[Int(leaf.shorter)].prefix) {
                leaf.shorter = leaves[Int(leaf.shorter)].shorter
            }
            leaves.append(leaf)
            text += prefix
        }
        var branches: [Int32] = []
        root = Self.link(to: 1..<sorted.count, of: sorted.map(\.prefix), leaves, &branches)
        self.leaves = Cells(count: leaves.count) { leaves[$0] }
        self.branches = Cells(count: branches.count) { branches[$0] }
        self.text = Cells(count: text.count + 1) { $0 < text.count ? text[$0] : 0 }
    }

    /// Appends the branches for a range of the sorted prefixes.
    private static func link(
        to range: Range<Int>, of prefixes: [[UInt8]], _ leaves: [Leaf], _ branches: inout [Int32]
    ) -> Int32 {
        guard range.count > 1 else { return Int32(range.first ?? 0) }
        let first = prefixes[range.lowerBound]
        let offset = zip(first, prefixes[range.upperBound - 1]).prefix { $0 == $1 }.count
        let endsHere = first.count == offset
        let otherwise = endsHere ? Int32(range.lowerBound) : leaves[range.lowerBound].shorter
        let start = branches.count
        branches += [Int32(offset)] + repeatElement(otherwise, count: 257)
        var rest = range.dropFirst(endsHere ? 1 : 0)
        while let next = rest.first {
            let byte = prefixes[next][offset]
            let same = rest.prefix { prefixes[$0][offset] == byte }
            let target = link(to: same, of: prefixes, leaves, &branches)
            branches[start + 2 + Int(byte)] = target
            rest = rest.dropFirst(same.count)
        }
        return ~Int32(start)
    }

    // Unsafe: links and starts are as `init` made them, and no byte of the key is read beyond its length.
    @inline(__always) func group(of key: ByteRun) -> Int {
        var link = Int(root)
        while link < 0 {
            let branch = unsafe branches.address(~link)
            let offset = unsafe Int(branch[0])
            link = unsafe Int(branch[offset < key.count ? 2 &+ Int(key.start[offset]) : 1])
        }
        let leaf = unsafe leaves.address(link)
        if key.count >= 8, unsafe leaf.pointee.length <= 8,
            unsafe key.start.load(UInt64.self) & leaf.pointee.mask == leaf.pointee.word
        {
            return unsafe Int(leaf.pointee.group)
        }
        return group(of: key, from: link)
    }

    @inline(never) private func group(of key: ByteRun, from first: Int) -> Int {
        var link = first
        while link != 0 {
            let leaf = leaves[link]
            if key.count >= leaf.length,
                unsafe Bytes.equal(key.start.pointer, text.address(Int(leaf.start)), Int(leaf.length))
            {
                return Int(leaf.group)
            }
            link = Int(leaf.shorter)
        }
        return 0
    }
}
