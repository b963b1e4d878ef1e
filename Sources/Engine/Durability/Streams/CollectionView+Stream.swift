import Keyspace
import Wire

// Reading a stream's map; see `StreamKey`.
extension CollectionView {
    package func rank(of key: StreamKey, after: Bool = false) -> Int {
        let bytes = key.bytes
        return rank(ofKey: bytes.span.raw, after: after)
    }

    /// The ranks of the keys with a prefix.
    package func ranks(under prefix: StreamKey) -> Range<Int> { rank(of: prefix)..<rank(of: prefix.end) }

    /// The ranks of the keys that consist of a prefix and an ID from `first` through `last`.
    package func ranks(under prefix: StreamKey, from first: StreamID, through last: StreamID = .max) -> Range<
        Int
    > {
        let start = rank(of: prefix.adding(first))
        return start..<max(start, rank(of: prefix.adding(last), after: true))
    }

    /// The rank of a key that exists.
    package func find(_ key: StreamKey) -> Int? {
        let bytes = key.bytes
        return rank(of: bytes.span.raw)
    }

    /// The ID that the key at a rank ends with.
    package func id(at rank: Int) -> StreamID {
        let element = self[rank]
        return StreamID(element.key, at: element.key.byteCount - 16)
    }

    package func name(at rank: Int, under prefix: StreamKey) -> [UInt8] { prefix.name(in: self[rank].key) }

    package var header: StreamHeader { find(.header).map { StreamHeader(self[$0].value) } ?? StreamHeader() }

    package func group(at rank: Int) -> StreamGroup { StreamGroup(self[rank].value) }
    package func group(_ name: [UInt8]) -> StreamGroup? { find(.groups.adding(name)).map { group(at: $0) } }

    package func pendingEntry(at rank: Int) -> PendingEntry { PendingEntry(self[rank].value) }

    package func pendingEntry(_ id: StreamID, of group: [UInt8]) -> PendingEntry? {
        find(.pending(of: group).adding(id)).map { pendingEntry(at: $0) }
    }

    /// When the consumer at a rank was last seen.
    package func seenMillis(at rank: Int) -> Int64 { Int64(bitPattern: self[rank].value.bigEndian(at: 0)) }

    package var streamSummary: StreamSummary {
        let entries = ranks(under: .entries)
        return StreamSummary(
            header: header, length: entries.count, firstID: entries.first.map { id(at: $0) } ?? .zero)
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
        guard !hasGaps(from: .zero), id <= firstID else { return nil }
        return header.entriesAdded - Int64(length) + (id == firstID ? 1 : 0)
    }

    /// Entries that a group has yet to read; nil where that cannot be told.
    package func lag(of group: StreamGroup) -> Int64? {
        if header.entriesAdded == 0 { return 0 }
        let counted = hasGaps(from: group.lastID) ? nil : group.entriesRead
        return (counted ?? entriesAdded(through: group.lastID)).map { header.entriesAdded &- $0 }
    }

    /// Moves a group on to the next entry.
    package func advance(_ group: inout StreamGroup, to id: StreamID) {
        if let read = group.entriesRead, read < .max, !hasGaps(from: id) {
            group.entriesRead = read + 1
        } else {
            group.entriesRead = entriesAdded(through: id)
        }
        group.lastID = id
    }

    /// Whether an entry at or after this ID was deleted from between the remaining ones.
    private func hasGaps(from id: StreamID) -> Bool {
        length > 0 && header.maxDeletedID != .zero && header.maxDeletedID >= max(firstID, id)
    }
}
