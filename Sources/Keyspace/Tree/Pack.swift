import Memory

/// Records side by side: the value of a small collection, and the payload of a tree's leaf.
///
/// ```
///  | record 0 | record 1 | ... | length 0 | length 1 | ... |      one byte for each length
/// ```
/// A record of more than 254 bytes lies in a block of its own (only in trees). Its length is 255, and its handle stands here.
struct Pack {
    /// Before a record, or behind the last.
    struct Position {
        var index = 0
        var offset = 0
    }

    let base: Address
    var count: Int
    var dataBytes: Int
    let addresses: AddressMap

    static var recordBytesMax: Int { 254 }
    static var outside: UInt8 { 255 }

    var byteCount: Int { dataBytes &+ count }
    var end: Position { Position(index: count, offset: dataBytes) }

    @inline(__always) func length(_ index: Int) -> UInt8 { base[dataBytes &+ index] }
    @inline(__always) static func size(ofLength length: UInt8) -> Int { length == outside ? 4 : Int(length) }
    @inline(__always) func size(_ index: Int) -> Int { Pack.size(ofLength: length(index)) }

    func size(from first: Int, to end: Int) -> Int {
        var (sum, index) = (0, first)
        while index < end {
            sum &+= size(index)
            index &+= 1
        }
        return sum
    }

    /// Counted from the nearer end.
    func position(_ index: Int) -> Position {
        let offset =
            index <= count >> 1 ? size(from: 0, to: index) : dataBytes &- size(from: index, to: count)
        return Position(index: index, offset: offset)
    }

    @inline(__always) func next(_ position: Position) -> Position {
        Position(index: position.index &+ 1, offset: position.offset &+ size(position.index))
    }

    /// The block of a record that lies outside.
    @inline(__always) func block(at position: Position) -> Handle? {
        guard length(position.index) == Pack.outside else { return nil }
        return Handle(rawValue: base.load(UInt32.self, at: position.offset))
    }

    @inline(__always) func bytes(at position: Position) -> ByteRun {
        if let block = block(at: position) { return TreeNode(block, addresses).record }
        return ByteRun(base + position.offset, Int(length(position.index)))
    }

    func forEachBlock(from start: Position, to end: Int, _ body: (Handle, Position) -> Void) {
        var position = start
        while position.index < end {
            if let block = block(at: position) { body(block, position) }
            position = next(position)
        }
    }

    /// Visits a range of records, which is not empty, until `body` answers false. Returns whether it never did.
    @inline(__always)
    func forEach(in range: Range<Int>, reversed: Bool, _ body: (ByteRun) -> Bool) -> Bool {
        var at = position(reversed ? range.upperBound : range.lowerBound)
        for _ in 0..<range.count {
            if reversed { at = Position(index: at.index &- 1, offset: at.offset &- size(at.index &- 1)) }
            guard body(bytes(at: at)) else { return false }
            if !reversed { at = next(at) }
        }
        return true
    }

    // MARK: Searching

    /// In sorted records: the first that does not sort before `wanted`.
    @inline(__always) func seek(_ wanted: Record, _ format: RecordFormat) -> (Position, isFound: Bool) {
        var at = Position()
        while at.index < count {
            let order = format.compare(bytes(at: at), to: wanted)
            if order >= 0 { return (at, order == 0) }
            at = next(at)
        }
        return (at, false)
    }

    /// The same in whole numbers that are sorted by value.
    func seek(number: ByteRun) -> (Position, isFound: Bool) {
        let minus = UInt8(ascii: "-")
        let isNegative = number.start[0] == minus
        var at = Position()
        while at.index < count {
            let other = bytes(at: at)
            if (other.start[0] == minus) == isNegative {
                let order =
                    other.count == number.count ? other.compare(to: number) : other.count &- number.count
                if isNegative ? order <= 0 : order >= 0 { return (at, order == 0) }
            } else if isNegative {
                break
            }
            at = next(at)
        }
        return (at, false)
    }

    /// The record with this key, whatever the order.
    @inline(__always) func find(_ key: ByteRun, _ format: RecordFormat) -> Position? {
        var at = Position()
        while at.index < count {
            if format.keyAndValue(of: bytes(at: at)).key.isEqual(to: key) { return at }
            at = next(at)
        }
        return nil
    }

    // MARK: Changing. The caller has made room, and stores `count` and `dataBytes` afterwards.

    /// Opens a gap for one record and returns it.
    mutating func open(at position: Position, length: UInt8) -> Address {
        let size = Pack.size(ofLength: length)
        let lengths = base + (dataBytes &+ position.index)
        (lengths + (size &+ 1)).copy(from: lengths, count: count &- position.index)
        let gap = base + position.offset
        (gap + size).copy(from: gap, count: dataBytes &+ position.index &- position.offset)
        lengths[size] = length
        dataBytes &+= size
        count &+= 1
        return gap
    }

    mutating func remove(at position: Position, count removed: Int) {
        let end = position.index &+ removed
        let size = size(from: position.index, to: end)
        let gap = base + position.offset
        gap.copy(from: gap + size, count: dataBytes &+ position.index &- position.offset &- size)
        (base + (dataBytes &- size &+ position.index)).copy(
            from: base + (dataBytes &+ end), count: count &- end)
        dataBytes &-= size
        count &-= removed
    }

    /// Appends the records of another pack from a position on.
    mutating func append(_ other: Pack, from start: Position) {
        let (size, added) = (other.dataBytes - start.offset, other.count - start.index)
        (base + dataBytes + size).copy(from: base + dataBytes, count: count)
        (base + dataBytes).copy(from: other.base + start.offset, count: size)
        dataBytes += size
        (base + dataBytes + count).copy(from: other.base + other.dataBytes + start.index, count: added)
        count += added
    }
}
