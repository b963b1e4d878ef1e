import Memory

// Adding many elements to a list's tree, one leaf at a time. A leaf is gathered in scratch memory, because its size is known only at its end.
extension Shard {
    /// A few short records between long ones do not get a leaf of their own.
    private static var gatheredMin: Int { 8 }
    /// Short keys are copied in one piece of this size.
    private static var slackBytes: Int { 32 }

    /// Inserts the elements of an image at the start or the end of a list's tree. False where there is no room.
    mutating func insert(list image: CollectionImage, at start: Int, in tree: inout Tree) -> Bool {
        let (countMax, bytesMax, others) = (tree.leafCountMax, tree.leafBytesMax, tree.count - start)
        guard image.count <= Tree.countMax - tree.count else { return false }
        return ByteRun.withScratch(bytesMax + Self.slackBytes + countMax) { data in
            image.withElements { elements in
                var rest = elements
                let lengths = data + (bytesMax + Self.slackBytes)
                while rest.count > 0 {
                    var path = tree.path(behind: tree.count - others, arena.addresses)
                    let isAtEdge = path[index: 0] == 0 || path[index: 0] == node(path, 0).count
                    let leaf = Self.gatherStored(
                        rest, into: data, lengths, countMax: isAtEdge ? countMax : 0, bytesMax: bytesMax)
                    if leaf.lengths.count >= Self.gatheredMin {
                        guard add(leaf, at: &path, in: &tree) else { return false }
                        rest = leaf.rest
                    } else {
                        let key = CollectionImage.Stored(start: rest.start).key
                        guard insert(Record(key: key), at: &path, in: &tree, isEdge: true) else {
                            return false
                        }
                        rest = rest.dropping(8 + key.count)
                    }
                }
                return true
            }
        }
    }

    /// Appends elements that each follow their length in one byte below 64, while enough of them come in a row.
    /// - Returns: the bytes behind the last; nil where there is no room.
    mutating func append(prefixed elements: ByteRun, atMost count: Int, to tree: inout Tree) -> ByteRun? {
        let (countMax, bytesMax) = (tree.leafCountMax, tree.leafBytesMax)
        let end = tree.count + min(count, Tree.countMax - tree.count)
        return ByteRun.withScratch(bytesMax + Self.slackBytes + countMax) { data in
            var rest = elements
            while true {
                let leaf = Self.gatherPrefixed(
                    rest, into: data, data + (bytesMax + Self.slackBytes),
                    countMax: min(countMax, end - tree.count), bytesMax: bytesMax)
                guard leaf.lengths.count >= Self.gatheredMin else { return rest }
                var path = tree.path(behind: tree.count, arena.addresses)
                guard add(leaf, at: &path, in: &tree) else { return nil }
                rest = leaf.rest
            }
        }
    }

    /// The contents of a leaf, and the input behind them.
    private typealias Gathered = (records: ByteRun, lengths: ByteRun, rest: ByteRun)

    private mutating func add(_ leaf: Gathered, at path: inout Tree.Path, in tree: inout Tree) -> Bool {
        if tree.count > 0 { unshare(&path, in: &tree) }
        guard addLeaf(payload: leaf.records.count + leaf.lengths.count, at: &path, in: &tree) else {
            return false
        }
        node(path, 0).fill(leaf.records, lengths: leaf.lengths)
        recount(leaf.lengths.count, above: 0, path, in: &tree)
        return true
    }

    // Not inlined, so that each loop keeps its state in registers.

    @inline(never) private static func gatherStored(
        _ elements: ByteRun, into data: Address, _ lengths: Address, countMax: Int, bytesMax: Int
    ) -> Gathered {
        gather(elements, into: data, lengths, countMax, bytesMax, longest: Pack.recordBytesMax) {
            CollectionImage.Stored(start: $0).key
        }
    }

    @inline(never) private static func gatherPrefixed(
        _ elements: ByteRun, into data: Address, _ lengths: Address, countMax: Int, bytesMax: Int
    ) -> Gathered {
        gather(elements, into: data, lengths, countMax, bytesMax, longest: 63) { ByteRun($0 + 1, Int($0[0])) }
    }

    /// Copies the first elements, as far as they are short, lie within the input and fit a leaf.
    /// - Parameter key: gives the element whose header is at an address. The next header follows it.
    @inline(__always) private static func gather(
        _ elements: ByteRun, into data: Address, _ lengths: Address, _ countMax: Int, _ bytesMax: Int,
        longest: Int,
        key: (Address) -> ByteRun
    ) -> Gathered {
        let end = elements.start + elements.count
        var (next, count, dataBytes) = (elements.start, 0, 0)
        while end.distance(from: next) > 0, count < countMax {
            let key = key(next)
            let left = end.distance(from: key.start)
            guard dataBytes &+ key.count &+ count < bytesMax else { break }
            if key.count <= slackBytes, left >= slackBytes {
                (data + dataBytes).store(key.start.load(SIMD32<UInt8>.self))
            } else {
                guard key.count <= min(longest, left) else { break }
                (data + dataBytes).copy(short: key)
            }
            lengths[count] = UInt8(truncatingIfNeeded: key.count)
            (next, count, dataBytes) = (key.start + key.count, count &+ 1, dataBytes &+ key.count)
        }
        return (ByteRun(data, dataBytes), ByteRun(lengths, count), ByteRun(next, end.distance(from: next)))
    }
}
