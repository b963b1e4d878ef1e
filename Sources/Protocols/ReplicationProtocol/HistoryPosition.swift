/// Which writes a copy of the data contains: a replication ID, an offset, and the IDs that this one descends from.
package struct HistoryPosition: Equatable, Sendable {
    /// An earlier ID, and the offset at which the history left it.
    package struct Ancestor: Equatable, Sendable {
        package let id: String
        package let offset: Int64

        package init(id: String, offset: Int64) { (self.id, self.offset) = (id, offset) }

        /// Reads `text`.
        package init?(_ text: some StringProtocol) {
            let parts = String(text).split(separator: "@")
            guard parts.count == 2, ReplicationHistory.isID(parts[0]),
                let offset = HistoryPosition.offset(parts[1])
            else { return nil }
            self.init(id: String(parts[0]), offset: offset)
        }

        package var text: String { "\(id)@\(offset)" }
    }

    /// How one position stands to another.
    package enum Relation: CaseIterable, Sendable {
        case same
        /// It contains all writes of the other, and perhaps more.
        case ahead
        /// The other has gone on from it, or from a point before it under a later ID.
        case behind
        /// It has left the other's history under a later ID, without the other's last writes.
        case branched
        /// Both have left a common ancestor.
        case diverged
        case unrelated
    }

    /// The most ancestors that are kept. With these, `text` still fits an AOF annotation.
    package static let ancestorsMax = 12

    /// Empty if only the offset is known.
    package var id: String
    package var offset: Int64
    /// The latest first.
    package var ancestors: [Ancestor]
    /// The data is precisely the stream up to `offset`, so the stream can resume there. Otherwise it may hold later writes too.
    package var isExact: Bool

    package init(id: String, offset: Int64, ancestors: [Ancestor] = [], isExact: Bool = false) {
        (self.id, self.offset, self.isExact) = (id, offset, isExact)
        self.ancestors = Array(ancestors.prefix(Self.ancestorsMax))
    }

    /// Reads `text`.
    package init?(_ text: some StringProtocol) {
        let parts = text.split(separator: "/")
        let all = parts.compactMap { Ancestor($0) }
        guard let first = all.first, all.count == parts.count else { return nil }
        self.init(id: first.id, offset: first.offset, ancestors: Array(all.dropFirst()))
    }

    /// `id@offset`, then the ancestors, separated by `/`. It does not include `isExact`.
    package var text: String { Self.text(of: [Ancestor(id: id, offset: offset)] + ancestors) }

    package static func text(of ancestors: [Ancestor]) -> String {
        ancestors.map(\.text).joined(separator: "/")
    }

    static func offset(_ text: some StringProtocol) -> Int64? {
        Int64(text).flatMap { (0...Int64.max / 2).contains($0) ? $0 : nil }
    }

    /// This history at an earlier offset, under the ID that it had there.
    package func rewound(to earlier: Int64) -> HistoryPosition {
        // At the very offset of a change of ID, the later ID may hold writes that no offset counts.
        let passed = ancestors.prefix { earlier < $0.offset }
        return HistoryPosition(
            id: passed.last?.id ?? id, offset: earlier, ancestors: Array(ancestors.dropFirst(passed.count)))
    }

    package func relation(to other: HistoryPosition) -> Relation {
        // Offsets continue from one ID to the next, so without IDs they are the best guide, as in an election.
        if id == other.id || id.isEmpty || other.id.isEmpty {
            return offset == other.offset ? .same : offset > other.offset ? .ahead : .behind
        }
        if let branch = ancestors.first(where: { $0.id == other.id }) {
            return other.offset <= branch.offset ? .ahead : .branched
        }
        if other.ancestors.contains(where: { $0.id == id }) { return .behind }
        return ancestors.contains { mine in other.ancestors.contains { $0.id == mine.id } }
            ? .diverged : .unrelated
    }
}
