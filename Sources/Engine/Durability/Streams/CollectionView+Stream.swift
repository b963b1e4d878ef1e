import Keyspace
import Wire

// Reading a stream's map; see `StreamKey`.
extension CollectionView {
    package func rank(of key: StreamKey) -> Int { key.bytes.withBytes { rank(ofKey: $0, after: false) } }

    /// The ranks of the keys with a prefix, which ends in a tag or a name.
    package func ranks(under prefix: StreamKey) -> Range<Int> {
        prefix.bytes.withBytesAndSuccessor { ranks(fromKey: $0, toKey: $1, includesEnd: false) }
    }

    /// The first of those, with one search.
    package func firstRank(under prefix: StreamKey) -> Int? {
        prefix.bytes.withBytes { firstRank(withPrefix: $0) }
    }

    /// `ranks(under: .entries)`, with one search: only the header and the shared names sort before the entries.
    package var entryRanks: Range<Int> {
        var start = 0
        forEach(in: 0..<min(2, count)) { element in
            if element.key.byte(at: 0) == 0 { start += 1 }
            return true
        }
        return start..<rank(of: .groups)
    }

    /// The ranks of the keys that consist of a prefix and an ID from `first` through `last`.
    package func ranks(under prefix: StreamKey, from first: StreamID, through last: StreamID = .max) -> Range<
        Int
    > {
        let (start, end) = (prefix.adding(first), prefix.adding(last))
        return start.bytes.withBytes { start in
            end.bytes.withBytes { ranks(fromKey: start, toKey: $0, includesEnd: true) }
        }
    }

    package func contains(_ key: StreamKey) -> Bool { key.bytes.withBytes { contains($0) } }

    /// Passes the value of a key to `body`; nil if there is no such key.
    @inline(__always) func read<Value>(_ key: StreamKey, _ body: (RawSpan) -> Value) -> Value? {
        key.bytes.withBytes { bytes in
            guard let value = value(of: bytes) else { return nil }
            return body(value)
        }
    }

    /// Passes the fields of an entry to `body`. False if there is no such entry.
    package func readEntry(_ id: StreamID, _ body: (RawSpan) -> Void) -> Bool {
        read(.entries.adding(id), body) != nil
    }

    /// The ID that the key at a rank ends with.
    package func id(at rank: Int) -> StreamID { self[rank].streamID }

    package func name(at rank: Int, under prefix: StreamKey) -> [UInt8] { prefix.name(in: self[rank].key) }

    // The header and the shared names sort first, and are found faster by rank than by key.

    package var header: StreamHeader {
        guard count > 0 else { return StreamHeader() }
        let first = self[0]
        // A stream that never had an entry has no header, and its first key may be any other.
        return first.key.byte(at: 0) == 0 ? StreamHeader(first.value) : StreamHeader()
    }

    /// See `StreamFields`. Only a stream with a header has them.
    package var sharedNames: RawSpan {
        @_lifetime(copy self) get {
            guard count > 1 else { return RawSpan() }
            let second = self[1]
            return second.key.byte(at: 0) == 0 ? second.value : RawSpan()
        }
    }

    package func group(at rank: Int) -> StreamGroup { StreamGroup(self[rank].value) }
    package func group(_ name: [UInt8]) -> StreamGroup? { read(.group(name)) { StreamGroup($0) } }

    package func pendingEntry(at rank: Int) -> PendingEntry { PendingEntry(self[rank].value) }

    package func pendingEntry(_ id: StreamID, of group: [UInt8]) -> PendingEntry? {
        read(.pending(id, of: group)) { PendingEntry($0) }
    }

    package func consumerTimes(at rank: Int) -> ConsumerTimes { ConsumerTimes(self[rank].value) }

    /// Nil if there is no such consumer.
    package func times(of consumer: StreamKey) -> ConsumerTimes? { read(consumer) { ConsumerTimes($0) } }

    /// The time in a key under `StreamKey.deliveries`.
    package func deliveredMillis(at rank: Int) -> Int64 {
        let key = self[rank].key
        return Int64(bitPattern: key.bigEndian(at: key.byteCount - 24))
    }

    package var streamSummary: StreamSummary {
        let entries = entryRanks
        return StreamSummary(
            header: header, length: entries.count, firstID: entries.first.map { id(at: $0) } ?? .zero)
    }
}

extension Element {
    /// The ID that its key in a stream's map ends with.
    package var streamID: StreamID {
        let key = key
        return StreamKey.isEntry(key) ? StreamID(entryKey: key) : StreamID(key, at: key.byteCount - 16)
    }
}

// Writing a stream's map.
extension Shard {
    package mutating func put(_ key: StreamKey, value: RawSpan, in stream: inout CollectionRef) -> PutOutcome
    {
        key.bytes.withBytes { put($0, value: value, in: &stream) }
    }

    package mutating func put(_ key: StreamKey, bytes: ShortBytes, in stream: inout CollectionRef)
        -> PutOutcome
    {
        bytes.withBytes { put(key, value: $0, in: &stream) }
    }

    package mutating func put(header: StreamHeader, in stream: inout CollectionRef) -> PutOutcome {
        StreamKey.header.bytes.withBytes { key in
            header.bytes.withBytes { put(lowest: key, value: $0, in: &stream) }
        }
    }

    /// Adds an entry behind the others.
    package mutating func append(entry id: StreamID, fields: RawSpan, to stream: inout CollectionRef)
        -> PutOutcome
    {
        StreamKey.entries.adding(id).bytes.withBytes { append($0, value: fields, to: &stream) }
    }

    @discardableResult
    package mutating func remove(_ key: StreamKey, from stream: inout CollectionRef) -> Bool {
        key.bytes.withBytes { remove($0, from: &stream) }
    }
}

/// What a consumer group's position and lag are computed from.
package struct StreamSummary {
    package var header: StreamHeader
    package var length: Int
    /// Zero in an empty stream.
    package var firstID: StreamID

    /// How many entries had ever been added up to an ID; nil where that cannot be told.
    package func entriesAdded(through id: StreamID) -> Int64? {
        if header.entriesAdded == 0 || id == header.lastID { return header.entriesAdded }
        guard id < header.lastID else { return nil }
        if length == 0 { return header.entriesAdded }
        guard id == .zero || id >= header.maxDeletedID, isContiguous, id <= firstID else { return nil }
        return header.entriesAdded - Int64(length) + (id == firstID ? 1 : 0)
    }

    /// Entries that a group has yet to read; nil where that cannot be told.
    package func lag(of group: StreamGroup) -> Int64? {
        if header.entriesAdded == 0 || length == 0 { return 0 }
        // Entries that were trimmed before the group read them will never be delivered.
        if group.lastID < firstID, isContiguous { return Int64(length) }
        let counted = hasGaps(from: group.lastID) ? nil : group.entriesRead
        return (counted ?? entriesAdded(through: group.lastID)).map { header.entriesAdded &- $0 }
    }

    /// Moves a group on to the next entry.
    package func advance(_ group: inout StreamGroup, to id: StreamID) {
        if let read = group.entriesRead, read < .max, group.lastID >= firstID, !hasGaps(from: group.lastID) {
            group.entriesRead = read + 1
        } else {
            group.entriesRead = entriesAdded(through: id)
        }
        group.lastID = id
    }

    /// Whether no entry was deleted from between the remaining ones, or from behind them.
    private var isContiguous: Bool { header.maxDeletedID < firstID }

    /// Whether an entry at or after this ID was deleted.
    private func hasGaps(from id: StreamID) -> Bool {
        length > 0 && header.maxDeletedID != .zero && header.maxDeletedID >= id
    }
}
