import Memory

/// Neighbouring elements of an ordered map in the form that its leaves have, so that storing them costs one copy for each leaf.
struct SortedRun: Sendable {
    /// `key length | key | value`, side by side. Keys are shorter than 128 bytes.
    fileprivate var records: [UInt8] = []
    /// One for each record; `Pack.outside` stands for the next of `longLengths`.
    fileprivate var lengths: [UInt8] = []
    fileprivate var longLengths: [Int] = []

    mutating func removeAll() {
        records.removeAll(keepingCapacity: true)
        lengths.removeAll(keepingCapacity: true)
        longLengths = []
    }
}

extension CollectionImage {
    /// Adds records to an ordered map. Their keys ascend, also from call to call, and no other key of the map lies between two.
    /// - Parameters:
    ///   - records: `key length | key | value`, side by side. Keys are shorter than 128 bytes.
    ///   - lengths: one byte for each record; 255 stands for the next of `longLengths`, which are above 254.
    package mutating func append(sorted records: RawSpan, lengths: RawSpan, longLengths: [Int]) {
        precondition(kind == .stream, "only an ordered map is sorted by key")
        var run = sortedRun.take() ?? SortedRun()
        // Unsafe: the bytes are copied within the call.
        unsafe run.records.append(contentsOf: ByteRun(records).buffer)
        unsafe run.lengths.append(contentsOf: ByteRun(lengths).buffer)
        if !longLengths.isEmpty { run.longLengths += longLengths }
        sortedRun = run
    }
}

extension Shard {
    /// After a failure the tree is valid, and holds a part of the run.
    mutating func insert(_ run: SortedRun, in tree: inout Tree) -> PutOutcome {
        defer { withExtendedLifetime(run) {} }
        // Unsafe: the arrays live unchanged until the end of the call.
        var records = unsafe run.records.withUnsafeBytes { unsafe ByteRun($0) }
        var lengths = unsafe run.lengths.withUnsafeBytes { unsafe ByteRun($0) }
        var longLengths = run.longLengths.makeIterator()
        let (countMax, bytesMax) = (tree.leafCountMax, tree.leafBytesMax)
        while lengths.count > 0 {
            // As many short records as fit a leaf, or one long record.
            var (count, bytes) = (0, 0)
            while count < min(countMax, lengths.count) {
                let length = Int(lengths.start[count])
                guard length <= Pack.recordBytesMax, bytes &+ length &+ count < bytesMax else { break }
                Self.check(length, ofFirstIn: records.dropping(bytes))
                (count, bytes) = (count &+ 1, bytes &+ length)
            }
            if count == 0 {
                bytes = longLengths.next() ?? 0
                Self.check(bytes, ofFirstIn: records)
            }
            let first = RecordFormat.map.read(
                ByteRun(records.start, count == 0 ? bytes : Int(lengths.start[0])))
            var (path, isFound) = tree.path(to: first, arena.addresses)
            if isFound { return .unchanged }
            let isStored =
                count == 0
                ? insert(first, at: &path, in: &tree, isEdge: true)
                : insert(ByteRun(records.start, bytes), ByteRun(lengths.start, count), at: &path, in: &tree)
            guard isStored else { return .noRoom }
            (records, lengths) = (records.dropping(bytes), lengths.dropping(max(1, count)))
        }
        return .added
    }

    /// A tree's readers trust these lengths.
    @inline(__always) private static func check(_ length: Int, ofFirstIn records: ByteRun) {
        precondition(
            length > 0 && length <= records.count && Int(records.start[0]) < min(128, length),
            "a record holds its key and lies within its run")
    }

    /// Inserts records that fit one leaf. False where there is no room.
    private mutating func insert(
        _ records: ByteRun, _ lengths: ByteRun, at path: inout Tree.Path, in tree: inout Tree
    ) -> Bool {
        guard lengths.count <= Tree.countMax - tree.count,
            makeRoom(records.count + lengths.count, count: lengths.count, at: &path, in: &tree, isEdge: true)
        else { return false }
        let (leaf, at) = (node(path, 0), path.position)
        var pack = leaf.pack
        let (gap, laterLengths) = (pack.base + at.offset, pack.base + (pack.dataBytes + at.index))
        (laterLengths + (records.count + lengths.count)).copy(
            from: laterLengths, count: pack.count - at.index)
        (gap + records.count).copy(from: gap, count: laterLengths.distance(from: gap))
        gap.copy(from: records.start, count: records.count)
        (laterLengths + records.count).copy(from: lengths.start, count: lengths.count)
        pack.dataBytes += records.count
        pack.count += lengths.count
        leaf.pack = pack
        recount(lengths.count, above: 0, path, in: &tree)
        return true
    }
}
