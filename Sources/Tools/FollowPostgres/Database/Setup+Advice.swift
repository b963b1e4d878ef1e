// What is wrong with a setup, and the SQL that fixes it.
//
// PostgreSQL accepts a publication or a replica identity that does not fit the table, and then refuses the application's
// UPDATE and DELETE. So SQL is offered only where the table stays writable after each single statement, in this order:
//   1. The publication's column lists go and generated columns join it, because it must cover the new identity.
//   2. The table gets its identity, because a published table needs one.
//   3. The table is logged and published, and the publication gets all operations.
extension Setup {
    struct Problem: Equatable, CustomStringConvertible {
        enum Effect {
            /// Nothing can be followed.
            case stopsAll
            /// Changes of the rules' tables may be missing from the stream.
            case hidesChanges
            /// Changes arrive, but do not say which names they concern.
            case hidesNames
            /// A sweep cannot tell the keys of a rule from others. That stops a start, but not a follower that knows the earlier type.
            case widensSweeps
        }

        let reason: String
        /// Statements, of which each runs on its own.
        var fixes: [String] = []
        var effect = Effect.stopsAll
        /// The tables of the affected rules, as `Rule.table`.
        var tables: Set<String> = []
        /// No SQL is safe, so it does not keep the follower from starting.
        var isTolerated = false

        var description: String { ([reason] + fixes).joined(separator: "\n    ") }
    }

    /// In the order in which to fix them.
    func problems(for rules: [Rule]) -> [Problem] {
        var problems = serverProblems
        for (name, rules) in Dictionary(grouping: rules, by: \.table).sorted(by: { $0.key < $1.key }) {
            for var problem in sourceProblems(name, columns: Set(rules.flatMap(\.columns)))
                + rules.compactMap(ambiguity)
            {
                problem.tables = [name]
                problems.append(problem)
            }
        }
        problems += publicationProblems(rules)
        // Two rules may reach one table, by its parent or by another spelling.
        return problems.reduce(into: []) { merged, problem in
            if let index = merged.firstIndex(where: { $0.description == problem.description }) {
                merged[index].tables.formUnion(problem.tables)
            } else {
                merged.append(problem)
            }
        }
    }

    private var alter: String { "ALTER PUBLICATION \(publicationName)" }

    private var serverProblems: [Problem] {
        var problems: [Problem] = []
        if walLevel != "logical" {
            problems.append(
                Problem(
                    reason: "wal_level is '\(walLevel)'. Change it, and restart PostgreSQL:",
                    fixes: ["ALTER SYSTEM SET wal_level = logical;"]))
        }
        if !mayReplicate {
            problems.append(
                Problem(
                    reason: "The role \(role) may not read the log:",
                    fixes: ["ALTER ROLE \(role) REPLICATION;"]))
        }
        let names = synchronousStandbys.lowercased().split { " ,()\"".contains($0) }
        if names.contains("*") || names.contains(applicationName.lowercased()[...]) {
            // No SQL: with a name that no standby has, every commit would hang.
            problems.append(
                Problem(
                    reason:
                        "synchronous_standby_names matches this program, so commits would wait for it while it waits "
                        + "for them. List your standbys there by their application_name in pg_stat_replication."
                ))
        }
        return problems
    }

    // MARK: Tables

    private static let indexRisk =
        "Dropping one of the index's columns drops the index, and PostgreSQL then refuses UPDATE and DELETE, so run "
        + "ALTER TABLE ... REPLICA IDENTITY DEFAULT before such a migration"

    private func ambiguity(of rule: Rule) -> Problem? {
        guard rule.kind == .key else { return nil }
        for case .column(let name, nil) in rule.parts
        where sources[rule.table]?.columnValues[name] == .some(nil) {
            return Problem(
                reason:
                    "The type of '\(name)' does not tell which keys belong to '\(rule)', and a sweep would delete others too. Say what "
                    + "its values look like, as in {\(name):[^:]+}, or write {\(name):.*} if every key of that form may go.",
                effect: .widensSweeps)
        }
        return nil
    }

    private func sourceProblems(_ name: String, columns: Set<String>) -> [Problem] {
        guard let source = sources[name] else {
            let reason =
                "There is no table \(name), which a rule names." + (lookupErrors[name].map { " \($0)" } ?? "")
            return [Problem(reason: reason, effect: .hidesChanges)]
        }
        let foreign = source.foreignTables.map {
            Problem(
                reason:
                    "\($0) is a foreign table, whose changes are not in the log. Detach it from \(source.name), or name "
                    + "the other partitions in the rules.",
                effect: .hidesChanges)
        }
        return foreign
            + source.tables.flatMap { table -> [Problem] in
                var problems: [Problem] = []
                let name = table.name
                if let column = columns.sorted().first(where: { table.columns[$0]?.generation != .never }) {
                    let reason =
                        "The table \(name) has no column '\(column)', or it is generated and so not replicated."
                    problems.append(Problem(reason: reason, effect: .hidesNames))
                }
                let fixes = identityFixes(table)
                if table.hasRowFilter || table.hasColumnList && (fixes != [] || table.hidesNamedColumn) {
                    let isSafe =
                        table.hasIdentity && !identityHasUnpublishedColumn(table) || !table.hasColumnList
                    problems.append(
                        Problem(
                            reason: "The publication leaves out rows or columns of \(name):",
                            fixes: isSafe || !table.hasIdentity
                                ? ["\(alter) DROP TABLE \(table.target); \(alter) ADD TABLE \(table.target);"]
                                : [],
                            effect: table.hasRowFilter ? .hidesChanges : .hidesNames))
                }
                let reason =
                    isWritableIfPublished(table) || !table.isPublished
                    ? "The replica identity of \(name) does not show the old rows that the rules need"
                    : "PostgreSQL refuses UPDATE and DELETE on \(name), since its replica identity does not fit the publication"
                if let fixes {
                    if !fixes.isEmpty {
                        let usesIndex = fixes.contains { $0.hasPrefix("CREATE UNIQUE INDEX") }
                        let end = usesIndex ? ". Only an index can serve here. \(Self.indexRisk):" : ":"
                        problems.append(Problem(reason: reason + end, fixes: fixes, effect: .hidesNames))
                    }
                } else {
                    let advice =
                        ". REPLICA IDENTITY FULL would make PostgreSQL refuse updates, because of a generated column or the column "
                        + "list of another publication. It needs a unique index of NOT NULL columns that includes the rules' "
                        + "columns, and REPLICA IDENTITY USING INDEX. \(Self.indexRisk)."
                    problems.append(
                        Problem(
                            reason: reason + advice, effect: .hidesNames,
                            isTolerated: isWritableIfPublished(table)))
                }
                if !table.isLogged {
                    problems.append(
                        Problem(
                            reason: "The table \(name) is unlogged. Changing that locks and rewrites it:",
                            fixes: mayPublish(table) ? ["ALTER TABLE \(name) SET LOGGED;"] : [],
                            effect: .hidesChanges))
                }
                return problems
            }
    }

    /// Since PostgreSQL 18, a publication must carry the generated columns of the identity, and cannot carry virtual ones.
    private func identityHasUnpublishedColumn(_ table: Table) -> Bool {
        checksGeneratedColumns
            && table.columns.values.contains {
                $0.isInIdentity
                    && ($0.generation == .virtual
                        || $0.generation == .stored && publication?.hasStoredColumns == false)
            }
    }

    private func isWritableIfPublished(_ table: Table) -> Bool {
        table.hasIdentity && !identityHasUnpublishedColumn(table)
    }

    private func mayPublish(_ table: Table) -> Bool {
        isWritableIfPublished(table) || identityFixes(table) != nil
    }

    /// Whether the primary key shows what the rules need, and takes nothing from another publication or its subscribers.
    private func primaryKeySuffices(_ table: Table) -> Bool {
        let key = table.columns.values.filter(\.isInPrimaryKey)
        return !key.isEmpty && key.allSatisfy { $0.generation == .never && !$0.isLeftOutElsewhere }
            && table.columns.values.allSatisfy { $0.isInPrimaryKey || !$0.isNamed || $0.generation != .never }
            && !table.hasRowFilterElsewhere
            && (!table.isPublishedElsewhere
                || table.columns.values.allSatisfy { $0.isInKey == $0.isInPrimaryKey })
    }

    /// Empty if the identity is right. Nil if no statement is known to be safe. An index comes last, because a migration can
    /// drop it unnoticed.
    private func identityFixes(_ table: Table) -> [String]? {
        let columns = table.columns.values.sorted { $0.number < $1.number }
        let named = columns.filter { $0.isNamed && $0.generation == .never }
        if isWritableIfPublished(table), named.allSatisfy(\.isInIdentity) { return [] }
        if primaryKeySuffices(table) { return ["ALTER TABLE \(table.name) REPLICA IDENTITY DEFAULT;"] }
        let generated = checksGeneratedColumns ? Set(columns.map(\.generation)).subtracting([.never]) : []
        let full = "ALTER TABLE \(table.name) REPLICA IDENTITY FULL;"
        let allowsFull =
            !table.hasColumnListElsewhere && !generated.contains(.virtual)
            && (generated.isEmpty || !table.isPublishedElsewhere)
        if allowsFull, generated.isEmpty || publication?.hasStoredColumns != false { return [full] }
        if allowsFull { return ["\(alter) SET (publish_generated_columns = stored);", full] }
        // The old key stays in the identity, so the index is unique, and the row filters of other publications stay valid.
        let (key, added) = (columns.filter(\.isInKey), named.filter { !$0.isInKey })
        if !key.isEmpty, key.allSatisfy({ $0.generation == .never }), added.allSatisfy(\.fitsIndex),
            added.allSatisfy({ !$0.isLeftOutElsewhere })
        {
            let list = (key + added).map(\.quotedName).joined(separator: ", ")
            return [
                "CREATE UNIQUE INDEX CONCURRENTLY \(table.freeIndexName) ON \(table.name) (\(list));",
                "ALTER TABLE \(table.name) REPLICA IDENTITY USING INDEX \(table.freeIndexName);",
            ]
        }
        return nil
    }

    // MARK: The publication

    /// What to add to the publication. A parent brings its future partitions along, which only its primary key keeps writable.
    private func additions(_ source: Source) -> [String] {
        let missing = source.tables.filter { !$0.isPublished }
        if source.passesKeyOn, source.membership.isEmpty, missing.count == source.tables.count,
            missing.allSatisfy(mayPublish), publication == nil || !missing.isEmpty
        {
            return [source.name]
        }
        return missing.filter(mayPublish).map(\.target)
    }

    private func publicationProblems(_ rules: [Rule]) -> [Problem] {
        guard let publication else {
            guard !sources.isEmpty else { return [] }
            let names = Set(sources.values.flatMap(additions)).sorted().joined(separator: ", ")
            let fix =
                "CREATE PUBLICATION \(publicationName)" + (names.isEmpty ? "" : " FOR TABLE \(names)")
                + (checksGeneratedColumns ? " WITH (publish_generated_columns = stored);" : ";")
            return [Problem(reason: "There is no publication \(publicationName):", fixes: [fix])]
        }
        var problems: [Problem] = []
        for (name, source) in sources.sorted(by: { $0.key < $1.key }) {
            let missing = source.tables.filter { !$0.isPublished }
            guard let first = missing.first else { continue }
            // A publication of all tables takes an unlogged one as soon as it is logged.
            let names = publication.hasAllTables ? "" : additions(source).joined(separator: ", ")
            problems.append(
                Problem(
                    reason:
                        "The publication lacks \(missing.count == 1 ? first.name : "tables of \(source.name)"):",
                    fixes: names.isEmpty ? [] : ["\(alter) ADD TABLE \(names);"], effect: .hidesChanges,
                    tables: [name]))
        }
        // Other tables in it may have no identity, and may be there for a subscriber.
        let tables = sources.values.flatMap(\.tables)
        let isOwn =
            publication.members.map { $0.isSubset(of: tables.map(\.id) + sources.values.map(\.id)) } == true
            && tables.allSatisfy(mayPublish)
        func change(_ reason: String, _ setting: String, tables: [String]) {
            problems.append(
                Problem(
                    reason: reason
                        + (isOwn
                            ? ":" : ". Changing it could break other tables; give --publication a new name."),
                    fixes: isOwn ? ["\(alter) SET (\(setting));"] : [], effect: .hidesChanges,
                    tables: Set(tables)))
        }
        if publication.usesPartitionRoot {
            change(
                "The publication hides TRUNCATE of a partition", "publish_via_partition_root = false",
                tables: sources.filter(\.value.isParent).map(\.key))
        }
        if !publication.hasAllOperations {
            change(
                "The publication leaves out some kinds of change",
                "publish = 'insert, update, delete, truncate'",
                tables: rules.map(\.table))
        }
        return problems
    }
}

/// The database is not set up for the rules.
struct SetupError: Error, CustomStringConvertible {
    let problems: [Setup.Problem]

    var description: String {
        (["PostgreSQL is not ready to be followed."] + problems.map(\.description)).joined(separator: "\n")
    }
}
