/// The part of a marker that says which state of the catalogs the shard's values belong to. With it, a follower that starts
/// finds the migrations that it has missed, and the keys of a column's earlier type. Pure.
///
/// Its words are `t<name>=<digest>` for a table and `c<name>=<values>` for a column of a key rule. Each name is a hash, so that
/// it has no spaces.
struct CatalogRecord: Equatable {
    private var digests: [String: TableState.Digest] = [:]
    /// As `KeyShapes.values`.
    private var values: [String: String] = [:]

    init() {}

    init(_ setup: Setup, rules: [Rule]) {
        for (table, source) in setup.sources { digests[Self.name(table)] = source.state.digest }
        for rule in rules where rule.kind == .key {
            for case .column(let column, nil) in rule.parts {
                values[Self.name(rule.table, column)] = setup.sources[rule.table]?.columnValues[column] ?? nil
            }
        }
    }

    init?(words: ArraySlice<Substring>) {
        for word in words {
            let sides = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard sides.count == 2 else { return nil }
            if word.first == "t", let digest = TableState.Digest(sides[1]) {
                digests[String(sides[0])] = digest
            } else if word.first == "c", let expression = KeyShapes.values(abbreviated: String(sides[1])) {
                values[String(sides[0])] = expression
            } else {
                return nil
            }
        }
    }

    var words: [String] {
        (digests.map { "\($0)=\($1.text)" } + values.map { "\($0)=\(KeyShapes.abbreviation(of: $1))" })
            .sorted()
    }

    func digest(ofTable table: String) -> TableState.Digest? { digests[Self.name(table)] }

    func values(ofTable table: String, column: String) -> String? { values[Self.name(table, column)] }

    private static func name(_ table: String) -> String { "t" + String(table.stableHash, radix: 36) }

    private static func name(_ table: String, _ column: String) -> String {
        "c" + String("\(table)\0\(column)".stableHash, radix: 36)
    }
}
