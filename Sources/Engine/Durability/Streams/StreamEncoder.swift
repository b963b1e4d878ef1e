import Keyspace
import Wire

/// Writes a stream in the RDB form of Redis 7.0, a slice at a time.
///
///     nodes | { first ID | listpack } | length | last ID | first ID | max deleted ID | entries added
///     groups | { name | last ID | entries read | pending | { ID | time | deliveries } | consumers | { name | seen | pending | { ID } } }
///
/// A listpack holds `entries | deleted | fields | the first entry's field names | 0`, then for each entry
/// `flags | ID minus the first ID (2) | [fields] | [name] value ... | items before this one`.
struct StreamEncoder {
    static var type: UInt8 { RDBType.stream2 }
    /// Flags of an entry.
    static let isDeleted: Int64 = 1
    static let hasSameFields: Int64 = 2

    /// What is left to write: the last step comes next.
    private enum Step {
        /// The number of nodes stands before them.
        case countNodes(Range<Int>, found: Int)
        case nodes(Range<Int>)
        case summary
        case groups(Range<Int>)
        case pending(Range<Int>)
        case length(Int)
        case consumers(Range<Int>, group: [UInt8])
        case index(Range<Int>)
    }

    private var steps: [Step] = []
    private var hasBegun = false

    /// Handles about `count` elements, and returns whether the stream is complete.
    mutating func append(_ map: CollectionView, to buffer: inout ByteBuffer, atMost count: Int) -> Bool {
        var done = hasBegun ? 0 : begin(map, &buffer, atMost: count)
        while done < count, let step = steps.popLast() {
            done += take(step, map, &buffer, atMost: count - done)
        }
        return steps.isEmpty
    }

    /// Entries that fit one slice are written at once, and the number of their nodes is inserted afterwards. Returns how many
    /// it wrote.
    private mutating func begin(_ map: CollectionView, _ buffer: inout ByteBuffer, atMost count: Int) -> Int {
        let entries = map.entryRanks
        (steps, hasBegun) = ([.summary], true)
        guard entries.count <= count else {
            steps += [.nodes(entries), .countNodes(entries, found: 0)]
            return 0
        }
        let start = buffer.count
        var length = ByteBuffer()
        length.appendRDB(length: UInt64(Self.write(entries, of: map, to: &buffer, atMost: count).nodes))
        buffer.insert(length.bytes, at: start)
        return entries.count
    }

    /// Returns how many elements the step handled, which are about `count` at most.
    private mutating func take(
        _ step: Step, _ map: CollectionView, _ buffer: inout ByteBuffer, atMost count: Int
    ) -> Int {
        switch step {
        case .countNodes(let ranks, let found):
            let taken = StreamNodeWriter.countOfFirstNode(of: ranks, in: map)
            steps.append(taken == 0 ? .length(found) : .countNodes(ranks.dropFirst(taken), found: found + 1))
            return taken
        case .nodes(let ranks) where !ranks.isEmpty:
            let taken = Self.write(ranks, of: map, to: &buffer, atMost: count).entries
            steps.append(.nodes(ranks.dropFirst(taken)))
            return taken
        case .summary:
            let summary = map.streamSummary
            let groups = map.ranks(under: .groups)
            buffer.appendRDB(length: UInt64(summary.length))
            for id in [summary.header.lastID, summary.firstID, summary.header.maxDeletedID] {
                buffer.appendRDB(id)
            }
            buffer.appendRDB(length: UInt64(summary.header.entriesAdded))
            buffer.appendRDB(length: UInt64(groups.count))
            steps.append(.groups(groups))
        case .groups(let ranks) where !ranks.isEmpty:
            let (name, group) = (
                map.name(at: ranks.lowerBound, under: .groups), map.group(at: ranks.lowerBound)
            )
            let (pending, consumers) = (
                map.ranks(under: .pending(of: name)), map.ranks(under: .consumers(of: name))
            )
            buffer.appendRDB(string: name.span.raw, compressing: false)
            buffer.appendRDB(group.lastID)
            buffer.appendRDB(length: UInt64(bitPattern: group.entriesRead ?? -1))
            steps += [
                .groups(ranks.dropFirst()), .consumers(consumers, group: name), .length(consumers.count),
            ]
            steps += [.pending(pending), .length(pending.count)]
        case .pending(let ranks) where !ranks.isEmpty:
            map.forEach(in: ranks.prefix(count)) { element in
                let entry = PendingEntry(element.value)
                buffer.appendRaw(element.streamID)
                buffer.append(word: UInt64(bitPattern: entry.deliveredMillis), length: 8)
                buffer.appendRDB(length: UInt64(entry.deliveries))
                return true
            }
            steps.append(.pending(ranks.dropFirst(count)))
            return min(count, ranks.count)
        case .length(let length): buffer.appendRDB(length: UInt64(length))
        case .consumers(let ranks, let group) where !ranks.isEmpty:
            let name = map.name(at: ranks.lowerBound, under: .consumers(of: group))
            let index = map.ranks(under: .indexes(of: group).adding(name))
            buffer.appendRDB(string: name.span.raw, compressing: false)
            buffer.append(
                word: UInt64(bitPattern: map.consumerTimes(at: ranks.lowerBound).seenMillis), length: 8)
            steps += [.consumers(ranks.dropFirst(), group: group), .index(index), .length(index.count)]
        case .index(let ranks) where !ranks.isEmpty:
            map.forEach(in: ranks.prefix(count)) { element in
                buffer.appendRaw(element.streamID)
                return true
            }
            steps.append(.index(ranks.dropFirst(count)))
            return min(count, ranks.count)
        case .nodes, .groups, .pending, .consumers, .index: break
        }
        return 1
    }

    /// Writes whole nodes until they hold `count` of these entries, or all.
    private static func write(
        _ ranks: Range<Int>, of map: CollectionView, to buffer: inout ByteBuffer, atMost count: Int
    )
        -> (entries: Int, nodes: Int)
    {
        var writer = StreamNodeWriter()
        var (entries, nodes) = (0, 0)
        while entries < min(count, ranks.count) {
            entries += writer.writeFirstNode(of: ranks.dropFirst(entries), in: map, to: &buffer)
            nodes += 1
        }
        return (entries, nodes)
    }
}

extension ByteBuffer {
    /// Sixteen bytes, the highest first.
    mutating func appendRaw(_ id: StreamID) {
        append(word: id.millis.byteSwapped, length: 8)
        append(word: id.sequence.byteSwapped, length: 8)
    }

    fileprivate mutating func appendRDB(_ id: StreamID) {
        appendRDB(length: id.millis)
        appendRDB(length: id.sequence)
    }
}
