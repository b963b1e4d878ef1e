import ClusterAdmin
import Glibc
import Logging
import Reactor
import Synchronization
import Wire

/// Follows the database from the slot's confirmed position until the first error. Lives on the follower's thread.
final class Session {
    private static let checkpointNanos: UInt64 = 1_000_000_000
    /// Schema changes are not in the stream, so the catalogs are read again every so many checkpoints.
    private static let checkpointsPerSetupCheck = 5
    private static let messagesPerBatchMax = 16384
    /// For so long PostgreSQL keeps the log that a missing shard needs. After that the shard's return costs a sweep.
    private static let gapReplayNanos: UInt64 = 300_000_000_000

    private let context: FollowContext
    private let database: Database
    /// As last read. The sweeps that it calls for are done or pending.
    private var setup: Setup
    private let standbys: [PostgresConnection]
    private let stream: PostgresConnection
    private let cache: Cache
    private let history: String
    private var mapper = ChangeMapper(from: LSN(0))
    private var applied = LSN(0)
    /// `setup` as a marker records it, and the last such record whose sweeps are done.
    private var catalog = CatalogRecord()
    private var appliedCatalog = CatalogRecord()
    private var progress = Progress(confirmed: LSN(0))
    private var statusSentAt = SystemClock.monotonic
    private var hasMemoryForMarkers = true
    private var hasWarnedOfReplicas = false
    private var pendingSweeps: Set<Rule> = []
    private var reportedProblems: [Setup.Problem] = []
    private var reportedUnmapped: Set<Rule> = []
    private var reportedUnswept: Set<Rule> = []
    private var gapSince: Instant?
    /// Before this position lies a character that PostgreSQL cannot convert to UTF-8.
    private var unconvertedUntil: LSN?

    private var options: FollowOptions { context.options }
    private var log: Logger { context.log }

    /// - Parameter seeds: where to look for the cache.
    init(
        _ context: FollowContext, _ database: Database, _ setup: Setup, seeds: [NodeAddress],
        cluster: inout KnownCluster
    ) throws {
        (self.context, self.database, self.setup) = (context, database, setup)
        let (options, client) = (context.options, context.makeClient())
        context.beginSession(with: database.connection)
        context.shapes.withLock { $0.learn(from: setup) }
        let primaries = try Primaries.find(among: seeds, client, in: &cluster)
        standbys = try options.standbys.map { try PostgresConnection($0, patienceSeconds: 5) }
        stream = try PostgresConnection(options.postgres, isReplication: true)
        if context.mustSkipConversion { unconvertedUntil = try database.progress().end }
        if database.hasNoEncoding || context.mustSkipConversion { try stream.stopConverting() }
        let system = try stream.query("IDENTIFY_SYSTEM").first ?? [:]
        history = "\(system["timeline"] ?? "")-\(String(setup.fingerprint(for: options.rules), radix: 16))"
        cache = try Cache(
            primaries, client: client, database: options.database,
            source: "\(system["systemid"] ?? ""):\(options.slot)")
    }

    var primaries: Primaries { cache.primaries }

    func run() throws -> Never {
        report(setup.problems(for: options.rules))
        try prepareSlot()
        try start()
        var (checkedAt, checkpoints) = (SystemClock.monotonic, 0)
        try checkpoint()
        while true {
            try applyBatch(withinMillis: pendingSweeps.isEmpty ? 100 : 0)
            // A sweep needs the columns' current types, and covers the migrations so far, such as the new file of a TRUNCATE.
            if !pendingSweeps.isEmpty { try checkSetup() }
            let reached = (mapper.position, catalog)
            if !pendingSweeps.isEmpty {
                // Later changes do not wait for the scan. Their own sweeps come next.
                try sweep(Array(exchange(&pendingSweeps, with: []))) { try applyBatch(withinMillis: 0) }
            }
            (applied, appliedCatalog) = reached
            noteApplied()
            guard SystemClock.monotonic.nanoseconds(since: checkedAt) >= Self.checkpointNanos else {
                continue
            }
            (checkedAt, checkpoints) = (SystemClock.monotonic, checkpoints + 1)
            try checkpoint()
            if checkpoints % Self.checkpointsPerSetupCheck == 0 {
                try checkSetup()
                let blind = setup.blindRules(among: options.rules)
                pendingSweeps.formUnion(blind)
                context.update { $0.unmappedSweeps += UInt64(blind.count) }
            }
        }
    }

    /// Reads the catalogs, and adds the sweeps for the migrations since the last time.
    private func checkSetup() throws {
        let current = try database.setup()
        context.shapes.withLock { $0.learn(from: current) }
        let problems = current.problems(for: options.rules)
        if problems.contains(where: { $0.effect == .stopsAll }) { throw SetupError(problems: problems) }
        guard current.fingerprint(for: options.rules) == setup.fingerprint(for: options.rules) else {
            throw FollowError("a table has been replaced, or the publication has changed")
        }
        report(problems)
        try noteMigrations(since: catalog, current)
        (setup, catalog) = (current, CatalogRecord(current, rules: options.rules))
    }

    private func noteMigrations(since record: CatalogRecord, _ current: Setup) throws {
        let rules = try database.migratedRules(since: record, current)
        for table in Set(rules.filter { !pendingSweeps.contains($0) }.map(\.table)).sorted() {
            log.notice("a migration may have changed the rows of \(table)")
        }
        pendingSweeps.formUnion(rules)
    }

    private func report(_ problems: [Setup.Problem]) {
        for problem in problems where !reportedProblems.contains(problem) {
            guard problem.effect != .widensSweeps else {
                log.warning(
                    "sweeps find only the keys of a column's earlier type, and the next start will fail. \(problem.reason)"
                )
                continue
            }
            let when =
                problem.effect == .hidesChanges ? "every 5 seconds" : "at each change that it cannot map"
            let text = ([problem.reason] + problem.fixes).joined(separator: " ")
            log.warning(
                "invalidating everything of \(problem.tables.sorted().joined(separator: ", ")) \(when). \(text)"
            )
        }
        reportedProblems = problems
        context.update { $0.setupProblems = problems.count }
    }

    // MARK: Starting

    private func prepareSlot() throws {
        let slot = try database.slot()
        if slot?.isLost == false { return }
        if slot != nil {
            log.warning("the slot \(options.slot) is lost, since PostgreSQL has removed log that it needed")
            try stream.query("DROP_REPLICATION_SLOT \"\(options.slot)\"")
        }
        // First, so that the sweep happens even if this process is killed in between.
        try cache.removeMarkers()
        log.notice("creating the slot \(options.slot), which waits for the open write transactions")
        try stream.query("CREATE_REPLICATION_SLOT \"\(options.slot)\" LOGICAL pgoutput NOEXPORT_SNAPSHOT")
        // A commit before the slot's start is never streamed, and may still be waiting for a synchronous standby.
        let next = UInt64(try database.connection.value(of: "pg_current_xact_id()") ?? "") ?? 0
        try wait(for: "older transactions to end", heartbeat: {}) {
            UInt64(try database.connection.value(of: "pg_snapshot_xmin(pg_current_snapshot())") ?? "") ?? 0
                >= next
        }
    }

    /// Takes the slot before it touches the cache, so that a second follower of the slot stays idle.
    private func start() throws {
        let name = options.publication.flatMap { $0 == "'" || $0 == "\"" ? [$0, $0] : [$0] }
        try stream.query(
            "START_REPLICATION SLOT \"\(options.slot)\" LOGICAL 0/0 (proto_version '1', publication_names '\"\(String(name))\"')"
        )
        guard let confirmed = try database.slot()?.confirmed else {
            throw FollowError("the slot has been dropped")
        }
        (mapper, applied, progress) = (
            ChangeMapper(from: confirmed, isUnconverted: unconvertedUntil != nil), confirmed,
            Progress(confirmed: confirmed)
        )
        cache.heartbeat = { [unowned self] in try heartbeat() }
        let (start, end) = (Marker(history: history, position: confirmed), try database.progress().end)
        let markers = try cache.markers()
        try checkSetup()
        if !markers.allSatisfy({ $0?.allowsReplay(from: start, end: end) == true }) {
            log.notice("the cache may hold values from before \(confirmed)")
            pendingSweeps.formUnion(options.rules)
        }
        for record in markers.compactMap({ $0?.catalog }) {
            context.shapes.withLock { $0.learn(from: record, rules: options.rules) }
            try noteMigrations(since: record, setup)
        }
        if !pendingSweeps.isEmpty { try sweep(Array(exchange(&pendingSweeps, with: []))) {} }
        appliedCatalog = catalog
        context.beginStreaming(to: cache.primaries)
        log.notice("following the slot \(options.slot) from \(confirmed)")
    }

    // MARK: Applying

    /// Waits briefly for a message, and then takes those that have arrived.
    private func readBatch(withinMillis millis: Int32) throws {
        for count in 0..<Self.messagesPerBatchMax {
            guard !mapper.batch.isFull, let bytes = try receive(withinMillis: count == 0 ? millis : 0) else {
                return
            }
            let (message, rows) = (try StreamMessage(bytes), mapper.rowCount)
            var described: [Rule] = []
            if case .change(.relation(let relation)) = message { described = try rules(of: relation.id) }
            try mapper.take(message) { _ in described }
            if mapper.rowCount != rows { context.update { $0.rows += 1 } }
            if case .keepalive(_, wantsReply: true) = message { try sendStatus() }
        }
    }

    /// The rules of a table that the stream describes.
    private func rules(of table: UInt32) throws -> [Rule] {
        // The transaction may also have created or attached the table.
        if let transaction = mapper.transaction { try waitUntilVisible([transaction]) }
        let rules = try database.rules(of: table, setup)
        // A new partition is recorded before its rows are applied, or it could be dropped again unnoticed.
        let isKnown = setup.sources.values.contains { $0.id == table || $0.state.holds(table: table) }
        if !rules.isEmpty, !isKnown { try checkSetup() }
        return rules
    }

    private func receive(withinMillis millis: Int32) throws -> [UInt8]? {
        do {
            return try stream.receive(withinMillis: millis)
        } catch {
            if let code = error.code { context.noteStreamFailure(code: code) }
            throw error
        }
    }

    private func applyBatch(withinMillis millis: Int32) throws {
        try readBatch(withinMillis: millis)
        let batch = mapper.takeBatch()
        guard let last = batch.transactions.last else { return }
        // A commit is streamed before it is visible. A reader that missed in between would cache the old row for good.
        try waitUntilVisible(batch.transactions)
        try waitForStandbys(toReach: LSN(last.commit.value + 1))
        try cache.remove(Array(batch.keys))
        try cache.invalidate(tags: Array(batch.tags))
        pendingSweeps.formUnion(batch.sweeps)
        for rule in batch.unmapped where reportedUnmapped.insert(rule).inserted {
            log.warning(
                "a change does not show which name of '\(rule)' it concerns, so all of them are invalidated")
        }
        context.update {
            $0.unmappedSweeps += UInt64(batch.unmapped.count)
            $0.keys += UInt64(batch.keys.count)
            $0.tags += UInt64(batch.tags.count)
        }
    }

    private func sweep(_ rules: [Rule], meanwhile: () throws -> Void) throws {
        // Sweeps that recur have had their warning.
        let troubled = Set(reportedProblems.flatMap(\.tables))
        if rules.contains(where: { !troubled.contains($0.table) && !reportedUnmapped.contains($0) }) {
            log.notice(
                "invalidating everything of: \(rules.map(\.description).sorted().joined(separator: ", "))")
        }
        // A standby shows the old rows until it has replayed the migration.
        if !standbys.isEmpty { try waitForStandbys(toReach: database.visiblePosition()) }
        let shapes = context.shapes.withLock { $0 }
        var keys: [Cache.KeySearch] = []
        for rule in Set(rules) where rule.kind == .key {
            if let matcher = try shapes.matcher(for: rule) {
                keys.append((rule.pattern, matcher))
            } else if reportedUnswept.insert(rule).inserted {
                log.warning(
                    "the keys of '\(rule)' are not deleted, since the type of a column is unknown; {column:regex} says what they look like"
                )
            }
        }
        try cache.sweep(tags: rules.filter { $0.kind == .tag }, keys: keys, meanwhile: meanwhile)
        context.update { $0.sweeps += 1 }
    }

    private func waitUntilVisible(_ transactions: [Change.Transaction]) throws {
        try wait(for: "a commit to become visible; is a synchronous standby down?", heartbeat: heartbeat) {
            try database.shows(transactions)
        }
    }

    private func waitForStandbys(toReach position: LSN) throws {
        for standby in standbys {
            try wait(for: "a standby to replay \(position)", heartbeat: heartbeat) {
                let replayed = try standby.value(
                    of:
                        "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END"
                )
                return try LSN(parsing: replayed) >= position
            }
        }
    }

    private func wait(for goal: String, heartbeat: () throws -> Void, until condition: () throws -> Bool)
        throws
    {
        var (pauseMicros, waitedMicros): (UInt32, UInt64) = (100, 0)
        while try !condition() {
            try heartbeat()
            usleep(pauseMicros)
            let total = waitedMicros + UInt64(pauseMicros)
            if waitedMicros < 1_000_000, total >= 1_000_000 { log.warning("waiting for \(goal)") }
            (pauseMicros, waitedMicros) = (min(pauseMicros * 2, 20_000), total)
        }
    }

    // MARK: Confirming

    private func checkpoint() throws {
        if let reason = context.interruption { throw FollowError(reason) }
        let isStored = try cache.write(Marker(history: history, position: applied, catalog: appliedCatalog))
        if hasMemoryForMarkers, !isStored { log.warning("the cache has no memory to record its position") }
        hasMemoryForMarkers = isStored
        if cache.hasOutrunReplicas, !exchange(&hasWarnedOfReplicas, with: true) {
            log.warning("the cache lacks replicas for sync-replicas, which slows invalidations down")
        }
        let now = SystemClock.monotonic
        for gap in context.report(cache.gaps) {
            log.warning("\(gap.reason) (the rest goes on, and what is missed will be repeated)")
        }
        if !cache.gaps.isEmpty { gapSince = gapSince ?? now }
        let confirmed = progress.confirmed
        if gapSince.map({ now.nanoseconds(since: $0) >= Self.gapReplayNanos }) ?? true {
            progress.noteMarked(applied, at: now)
        }
        if progress.confirmed > confirmed { context.noteConfirmation() }
        try sendStatus()
        let (end, retainedBytes) = try database.progress()
        progress.noteLogEnd(end, at: now)
        noteApplied()
        context.update { ($0.lagBytes, $0.retainedBytes) = (end.bytes(after: applied), retainedBytes) }
        if let unconvertedUntil, confirmed >= unconvertedUntil {
            context.resumeConversion()
            throw FollowError("the stream has passed the character that PostgreSQL cannot convert")
        }
    }

    private func noteApplied() {
        progress.noteApplied(applied)
        if cache.gaps.isEmpty, let time = progress.currentAsOf { context.update { $0.currentAsOf = time } }
    }

    /// Keeps PostgreSQL from taking a long wait or sweep for a dead client.
    ///
    /// A server that shuts down waits until its stream is confirmed or closed, but ends its ordinary sessions at once. So the
    /// query fails then, which closes the stream.
    private func heartbeat() throws {
        guard SystemClock.monotonic.nanoseconds(since: statusSentAt) >= Self.checkpointNanos else { return }
        if let reason = context.interruption { throw FollowError(reason) }
        try sendStatus()
        try database.connection.query("SELECT")
    }

    private func sendStatus() throws {
        statusSentAt = SystemClock.monotonic
        try stream.send(
            StreamMessage.status(
                received: applied, confirmed: progress.confirmed, unixMicros: SystemClock.wallNanos / 1000))
    }
}
