/// Names the sequence of writes that a node's offset counts. Two nodes with equal ID and offset hold equal data.
package struct ReplicationHistory: Equatable, Sendable {
    /// 40 hexadecimal digits.
    package private(set) var id: String
    /// The history that this one branched from at a promotion, and the offset up to which they agree.
    package private(set) var previousID: String?
    package private(set) var branchOffset: Int64 = 0
    /// All earlier IDs that are remembered, the latest first. They say which copy is newer; only `previousID` can be resumed.
    package private(set) var ancestors: [HistoryPosition.Ancestor]

    package init(id: String, ancestors: [HistoryPosition.Ancestor] = []) {
        (self.id, self.ancestors) = (id, ancestors)
    }

    /// Continues under a new ID. Replicas of the old one can still resume from `offset` or earlier.
    package mutating func branch(to newID: String, at offset: Int64) {
        let old = id
        leave(for: newID, at: offset)
        (previousID, branchOffset) = (old, offset)
    }

    /// Continues under a new ID, from data that holds at least the old one's writes up to `offset`. Nobody can resume.
    package mutating func leave(for newID: String, at offset: Int64) {
        let kept = ancestors.filter { $0.id != newID }.prefix(HistoryPosition.ancestorsMax - 1)
        self = ReplicationHistory(id: newID, ancestors: [.init(id: id, offset: offset)] + kept)
    }

    /// Whether a replica with this ID and offset holds a prefix of this history.
    package func contains(id other: String, offset: Int64) -> Bool {
        other == id || other == previousID && offset <= branchOffset
    }

    package static func randomID() -> String {
        (0..<40).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()
    }

    static func isID(_ text: Substring) -> Bool {
        text.utf8.count == 40 && text.allSatisfy { $0.isASCII && $0.isHexDigit }
    }
}

/// Why replication cannot go on, or a request is refused.
package struct ReplicationError: Error, Equatable {
    package let text: String

    package init(_ text: String) { self.text = text }
}
