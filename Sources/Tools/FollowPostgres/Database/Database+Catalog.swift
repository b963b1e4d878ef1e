// Reads the setup from the catalog tables themselves. The view pg_publication_tables would lock the tables that it lists,
// and so wait for every migration. Columns that older versions lack are read from JSON.
extension Database {
    func setup() throws -> Setup {
        let server = try connection.query(Self.serverQuery, options.publication).first ?? [:]
        var setup = Setup(
            walLevel: server["wal_level"] ?? "", role: server["role"] ?? "",
            publicationName: server["name"] ?? "",
            mayReplicate: server["may_replicate"] == "t", applicationName: server["application"] ?? "",
            synchronousStandbys: server["standbys"] ?? "", hasRetentionLimit: server["retention"] != "-1",
            checksGeneratedColumns: version >= 180_000)
        if let stamp = server["version"] {
            let schemas = try connection.query(
                "SELECT FROM \(publishedSchemas) s WHERE pnpubid = $1", server["id"] ?? "0")
            let members = Set((server["members"] ?? "").split(separator: " ").compactMap { UInt32($0) })
            setup.publication = .init(
                version: stamp, hasAllOperations: server["all"] == "t",
                usesPartitionRoot: server["root"] == "t",
                hasStoredColumns: server["generated"] == "s", hasAllTables: server["all_tables"] == "t",
                members: server["all_tables"] == "t" || !schemas.isEmpty ? nil : members)
        }
        var named: [UInt32: Set<String>] = [:]
        for (table, rules) in Dictionary(grouping: options.rules, by: \.table) {
            do {
                setup.sources[table] = try source(table)
            } catch {
                guard ["42", "0A"].contains(error.code?.prefix(2)) else { throw error }
                // The name is malformed or not that of a table, or its schema is closed to the role.
                setup.lookupErrors[table] = error.description
            }
            for member in setup.sources[table]?.tables ?? [] {
                named[member.id, default: []].formUnion(rules.flatMap(\.columns))
            }
        }
        // A table has one identity, for all the rules that reach it.
        setup.sources = setup.sources.mapValues { source in
            var source = source
            for index in source.tables.indices {
                for name in named[source.tables[index].id] ?? [] {
                    source.tables[index].columns[name]?.isNamed = true
                }
            }
            return source
        }
        return setup
    }

    private func source(_ table: String) throws(FollowError) -> Setup.Source? {
        guard let row = try connection.query(Self.sourceQuery, table, options.publication).first,
            let id = row["id"].flatMap({ UInt32($0) })
        else { return nil }
        guard row["is_table"] == "t" else {
            // wrong_object_type.
            throw FollowError(
                "The log has no changes of a view, a sequence or a foreign table. Name the tables that hold the rows.",
                code: "42809")
        }
        let array = options.rules.flatMap(\.columns).map {
            "\"" + $0.flatMap { $0 == "\"" || $0 == "\\" ? ["\\", $0] : [$0] } + "\""
        }
        let names = "{\(array.joined(separator: ","))}"
        let types = Dictionary(grouping: try connection.query(Self.typesQuery, String(id), names)) {
            $0["column"] ?? ""
        }
        var tables: [UInt32: Setup.Table] = [:]
        for row in try connection.query(tablesQuery, String(id), options.publication, names) {
            let id = row["id"].flatMap { UInt32($0) } ?? 0
            var table =
                tables[id]
                ?? Setup.Table(
                    id: id, name: row["name"] ?? "", freeIndexName: row["index_name"] ?? "",
                    hasChildren: row["parent"] == "t", isPublished: row["published"] == "t",
                    hasRowFilter: row["filter"] == "t", hasColumnList: row["list"] == "t",
                    isPublishedElsewhere: row["elsewhere"] == "t",
                    hasColumnListElsewhere: row["list_elsewhere"] == "t",
                    hasRowFilterElsewhere: row["filter_elsewhere"] == "t",
                    hasIdentity: row["has_identity"] == "t", isLogged: row["logged"] == "t")
            if let name = row["column"] {
                table.columns[name] = Setup.Column(
                    number: row["number"].flatMap { Int($0) } ?? 0, quotedName: row["quoted"] ?? "",
                    generation: .init(rawValue: row["generated"] ?? "") ?? .virtual,
                    isInIdentity: row["in_identity"] == "t", isInKey: row["in_key"] == "t",
                    isInPrimaryKey: row["in_primary_key"] == "t",
                    fitsIndex: row["fits_index"] == "t", isLeftOut: row["left_out"] == "t",
                    isLeftOutElsewhere: row["left_out_elsewhere"] == "t")
            }
            tables[id] = table
        }
        return Setup.Source(
            id: id, name: row["name"] ?? "", membership: row["membership"] ?? "",
            isParent: row["parent"] == "t",
            passesKeyOn: row["passes_key"] == "t", tables: tables.values.sorted { $0.name < $1.name },
            columnValues: types.mapValues {
                KeyShapes.values(ofType: $0[0]["type"] ?? "", labels: $0.compactMap { $0["label"] })
            },
            foreignTables: try connection.query(Self.foreignQuery, String(id)).compactMap { $0["name"] },
            state: try state(ofTable: id))
    }

    var publishedSchemas: String {
        version >= 150_000
            ? "pg_publication_namespace" : "(SELECT 0::oid AS oid, 0::oid AS pnpubid, 0::oid AS pnnspid)"
    }

    private static let serverQuery = """
        SELECT current_setting('wal_level') AS wal_level, quote_ident(session_user) AS role, quote_ident($1) AS name,
            current_setting('application_name') AS application, current_setting('synchronous_standby_names') AS standbys,
            current_setting('max_slot_wal_keep_size') AS retention,
            EXISTS (SELECT FROM pg_roles WHERE rolname = session_user AND (rolsuper OR rolreplication)
                OR rolname = 'rds_replication' AND pg_has_role(oid, 'member')) AS may_replicate,
            p.oid AS id, p.oid || ' ' || p.xmin AS version, p.pubviaroot AS root, p.puballtables AS all_tables,
            p.pubinsert AND p.pubupdate AND p.pubdelete AND p.pubtruncate AS all, to_jsonb(p) ->> 'pubgencols' AS generated,
            (SELECT string_agg(prrelid::text, ' ') FROM pg_publication_rel WHERE prpubid = p.oid) AS members
        FROM (SELECT) one LEFT JOIN pg_publication p ON p.pubname = $1::text
        """

    private static let sourceQuery = """
        SELECT c.oid AS id, c.oid::regclass AS name, c.relkind = 'p' OR c.relhassubclass AS parent,
            c.relkind IN ('r', 'p') AS is_table,
            c.relkind = 'p' AND EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate
                AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey) AND attgenerated <> '')
            ) AS passes_key,
            (SELECT r.oid FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid
             WHERE r.prrelid = c.oid AND p.pubname = $2) AS membership
        FROM pg_class c WHERE c.oid = to_regclass($1)
        """

    /// `tree` has the table $1 with its partitions and children. `lineage` pairs each with itself and the tables that it is a
    /// partition of.
    static let treeAndLineage = """
        tree(id) AS (
            SELECT $1::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id
        ), lineage(id, ancestor) AS (
            SELECT id, id FROM tree UNION SELECT id, inhparent FROM lineage
            JOIN pg_class ON oid = ancestor AND relispartition JOIN pg_inherits ON inhrelid = ancestor
        )
        """

    private static let foreignQuery = """
        WITH RECURSIVE \(treeAndLineage)
        SELECT id::regclass AS name FROM tree JOIN pg_class ON oid = id AND relkind = 'f' ORDER BY id
        """

    /// One row for each named column, or for each label of its enum. A domain stands for its base type, and a date has a known form only in the ISO style.
    private static let typesQuery = """
        WITH RECURSIVE types(name, id) AS (
            SELECT attname, atttypid FROM pg_attribute WHERE attrelid = $1 AND attname = ANY ($2::name[]) AND NOT attisdropped
            UNION SELECT name, typbasetype FROM types JOIN pg_type ON oid = id AND typtype = 'd'
        )
        SELECT name AS column, enumlabel AS label,
            CASE WHEN typnamespace = 'pg_catalog'::regnamespace AND (typname <> 'date' OR current_setting('DateStyle') LIKE 'ISO%')
                THEN typname END AS type
        FROM types JOIN pg_type t ON t.oid = id AND typtype <> 'd' LEFT JOIN pg_enum ON enumtypid = id ORDER BY enumlabel
        """

    /// One row for each table and each column that is named, generated or in a key of the table. `entries` has the ways in which
    /// publications contain a table: by itself, by a table that it is a partition of, by a schema, or with all tables.
    private var tablesQuery: String {
        """
        WITH RECURSIVE \(Self.treeAndLineage), entries AS (
            SELECT id, p.pubname = $2 AS own, p.pubupdate OR p.pubdelete AS updates, id = ancestor AS direct,
                to_jsonb(r) ->> 'prqual' IS NOT NULL AS filter,
                (SELECT array_agg(attname) FROM pg_attribute
                 WHERE attrelid = ancestor AND to_jsonb(r) -> 'prattrs' @> to_jsonb(attnum)) AS list
            FROM lineage JOIN pg_class c ON c.oid = ancestor CROSS JOIN pg_publication p
            LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = ancestor
            WHERE p.puballtables OR r.oid IS NOT NULL
                OR EXISTS (SELECT FROM \(publishedSchemas) s WHERE pnpubid = p.oid AND pnnspid = c.relnamespace)
        ), facts AS (
            SELECT id, bool_or(own) AS published, bool_or(own AND direct AND filter) AS filter,
                bool_or(own AND direct AND list IS NOT NULL) AS list, bool_or(NOT own AND updates) AS elsewhere,
                bool_or(NOT own AND updates AND list IS NOT NULL) AS list_elsewhere,
                bool_or(NOT own AND updates AND filter) AS filter_elsewhere,
                jsonb_agg(list) FILTER (WHERE own AND direct AND list IS NOT NULL) AS own_lists,
                jsonb_agg(list) FILTER (WHERE NOT own AND updates AND list IS NOT NULL) AS other_lists
            FROM entries GROUP BY id
        )
        SELECT c.oid AS id, c.oid::regclass AS name, c.relhassubclass AS parent, c.relpersistence = 'p' AS logged,
            published AND c.relpersistence = 'p' AS published, filter, list, elsewhere, list_elsewhere, filter_elsewhere,
            c.relreplident = 'f' OR i.indrelid IS NOT NULL AS has_identity,
            (SELECT quote_ident(name) FROM generate_series(1, 99) n, concat('coronet_identity_', c.oid, '_', n) name
             WHERE NOT EXISTS (SELECT FROM pg_class WHERE relname = name::name AND relnamespace = c.relnamespace)
             LIMIT 1) AS index_name,
            a.attname AS column, a.attnum AS number, quote_ident(a.attname) AS quoted, a.attgenerated AS generated,
            c.relreplident = 'f' OR i.indrelid IS NOT NULL AND a.attnum = ANY (k.numbers) AS in_identity,
            a.attnum = ANY (k.numbers) AS in_key, a.attnum = ANY (pk.numbers) AS in_primary_key,
            a.attnotnull AND (t.typtype = 'e' OR t.typname IN ('bool', 'int2', 'int4', 'int8', 'uuid', 'date', 'timestamp', 'timestamptz')
                OR t.typname IN ('varchar', 'bpchar') AND a.atttypmod BETWEEN 5 AND 259) AS fits_index,
            EXISTS (SELECT FROM jsonb_array_elements(own_lists) l WHERE NOT l ? a.attname::text) AS left_out,
            EXISTS (SELECT FROM jsonb_array_elements(other_lists) l WHERE NOT l ? a.attname::text) AS left_out_elsewhere
        FROM tree JOIN pg_class c ON c.oid = id AND c.relkind = 'r' LEFT JOIN facts USING (id)
        LEFT JOIN pg_index i ON i.indrelid = c.oid AND i.indimmediate AND i.indisvalid
            AND CASE c.relreplident WHEN 'd' THEN i.indisprimary WHEN 'i' THEN i.indisreplident END
        LEFT JOIN LATERAL (
            SELECT (indkey::int2[])[0:indnkeyatts - 1] AS numbers FROM pg_index
            WHERE indrelid = c.oid AND indimmediate AND indisvalid AND (indexrelid = i.indexrelid OR i.indrelid IS NULL AND indisprimary)
        ) k ON true
        LEFT JOIN LATERAL (
            SELECT (indkey::int2[])[0:indnkeyatts - 1] AS numbers FROM pg_index
            WHERE indrelid = c.oid AND indimmediate AND indisvalid AND indisprimary
        ) pk ON true
        LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
            AND (a.attname = ANY ($3::name[]) OR a.attgenerated <> '' OR a.attnum = ANY (k.numbers || pk.numbers))
        LEFT JOIN pg_type t ON t.oid = a.atttypid
        """
    }
}
