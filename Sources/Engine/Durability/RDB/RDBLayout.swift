import Keyspace

/// Follows a collection of an RDB file one part at a time, so that reading can stop between any two parts and go on later.
struct RDBLayout: Sendable {
    enum Part: Sendable {
        /// How many of another part follow.
        case count
        /// What the deadlines of a hash's fields count from.
        case deadlineBase
        /// A member, a field with its value, or a node of a list.
        case element
        case streamNode, streamSummary, group, pendingEntry, consumer
        /// The ID of a pending entry that a consumer holds, or has given back.
        case heldID, returnedID
        case producers
    }

    let type: UInt8
    let version: Int
    /// What is left: the last step comes next. `left` is nil while the count has yet to be read.
    private var steps: [(part: Part, left: Int?)]

    /// Whether a type's values consist of parts. The others are one string, or not supported.
    static func hasParts(_ type: UInt8) -> Bool {
        switch type {
        case RDBType.list...RDBType.sortedSet, RDBType.listOfZiplists, RDBType.stream1,
            RDBType.listOfListpacks, RDBType.stream2, RDBType.stream3, RDBType.hashWithDeadlines,
            RDBType.hashWithEarliestDeadline, RDBType.stream4, RDBType.stream5:
            true
        default: false
        }
    }

    init(type: UInt8, version: Int) {
        precondition(Self.hasParts(type), "a value that is one string has no layout")
        (self.type, self.version) = (type, version)
        if RDB.kind(ofType: type) == .stream {
            steps = [(.group, nil), (.streamSummary, 1), (.streamNode, nil)]
            if type >= RDBType.stream4 { steps.insert((.producers, 1), at: 0) }
        } else {
            steps = [(.element, nil)]
            if type == RDBType.hashWithEarliestDeadline { steps.append((.deadlineBase, 1)) }
        }
    }

    var isComplete: Bool { steps.isEmpty }

    /// How many elements come next, if the type is one that `readShortElements` reads.
    var shortElementsLeft: Int? {
        type <= RDBType.sortedSet && type != RDBType.sortedSetOfTexts ? steps.last?.left : nil
    }

    /// The caller has read so many of those.
    mutating func pass(shortElements count: Int) {
        if let left = shortElementsLeft { setLeft(left - count) }
    }

    /// Passes over the next part and says what it was. Where it throws, only the cursor has changed.
    @discardableResult
    mutating func skip(_ cursor: inout RDBCursor) throws(RDBError) -> Part {
        let last = steps.count - 1
        let part = steps[last].part
        guard let left = steps[last].left else {
            setLeft(try cursor.count())
            return .count
        }
        try cursor.skip(part, type: type, version: version)
        setLeft(left - 1)
        if part == .group {
            if type >= RDBType.stream5 { steps.append((.returnedID, nil)) }
            steps += [(.consumer, nil), (.pendingEntry, nil)]
        } else if part == .consumer {
            steps.append((.heldID, nil))
        }
        return part
    }

    private mutating func setLeft(_ count: Int) {
        if count == 0 { steps.removeLast() } else { steps[steps.count - 1].left = count }
    }
}

extension RDBCursor {
    fileprivate mutating func skip(_ part: RDBLayout.Part, type: UInt8, version: Int) throws(RDBError) {
        switch part {
        case .count: _ = try count()
        case .deadlineBase: try skip(8)
        case .element: try skipElement(type: type, version: version)
        case .streamNode: for _ in 0..<2 { _ = try string() }
        // How many entries, and the last one's ID; from type 19 on the first's, the largest deleted, and how many ever.
        case .streamSummary: for _ in 0..<(type == RDBType.stream1 ? 3 : 8) { _ = try length() }
        case .group:
            _ = try string()
            for _ in 0..<(type == RDBType.stream1 ? 2 : 3) { _ = try length() }
        case .pendingEntry:
            try skip(16 + 8)
            _ = try length()
        case .consumer:
            _ = try string()
            try skip(type >= RDBType.stream3 ? 16 : 8)
        case .heldID, .returnedID: try skip(16)
        case .producers: try skipProducers()
        }
    }
}
