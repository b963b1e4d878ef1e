// The `coronet cluster` commands. They run on one thread and need only the standard CLUSTER, CONFIG and INFO commands,
// so they also manage redis-server nodes. Each reads the nodes (Nodes/), makes a plan as a pure value (Placement/),
// and applies the steps that are still missing, which makes it safe to repeat. Backup/ leaves its work for each key to the module Backup.

/// Why a command stopped, in words for the operator.
package struct AdminError: Error, Equatable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

/// "1 replica", "2 replicas".
package func counted(_ count: Int, _ singular: String, _ plural: String? = nil) -> String {
    "\(count) \(count == 1 ? singular : plural ?? singular + "s")"
}

/// The rows as lines with aligned columns. All rows have the same length.
func tableLines(_ rows: [[String]]) -> [String] {
    let widths = (rows.first ?? []).indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
    return rows.map { row in
        let padded = zip(row.dropLast(), widths).map { $0 + String(repeating: " ", count: $1 - $0.count) }
        return (padded + row.suffix(1)).joined(separator: "  ")
    }
}
