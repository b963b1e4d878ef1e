// Finds the changes of rows that the log leaves out, by reading the catalogs.
extension Database {
    func state(ofTable id: UInt32) throws(FollowError) -> TableState {
        var state = TableState()
        for row in try connection.query(stateQuery, String(id), options.publication) {
            let (stamp, id) = (row["stamp"] ?? "", row["id"].flatMap { UInt32($0) } ?? 0)
            switch row["kind"] {
            case "definition": state.definition = stamp
            case "versions": state.versions = stamp
            case "settings": state.settings = stamp
            case "file": state.file = stamp
            case "label": state.parts.append(.init(kind: .label, stamp: stamp))
            case "born": state.parts.append(.init(kind: .bornTable(id: id), stamp: stamp))
            default: state.parts.append(.init(kind: .joinedTable(id: id), stamp: stamp))
            }
        }
        return state
    }

    /// The rules whose rows a migration may have changed between the record and the setup.
    func migratedRules(since record: CatalogRecord, _ setup: Setup) throws(FollowError) -> [Rule] {
        var tables: Set<String> = []
        for (name, source) in setup.sources {
            switch record.digest(ofTable: name).map(source.state.verdict) {
            case nil, .unchanged: break
            case .changed: tables.insert(name)
            case .changedUnlessEmpty(let joined): if try !areEmpty(joined) { tables.insert(name) }
            }
        }
        return options.rules.filter { tables.contains($0.table) }
    }

    /// A position behind every commit that queries have seen. The flushed log may lack those with `synchronous_commit = off`.
    func visiblePosition() throws(FollowError) -> LSN {
        // The transaction ID makes this query commit, so that PostgreSQL soon flushes and ships the log up to here.
        let query = "SELECT pg_current_xact_id(), pg_current_wal_insert_lsn() AS position"
        return try LSN(parsing: connection.query(query).first?["position"])
    }

    /// False also if a table is gone, or is locked by a migration. Its size needs no rights on it.
    private func areEmpty(_ tables: [UInt32]) throws(FollowError) -> Bool {
        let query = """
            SET LOCAL lock_timeout = '100ms';
            SELECT FROM unnest('{\(tables.map { String($0) }.joined(separator: ","))}'::oid[]) id
            WHERE pg_relation_size(id) IS DISTINCT FROM 0
            """
        do {
            return try connection.query(query).isEmpty
        } catch {
            // lock_not_available.
            guard error.code == "55P03" else { throw error }
            return false
        }
    }

    /// One row for each field of `TableState` and for each part. It is one query, so that it sees a migration whole or not at all.
    ///
    /// - `entries` has the ways in which the publication contains a table. They get new IDs when it leaves and joins again.
    /// - A new file may mean that a table was unlogged for a while. PostgreSQL rules that out only for a table that a publication
    ///   lists by name, so for the others the file is part of the definition or of the stamp.
    /// - Attaching a table writes the catalog rows of all its columns. So a table was born a partition if one of those rows is
    ///   still from the command that created the system column `ctid`, number -1.
    /// - Repeating a column's GRANT writes its catalog row again unchanged, which must not look like a change that was undone.
    /// - Parts are ordered by their age modulo 2^32, since transaction IDs wrap around.
    /// - `OFFSET 0` and the arrays make the planner use indexes. It overrates recursive queries, and would read every table's columns.
    private var stateQuery: String {
        """
        WITH RECURSIVE \(Self.treeAndLineage), entries AS (
            SELECT id, bool_or(r.oid IS NOT NULL AND ancestor = id) AS listed,
                bool_or(r.oid IS NOT NULL OR s.oid IS NOT NULL) AS covered,
                string_agg(concat_ws(':', ancestor, r.oid, s.oid || '/' || t.xmin, i.xmin), ' ' ORDER BY ancestor) AS stamp
            FROM lineage JOIN pg_class c ON c.oid = ancestor JOIN pg_type t ON t.oid = c.reltype
            LEFT JOIN pg_inherits i ON i.inhrelid = ancestor AND c.relispartition
            LEFT JOIN pg_publication p ON p.pubname = $2
            LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = ancestor
            LEFT JOIN \(publishedSchemas) s ON pnpubid = p.oid AND pnnspid = c.relnamespace
            GROUP BY id
        ), columns AS (
            SELECT id, attnum, atttypid, a.xmin AS version,
                concat_ws(':', attnum, quote_ident(attname), attcollation, nullif(nullif(atttypid, 'varchar'::regtype), 'text'::regtype),
                    CASE WHEN attgenerated <> '' THEN d.oid END) AS definition,
                concat_ws(':', whole, d.oid, CASE WHEN attacl IS NOT NULL THEN a.xmin END) AS settings
            FROM tree JOIN pg_class c ON c.oid = id CROSS JOIN LATERAL (
                SELECT *, xmin, pg_attribute AS whole FROM pg_attribute
                WHERE attrelid = id AND attnum > 0 AND (id = $1 OR NOT c.relispartition OR attgenerated <> '') OFFSET 0
            ) a
            LEFT JOIN pg_attrdef d ON adrelid = id AND adnum = attnum
        ), tables AS (
            SELECT id, string_agg(definition, ' ' ORDER BY attnum) AS definition,
                string_agg(version::text, ' ' ORDER BY attnum) AS versions, string_agg(settings, ' ' ORDER BY attnum) AS settings
            FROM columns GROUP BY id
        ), types(id) AS (
            SELECT atttypid FROM columns
            UNION SELECT inner_id FROM types, LATERAL (SELECT * FROM pg_type WHERE oid = id OFFSET 0) t, LATERAL (
                VALUES (typbasetype), (typelem)
                UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0
                UNION ALL SELECT rngsubtype FROM pg_range r
                    WHERE typtype IN ('r', 'm') AND t.oid IN (rngtypid, (to_jsonb(r) ->> 'rngmultitypid')::oid)
            ) inner_types(inner_id)
        ), fields AS (
            SELECT string_agg(concat_ws(':', attrelid, attnum, xmin), ' ' ORDER BY attrelid, attnum) AS stamp FROM pg_attribute
            WHERE attrelid = ANY (ARRAY(SELECT typrelid FROM pg_type WHERE oid = ANY (ARRAY(TABLE types)))) AND attnum > 0
        ), facts(kind, id, stamp, age) AS (
            SELECT kind, id, fact, 0 FROM entries LEFT JOIN tables USING (id)
            JOIN pg_class c ON c.oid = id JOIN pg_type t ON t.oid = c.reltype, fields, LATERAL (VALUES
                ('definition', concat_ws('|', definition, fields.stamp, entries.stamp, CASE WHEN NOT listed THEN relfilenode END)),
                ('versions', concat_ws('|', versions, t.xmin)), ('settings', concat_ws('|', settings, typowner)),
                ('file', relfilenode::text)
            ) own(kind, fact) WHERE id = $1
            UNION ALL SELECT 'label', e.oid, concat_ws('|', e.oid, e.xmin, enumlabel), age(e.xmin)
            FROM types JOIN pg_enum e ON enumtypid = id
            UNION ALL SELECT CASE WHEN relfilenode IN (0, id)
                    AND (relispartition AND (SELECT covered FROM entries WHERE id = $1)
                        OR (SELECT puballtables FROM pg_publication WHERE pubname = $2))
                    AND EXISTS (SELECT FROM pg_attribute a JOIN pg_attribute b ON b.attrelid = id AND b.attnum = -1
                        WHERE a.attrelid = id AND a.attinhcount > 0 AND a.xmin = b.xmin AND a.cmin = b.cmin)
                THEN 'born' ELSE 'joined' END,
                id, concat_ws('|', id, inhparent, i.xmin, relfilenode, entries.stamp, definition), age(i.xmin)
            FROM entries LEFT JOIN tables USING (id) JOIN pg_class c ON c.oid = id
            JOIN pg_inherits i ON inhrelid = id AND inhparent IN (SELECT id FROM tree)
        )
        SELECT kind, id, stamp FROM facts ORDER BY age & 4294967295 DESC, id
        """
    }
}
