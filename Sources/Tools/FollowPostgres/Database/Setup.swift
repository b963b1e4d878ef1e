/// What the database's catalogs say about the things that following depends on. Pure.
struct Setup: Equatable {
    struct Column: Equatable {
        enum Generation: String {
            case never = ""
            case stored = "s"
            case virtual = "v"
        }

        var number: Int
        var quotedName: String
        var generation = Generation.never
        /// By a rule.
        var isNamed = false
        /// Old rows carry it.
        var isInIdentity = true
        /// It is in the identity's index, or else in the primary key.
        var isInKey = false
        /// A deferrable one does not count, since it cannot be the identity.
        var isInPrimaryKey = false
        /// It is never NULL, and no value is too long for an index.
        var fitsIndex = false
        /// By the column list of the follower's publication, and by that of another one.
        var isLeftOut = false
        var isLeftOutElsewhere = false
    }

    /// A table that holds rows of a rule: the rule's own, or one of its partitions or children.
    struct Table: Equatable {
        var id: UInt32
        /// Quoted for SQL.
        var name: String
        var freeIndexName = ""
        var hasChildren = false
        var isPublished = true
        var hasRowFilter = false
        var hasColumnList = false
        /// Another publication has its updates or deletes.
        var isPublishedElsewhere = false
        var hasColumnListElsewhere = false
        var hasRowFilterElsewhere = false
        var hasIdentity = true
        var isLogged = true
        /// Those that are named, generated, in the key or in the primary key.
        var columns: [String: Column] = [:]

        /// How a publication names it without its children.
        var target: String { hasChildren ? "ONLY \(name)" : name }
        var hidesNamedColumn: Bool { columns.values.contains { $0.isNamed && $0.isLeftOut } }
    }

    /// The table that a rule names.
    struct Source: Equatable {
        var id: UInt32
        var name: String
        /// Changes when the table leaves the publication and joins it again.
        var membership = ""
        var isParent = false
        /// It is partitioned, and new partitions get a primary key that serves as their identity.
        var passesKeyOn = false
        var tables: [Table] = []
        /// For each of its columns that a rule names: `KeyShapes.values` of the type.
        var columnValues: [String: String?] = [:]
        /// Its partitions and children that are foreign tables, quoted for SQL.
        var foreignTables: [String] = []
        var state = TableState()
    }

    struct Publication: Equatable {
        /// Changes when the publication is altered or created again.
        var version = ""
        var hasAllOperations = true
        var usesPartitionRoot = false
        var hasStoredColumns = false
        var hasAllTables = false
        /// The tables that it lists. Nil if it also takes others.
        var members: Set<UInt32>? = []
    }

    var walLevel = "logical"
    /// Quoted for SQL.
    var role = ""
    var publicationName = ""
    var mayReplicate = true
    var applicationName = "coronet"
    var synchronousStandbys = ""
    var hasRetentionLimit = true
    /// PostgreSQL 18 refuses updates if the identity has a generated column that is not published.
    var checksGeneratedColumns = false
    var publication: Publication?
    /// By `Rule.table`. Absent if there is no such table.
    var sources: [String: Source] = [:]
    /// Why a table could not be looked up.
    var lookupErrors: [String: String] = [:]

    /// The rules of which changes may be missing from the stream.
    func blindRules(among rules: [Rule]) -> [Rule] {
        let tables = Set(problems(for: rules).filter { $0.effect == .hidesChanges }.flatMap(\.tables))
        return rules.filter { tables.contains($0.table) }
    }

    /// Differs if changes may have gone unseen because the rules, the tables or the publication were different.
    func fingerprint(for rules: [Rule]) -> UInt64 {
        let lines = rules.map { "\($0) \(sources[$0.table]?.id ?? 0) \(sources[$0.table]?.membership ?? "")" }
        let blind = blindRules(among: rules).map { "blind \($0)" }
        return (Set(lines + blind).sorted() + [publication?.version ?? ""]).joined(separator: "\n").stableHash
    }
}
