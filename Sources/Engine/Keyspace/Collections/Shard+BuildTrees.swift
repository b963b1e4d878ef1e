import Memory

// Building the trees of a whole collection: its records are sorted first, and then written one leaf at a time.
extension Shard {
    /// Sorting takes about 40 bytes for each element outside the arena. Larger collections are built element by element.
    static var sortedBuildCountMax: Int { 1 << 20 }

    /// Adds the elements of an image to trees that no snapshot shares. After a failure they are valid, and only fit to be freed.
    /// - Returns: `unchanged` where a member comes twice.
    mutating func buildSorted(_ image: CollectionImage, in trees: inout Trees) -> PutOutcome {
        // The elements point into the image.
        defer { withExtendedLifetime(image) {} }
        guard image.count > 0 else { return .added }
        if image.kind == .list {
            return insert(list: image, at: trees.main.count, in: &trees.main) ? .added : .noRoom
        }
        var elements = SortedElement.all(of: image, memberHasher)
        if image.kind == .stream {
            return SortedElement.sort(&elements) ? merge(elements, into: &trees.main) : .unchanged
        }
        guard let byHash = SortedElement.sortedByHash(elements) else { return .unchanged }
        guard image.kind == .sortedSet else { return merge(byHash, into: &trees.main) }
        let heap = trees.byScore.heap
        var blocks = LongBlocks()
        defer { for block in blocks.all { letGo(of: TreeNode(block, arena.addresses), heap: heap) } }
        if image.longest > RecordFormat.shortKeyBytesMax {
            blocks = LongBlocks(for: image)
            for element in elements where element.element.key.count > RecordFormat.shortKeyBytesMax {
                guard let block = makeBlock(for: element.record, .hashedScore, heap: heap) else {
                    return .noRoom
                }
                blocks.add(block.handle, for: element)
            }
        }
        let outcome = merge(byHash, blocks, into: &trees.byKey)
        guard outcome == .added else { return outcome }
        for index in elements.indices {
            elements[index].prefix = elements[index].element.value.start.load(UInt64.self)
        }
        return SortedElement.sort(&elements) ? merge(elements, blocks, into: &trees.byScore) : .unchanged
    }

    /// The blocks of a sorted set's long members, which are made before its trees.
    private struct LongBlocks {
        private(set) var all: [Handle] = []
        /// By where the element lies in its image, in steps that no long element is shorter than.
        private var byPlace: [Handle] = []
        private var start = Address.nowhere
        private static var step: Int { 32 }

        init() {}

        init(for image: CollectionImage) {
            byPlace = Array(repeating: .none, count: image.byteCount / Self.step + 1)
            start = image.withElements(\.start)
        }

        mutating func add(_ block: Handle, for element: SortedElement) {
            all.append(block)
            byPlace[element.element.start.distance(from: start) / Self.step] = block
        }

        @inline(__always) subscript(element: SortedElement) -> Handle? {
            guard !all.isEmpty, element.element.key.count > RecordFormat.shortKeyBytesMax else { return nil }
            return byPlace[element.element.start.distance(from: start) / Self.step]
        }
    }

    private mutating func insert(
        _ element: SortedElement, _ blocks: LongBlocks, at path: inout Tree.Path, in tree: inout Tree
    ) -> Bool {
        guard let block = blocks[element] else { return insert(element.record, at: &path, in: &tree) }
        return insert(block: TreeNode(block, arena.addresses), at: &path, in: &tree)
    }

    private mutating func merge(
        _ elements: [SortedElement], _ blocks: LongBlocks = LongBlocks(), into tree: inout Tree
    )
        -> PutOutcome
    {
        guard tree.count > 0 else { return append(elements, blocks, to: &tree) ? .added : .noRoom }
        guard elements.count <= Tree.countMax - tree.count else { return .noRoom }
        var first = 0
        while first < elements.count {
            var (path, isFound) = tree.path(to: elements[first].record, arena.addresses)
            if isFound { return .unchanged }
            let end = endOfRun(in: elements, from: first, at: path, tree.format)
            // Writing a leaf anew costs as much as a few insertions.
            if end - first >= 4 {
                let outcome = merge(elements[first..<end], at: &path, in: &tree)
                guard outcome == .added else { return outcome }
                first = end
            } else {
                guard insert(elements[first], blocks, at: &path, in: &tree) else { return .noRoom }
                first += 1
            }
        }
        return .added
    }

    /// The end of the short elements that belong into the path's leaf. None do if it has a long record.
    private func endOfRun(
        in elements: [SortedElement], from first: Int, at path: Tree.Path, _ format: RecordFormat
    ) -> Int {
        var level = 1
        while level <= path.top, path[index: level] == node(path, level).count - 1 { level += 1 }
        let next = level <= path.top ? (parent: node(path, level), index: path[index: level] + 1) : nil
        func belongs(_ record: Record) -> Bool {
            guard format.byteCount(of: record) <= format.insideBytesMax else { return false }
            guard let (parent, index) = next else { return true }
            guard record.prefix == parent.prefix(index) else { return record.prefix < parent.prefix(index) }
            return format.compare(parent.child(index).firstRecord, to: record) > 0
        }
        guard first + 1 < elements.count, belongs(elements[first + 1].record) else { return first }
        var (end, hasLong) = (first, false)
        node(path, 0).forEachReferenced { _ in hasLong = true }
        while !hasLong, end < elements.count, belongs(elements[end].record) { end &+= 1 }
        return end
    }

    /// Replaces the path's leaf by as many as its records and the elements need. All of them are short.
    private mutating func merge(
        _ elements: ArraySlice<SortedElement>, at path: inout Tree.Path, in tree: inout Tree
    ) -> PutOutcome {
        let (format, bytesMax, leaf) = (tree.format, tree.leafBytesMax, node(path, 0))
        let total = leaf.count + elements.count
        let leafCount = total <= tree.leafCountMax ? 1 : (total - 1) / tree.filledLeafCount + 1
        let countMax = (total - 1) / leafCount + 1
        return ByteRun.withScratch(2 * bytesMax + countMax) { scratch in
            scratch.copy(from: leaf.payload, count: leaf.payloadBytes)
            let old = Pack(
                base: scratch, count: leaf.count, dataBytes: leaf.pack.dataBytes, addresses: leaf.addresses)
            let (data, lengths) = (scratch + bytesMax, scratch + 2 * bytesMax)
            var (at, next, isFirst) = (Pack.Position(), elements.startIndex, true)
            while at.index < old.count || next < elements.endIndex {
                var (count, dataBytes) = (0, 0)
                while count < countMax, at.index < old.count || next < elements.endIndex {
                    var order = at.index < old.count ? -1 : 1
                    if order < 0, next < elements.endIndex {
                        order = format.compare(old.bytes(at: at), to: elements[next].record)
                    }
                    if order == 0 { return .unchanged }
                    let length = order < 0 ? old.size(at.index) : format.byteCount(of: elements[next].record)
                    guard dataBytes &+ length &+ count < bytesMax else { break }
                    if order < 0 {
                        (data + dataBytes).copy(short: old.bytes(at: at))
                        at = old.next(at)
                    } else {
                        format.writeInline(elements[next].record, to: data + dataBytes)
                        next &+= 1
                    }
                    lengths[count] = UInt8(truncatingIfNeeded: length)
                    (count, dataBytes) = (count &+ 1, dataBytes &+ length)
                }
                let hasRoom =
                    isFirst
                    ? emptyLeaf(payload: dataBytes + count, at: &path, in: &tree)
                    : addLeaf(payload: dataBytes + count, at: &path, in: &tree)
                guard hasRoom else { return .noRoom }
                node(path, 0).fill(ByteRun(data, dataBytes), lengths: ByteRun(lengths, count))
                recount(isFirst ? count - old.count : count, above: 0, path, in: &tree)
                (path.position, isFirst) = (node(path, 0).pack.end, false)
            }
            return .added
        }
    }

    /// Puts an empty leaf in the place of the path's. The caller fills it and corrects the counts.
    private mutating func emptyLeaf(payload: Int, at path: inout Tree.Path, in tree: inout Tree) -> Bool {
        guard let leaf = makeNode(level: 0, payload: payload, in: &tree) else { return false }
        drop(node(path, 0), from: &tree)
        (path.nodes[0], path.position) = (leaf.handle, Pack.Position())
        if path.top == 0 {
            tree.root = leaf.handle
        } else {
            node(path, 1).setChild(path[index: 1], leaf.handle)
        }
        return true
    }

    /// Adds records that sort behind all that the tree has. False where there is no room.
    private mutating func append(_ elements: [SortedElement], _ blocks: LongBlocks, to tree: inout Tree)
        -> Bool
    {
        let format = tree.format
        func record(_ index: Int) -> Record { elements[index].record }
        let countMax = tree.filledLeafCount
        var first = 0
        while first < elements.count {
            var (end, dataBytes) = (first, 0)
            while end < elements.count, end &- first < countMax {
                var length = format.byteCount(of: record(end))
                if length > format.insideBytesMax, !blocks.all.isEmpty {
                    length = Pack.size(ofLength: Pack.outside)
                }
                guard length <= format.insideBytesMax, dataBytes &+ length &+ end &- first < tree.leafBytesMax
                else { break }
                (end, dataBytes) = (end &+ 1, dataBytes &+ length)
            }
            var path = tree.path(toRank: tree.count, arena.addresses)
            // A few short records between long ones do not get a leaf of their own.
            guard end - first >= 8 else {
                guard insert(elements[first], blocks, at: &path, in: &tree) else {
                    return false
                }
                first += 1
                continue
            }
            guard addLeaf(payload: dataBytes + end - first, at: &path, in: &tree) else { return false }
            let leaf = node(path, 0)
            var offset = 0
            for index in first..<end where !blocks.all.isEmpty {
                if let block = blocks[elements[index]] { TreeNode(block, leaf.addresses).base.prefetch() }
            }
            for index in first..<end {
                var length = Pack.outside
                if let block = blocks[elements[index]] {
                    leaf.payload.store(block.rawValue, at: offset)
                    attach(TreeNode(block, leaf.addresses), to: &tree)
                } else {
                    length = UInt8(truncatingIfNeeded: format.byteCount(of: record(index)))
                    format.writeInline(record(index), to: leaf.payload + offset)
                }
                leaf.payload[dataBytes &+ index &- first] = length
                offset &+= Pack.size(ofLength: length)
            }
            leaf.pack = Pack(
                base: leaf.payload, count: end - first, dataBytes: dataBytes, addresses: leaf.addresses)
            recount(end - first, above: 0, path, in: &tree)
            first = end
        }
        return true
    }
}
