import Glibc
import Memory

// Reading ranges of an ordered map.
extension CollectionView {
    /// The ranks of the keys from `first` on that sort before `end`, or with `includesEnd` not behind it.
    package func ranks(fromKey first: RawSpan, toKey end: RawSpan, includesEnd: Bool) -> Range<Int> {
        guard let (tree, addresses) = map else { return 0..<0 }
        let end = Record(mapKey: ByteRun(end))
        var path = Tree.Path()
        _ = tree.bisectMap(Record(mapKey: ByteRun(first)), &path, addresses)
        let start = tree.rank(of: path, addresses)
        // A range of a few keys needs no second search.
        let pack = TreeNode(path.nodes[0], addresses).pack
        var (at, rank) = (path.position, start)
        while at.index < pack.count, rank &- start < 4 {
            let order = end.order(ofMapRecord: pack.bytes(at: at))
            if order >= 0 { return start..<(order == 0 && includesEnd ? rank + 1 : rank) }
            (at, rank) = (pack.next(at), rank &+ 1)
        }
        if rank == count { return start..<count }
        let isFound = tree.bisectMap(end, &path, addresses)
        return start..<max(start, tree.rank(of: path, addresses) + (isFound && includesEnd ? 1 : 0))
    }

    /// Of the first key that begins with some bytes.
    package func firstRank(withPrefix prefix: RawSpan) -> Int? {
        let rank = rank(ofKey: prefix, after: false)
        guard rank < count, case let key = self[rank].record.key, key.count >= prefix.byteCount else {
            return nil
        }
        return ByteRun(key.start, prefix.byteCount).isEqual(to: ByteRun(prefix)) ? rank : nil
    }

    @inline(__always) func findInMap(_ key: ByteRun) -> Record? {
        guard let (tree, addresses) = map else { return nil }
        var (wanted, path) = (Record(mapKey: key), Tree.Path())
        guard tree.bisectMap(wanted, &path, addresses) else { return nil }
        let stored = TreeNode(path.nodes[0], addresses).pack.bytes(at: path.position)
        wanted.value = RecordFormat.map.keyAndValue(of: stored).value
        return wanted
    }

    /// Visits the records of some ranks, as many at a time as lie side by side, until `body` answers false.
    ///
    /// A record is `key length | key | value`, the length in seven bits a byte. `lengths` has one byte for each record, and other
    /// bytes may follow the last one in `records`. A record of more than 254 bytes comes alone and without `lengths`.
    package func forEachRun(in ranks: Range<Int>, _ body: (_ records: RawSpan, _ lengths: RawSpan) -> Bool) {
        guard !ranks.isEmpty else { return }
        guard let (tree, addresses) = map, ranks.lowerBound >= 0, ranks.upperBound <= count else {
            preconditionFailure("a rank beyond the ordered map")
        }
        var left = ranks
        while !left.isEmpty {
            let path = tree.path(toRank: left.lowerBound, addresses)
            let pack = TreeNode(path.nodes[0], addresses).pack
            var at = path.position
            let end = min(pack.count, at.index + left.count)
            left = left.dropFirst(end - at.index)
            while at.index < end {
                let first = pack.base + (pack.dataBytes + at.index)
                // Unsafe: these are the lengths of the leaf's records.
                let long = unsafe memchr(first.pointer, Int32(Pack.outside), end - at.index)
                let count = unsafe long.map { unsafe Address($0).distance(from: first) } ?? end - at.index
                let records =
                    count == 0
                    ? pack.bytes(at: at) : ByteRun(pack.base + at.offset, pack.byteCount - at.offset)
                // Unsafe: the bytes are the collection's.
                let (recordBytes, lengthBytes) = unsafe (records.buffer, ByteRun(first, count).buffer)
                guard unsafe body(RawSpan(_unsafeBytes: recordBytes), RawSpan(_unsafeBytes: lengthBytes))
                else {
                    return
                }
                let next = at.index + max(1, count)
                if next == end { break }
                at = Pack.Position(index: next, offset: at.offset + pack.size(from: at.index, to: next))
            }
        }
    }
}
