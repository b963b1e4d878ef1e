/// A reply to CLUSTER SLOTS: `[first, last, [host, port, ID, ...], replica ...]` for each range.
package struct ClusterSlots: Equatable, Sendable {
    package struct Range: Equatable, Sendable {
        package let slots: ClosedRange<Int>
        /// Its port is 0 once another node has answered at its address: it is then like any primary that cannot be reached.
        package let primary: NodeAddress
        package let replicas: [NodeAddress]
    }

    /// In the order of the reply. No two overlap.
    package private(set) var ranges: [Range] = []
    package private(set) var nodeIDs: Set<String> = []

    package var isComplete: Bool { ranges.reduce(0) { $0 + $1.slots.count } == Slot.count }

    /// Nil if the reply has another form, or gives "?" for a primary's host.
    /// - Parameter asked: the host that was asked, which an empty or null host stands for.
    package init?(_ reply: Reply, asked: String) {
        guard case .array(let entries) = reply else { return nil }
        for entry in entries {
            guard case .array(let parts) = entry, parts.count >= 3, case .integer(let first) = parts[0],
                case .integer(let last) = parts[1], 0 <= first, first <= last, last < Slot.count,
                let primary = read(node: parts[2], asked)
            else { return nil }
            let replicas = parts[3...].compactMap { read(node: $0, asked) }.filter { $0.port != 0 }
            ranges.append(Range(slots: Int(first)...Int(last), primary: primary, replicas: replicas))
        }
        var next = 0
        for slots in ranges.map(\.slots).sorted(by: { $0.lowerBound < $1.lowerBound }) {
            guard slots.lowerBound >= next else { return nil }
            next = slots.upperBound + 1
        }
    }

    private mutating func read(node: Reply, _ asked: String) -> NodeAddress? {
        guard case .array(let fields) = node, fields.count >= 2, case .integer(let number) = fields[1],
            let port = UInt16(exactly: number),
            let host = fields[0] == .null ? "" : fields[0].word, host != "?"
        else { return nil }
        if fields.count > 2, let id = fields[2].word { nodeIDs.insert(id) }
        return NodeAddress(host: host.isEmpty ? asked : host, port: port)
    }
}

extension Reply {
    /// The text of a bulk or simple string.
    var word: String? {
        switch self {
        case .bulk(let bytes), .status(let bytes): String(decoding: bytes, as: UTF8.self)
        default: nil
        }
    }
}
