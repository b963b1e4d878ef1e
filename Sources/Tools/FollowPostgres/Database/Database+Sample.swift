extension Database {
    /// For `--check`: a line for each rule, with the name that a row of its table gives.
    func samples(_ setup: Setup) throws -> [String] {
        // The only queries that read the application's tables.
        try connection.query("SET lock_timeout = '1s'; SET statement_timeout = '5s'")
        return try options.rules.map { "\($0): \(try sample($0, setup))" }
    }

    private func sample(_ rule: Rule, _ setup: Setup) throws(FollowError) -> String {
        func quoted(_ values: [String]) -> String {
            String(decoding: rule.name(values.map { Array($0.utf8)[...] }).prefix(200), as: UTF8.self)
                .debugDescription
        }
        guard !rule.columns.isEmpty else { return "every change invalidates \(quoted([]))" }
        let columns = rule.columns.enumerated().map { index, name in
            "\"\(String(name.flatMap { $0 == "\"" ? [$0, $0] : [$0] }))\" AS c\(index)"
        }
        let madeUp =
            "With 42 in each column, a row would invalidate \(quoted(rule.columns.map { _ in "42" }))"
        do {
            let table = setup.sources[rule.table]?.name ?? rule.table
            let rows = try connection.query(
                "SELECT \(columns.joined(separator: ", ")) FROM \(table) LIMIT 100")
            guard let row = rows.first(where: { $0.count == columns.count }) else {
                return "found no row with values in these columns. \(madeUp)"
            }
            return "a row invalidates \(quoted(columns.indices.compactMap { row["c\($0)"] }))"
        } catch {
            guard error.code != nil else { throw error }
            return "cannot read a row (\(error)). \(madeUp)"
        }
    }
}
