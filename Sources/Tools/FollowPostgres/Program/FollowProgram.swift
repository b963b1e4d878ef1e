import ClusterAdmin
import Glibc
import Logging
import Monitoring
import Reactor
import Service
import Wire

/// The main thread of `coronet follow-postgres`, and the loop of its follower thread.
package enum FollowProgram {
    /// Checks the database and the cache, and changes nothing. Returns the lines to print.
    package static func check(_ options: FollowOptions, client: AdminClient) throws -> [String] {
        let database = try Database(options)
        let setup = try database.setup()
        let problems = setup.problems(for: options.rules)
        guard problems.allSatisfy(\.isTolerated) else { throw SetupError(problems: problems) }
        _ = try database.slot()
        _ = try PostgresConnection(options.postgres, isReplication: true)
        for standby in options.standbys { _ = try PostgresConnection(standby) }
        _ = try Primaries.find(among: options.cache, client)
        let tolerated = problems.map {
            "\($0) Until then, each update invalidates everything of the table's rules."
        }
        return try database.samples(setup) + (tolerated + warnings(setup, options)).map { "Warning: \($0)" }
    }

    /// Follows until SIGTERM or SIGINT. Stopping needs no steps of its own, since every start resumes as after a crash.
    package static func run(_ options: FollowOptions, makeClient: @escaping @Sendable () -> AdminClient)
        throws
    {
        try PostgresConnection.checkLibrary()
        Signals.block()
        let sink = try LogSink(path: "", format: .plain, level: .notice)
        defer { sink.flush() }
        let context = FollowContext(options, log: sink.logger(), makeClient: makeClient)
        let metrics = try serveMetrics(context)
        defer { metrics?.stop() }
        _ = try PinnedThread(name: "follower") {
            context.failure = follow(context, login: makeClient().login)
            Signals.reportCoreEnded()
        }
        _ = try PinnedThread(name: "server-watch") {
            var watch = ServerWatch(context: context)
            watch.run()
        }
        let client = makeClient()
        while true {
            let signal = Signals.next(withinNanos: 1_000_000_000)
            if case .stop = signal { break }
            if signal == .reopenLog {
                client.login.reload { context.log.log(level: $1 ? .warning : .notice, "\($0)") }
            }
            if let failure = context.failure { throw FollowError(failure) }
            context.watchPrimaries(client)
            context.watchGaps(client)
        }
        context.log.notice(
            "stopping; the slot \(options.slot) keeps PostgreSQL's log until it is followed again or dropped")
        sink.flush()
        // Not exit(3), which would shut OpenSSL down under the follower's thread.
        _exit(0)
    }

    /// Runs one session after the other. Returns only if the database is not set up at the start, with the reason.
    private static func follow(_ context: FollowContext, login: NodeLogin) -> String {
        var (seeds, hasPassedChecks) = (context.options.cache, false)
        var cluster = KnownCluster(seeds: seeds)
        var (backoff, lastError) = (Backoff(), "")
        while true {
            do {
                let database = try Database(context.options)
                let retainedBytes = try database.progress().retainedBytes
                context.update { $0.retainedBytes = retainedBytes }
                let setup = try database.setup()
                // Once there is a slot, a table's problem must not keep the other tables from being followed.
                let (problems, isNew) = (
                    setup.problems(for: context.options.rules), try database.slot() == nil
                )
                if problems.contains(where: {
                    $0.effect == .stopsAll
                        || !hasPassedChecks && (isNew && !$0.isTolerated || $0.effect == .widensSweeps)
                }) {
                    throw SetupError(problems: problems)
                }
                if !exchange(&hasPassedChecks, with: true) {
                    for warning in warnings(setup, context.options) { context.log.warning("\(warning)") }
                }
                if context.mustDiscardSlot {
                    context.log.warning(
                        "dropping the slot \(context.options.slot), which cannot get past that error")
                    try database.connection.query(
                        "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1",
                        context.options.slot)
                    context.keepSlot()
                }
                let session = try Session(context, database, setup, seeds: seeds, cluster: &cluster)
                // The given nodes may all have left a cluster by the next session.
                defer {
                    seeds = context.options.cache + session.primaries.addresses.sorted()
                    cluster.adopt(session.primaries.nodeIDs)
                }
                try session.run()
            } catch {
                if error is SetupError, !hasPassedChecks { return "\(error)" }
                if context.endSession() { (backoff, lastError) = (Backoff(), "") }
                let text = "\(error)".split(whereSeparator: \.isWhitespace).joined(separator: " ")
                if text != exchange(&lastError, with: text) {
                    context.log.warning("\(text) (will try again)")
                }
            }
            let cause = Backoff.Cause(reason: lastError)
            login.pause(millis: backoff.pauseMillis(after: cause, at: SystemClock.monotonic.nanoseconds))
        }
    }

    private static func warnings(_ setup: Setup, _ options: FollowOptions) -> [String] {
        guard !setup.hasRetentionLimit else { return [] }
        let drop =
            "When you stop following for good, run: SELECT pg_drop_replication_slot('\(options.slot)'); "
            + "DROP PUBLICATION \(setup.publicationName);"
        return [
            "An abandoned slot keeps all of PostgreSQL's log and fills the database's disk. \(drop) To limit the log that "
                + "slots keep, also those of standbys, run: ALTER SYSTEM SET max_slot_wal_keep_size = '10GB'; SELECT pg_reload_conf();"
        ]
    }

    private static func serveMetrics(_ context: FollowContext) throws -> HTTPServer? {
        guard let port = context.options.metricsPort else { return nil }
        return try HTTPServer.metrics(
            on: context.options.bind.map { try Listener.tcp(host: $0, port: port, reusePort: false) },
            text: { context.status.metrics(slot: context.options.slot, now: SystemClock.monotonic) },
            notReady: { context.status.isStreaming ? nil : "not streaming" })
    }
}
