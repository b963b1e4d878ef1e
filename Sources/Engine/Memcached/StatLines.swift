/// A response to `stats`: lines of `STAT name value`, then `END`.
package struct StatLines {
    /// Numbers that do not grow with the number of nodes.
    private static let notAdded: Set = [
        "pointer_size", "accepting_conns", "item_size_max", "tcp_backlog", "active_slabs",
    ]

    package private(set) var fields: [(name: String, value: String)] = []

    /// Ignores other lines.
    package init(_ text: String) {
        for line in text.split(whereSeparator: \.isNewline) {
            let words = line.split(separator: " ", maxSplits: 2)
            if words.count == 3, words[0] == "STAT" { fields.append((String(words[1]), String(words[2]))) }
        }
    }

    /// The statistics of a cluster: the sums over its nodes, except for the fields that are given in `own`.
    package init(summing nodes: [StatLines], own: [String: String]) {
        var sums: [String: UInt64] = [:]
        for (name, value) in nodes.flatMap(\.fields) where !Self.notAdded.contains(name) {
            if let number = UInt64(value) { sums[name, default: 0] &+= number }
        }
        // A node without keys lists no slab class.
        fields = (nodes.max { $0.fields.count < $1.fields.count }?.fields ?? []).map { name, value in
            (name, own[name] ?? sums[name].map { String($0) } ?? value)
        }
    }

    package var text: String { fields.map { "STAT \($0.name) \($0.value)\r\n" }.joined() + "END\r\n" }
}
