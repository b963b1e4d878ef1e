/// The queries to the primary, on an ordinary connection. They read only catalogs, so the role needs no rights on the tables.
struct Database {
    struct Slot {
        /// PostgreSQL has removed log that the slot needs.
        let isLost: Bool
        let confirmed: LSN
    }

    let options: FollowOptions
    let connection: PostgresConnection
    /// As `server_version_num`.
    let version: Int
    /// The encoding is SQL_ASCII: text is whatever bytes were stored, and asking for UTF-8 fails on some.
    let hasNoEncoding: Bool

    init(_ options: FollowOptions) throws {
        self.options = options
        connection = try PostgresConnection(options.postgres)
        let server = try connection.query(
            "SELECT current_setting('server_version_num') AS version, pg_is_in_recovery() AS standby, getdatabaseencoding() AS encoding"
        ).first
        version = server?["version"].flatMap { Int($0) } ?? 0
        hasNoEncoding = server?["encoding"] == "SQL_ASCII"
        if hasNoEncoding { try connection.stopConverting() }
        // Compiling the catalog queries would cost the server more than running them.
        try connection.query("SET jit = off")
        guard version >= 130_000 else {
            throw SetupError(problems: [.init(reason: "PostgreSQL 13 or newer is required.")])
        }
        guard server?["standby"] == "f" else {
            throw FollowError("--postgres names a standby; the primary is required")
        }
    }

    /// The rules of a table and its ancestors. A table that has been dropped since may have been a partition of any parent.
    func rules(of table: UInt32, _ setup: Setup) throws -> [Rule] {
        let own = options.rules.filter { setup.sources[$0.table]?.id == table }
        let lineage = try connection.query(Self.lineageQuery, String(table)).compactMap {
            $0["id"].flatMap { UInt32($0) }
        }
        guard lineage.isEmpty else {
            return options.rules.filter { setup.sources[$0.table].map { lineage.contains($0.id) } == true }
        }
        return own.isEmpty ? options.rules.filter { setup.sources[$0.table]?.isParent == true } : own
    }

    func slot() throws -> Slot? {
        let query = """
            SELECT wal_status, confirmed_flush_lsn, plugin = 'pgoutput' AND database = current_database() AS fits
            FROM pg_replication_slots WHERE slot_name = $1
            """
        guard let row = try connection.query(query, options.slot).first else { return nil }
        guard row["fits"] == "t" else {
            let reason =
                "The slot \(options.slot) belongs to another database or plugin. Choose another with --slot."
            throw SetupError(problems: [.init(reason: reason)])
        }
        // A slot that is still being created has no position.
        return Slot(
            isLost: row["wal_status"] == "lost",
            confirmed: try LSN(parsing: row["confirmed_flush_lsn"] ?? "0/0"))
    }

    /// The end of the log, and how many of its bytes the slot keeps on the disk.
    func progress() throws -> (end: LSN, retainedBytes: UInt64) {
        let query = """
            SELECT pg_current_wal_flush_lsn() AS flushed,
                (SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = $1) AS restart
            """
        let row = try connection.query(query, options.slot).first ?? [:]
        let end = try LSN(parsing: row["flushed"])
        return (end, try row["restart"].map { end.bytes(after: try LSN(parsing: $0)) } ?? 0)
    }

    func shows(_ transactions: [Change.Transaction]) throws -> Bool {
        let snapshot = try TransactionSnapshot(parsing: connection.value(of: "pg_current_snapshot()"))
        return transactions.allSatisfy { snapshot.shows($0.id) }
    }

    private static let lineageQuery = """
        WITH RECURSIVE lineage(id) AS (
            SELECT oid FROM pg_class WHERE oid = $1 UNION SELECT inhparent FROM pg_inherits JOIN lineage ON inhrelid = id
        )
        SELECT id FROM lineage
        """
}

extension PostgresConnection {
    /// Text then arrives as it is stored.
    func stopConverting() throws(FollowError) { try query("SET client_encoding = 'SQL_ASCII'") }

    func value(of expression: String) throws(FollowError) -> String? {
        try query("SELECT \(expression) AS value").first?["value"]
    }
}
