import ClusterAdmin
import Logging
import Reactor
import Synchronization
import Wire

/// What the follower's thread, the main thread and the metrics port share.
final class FollowContext: Sendable {
    private struct State {
        var status = FollowStatus(currentAsOf: SystemClock.monotonic)
        /// The primaries of a standalone cache that the session writes to.
        var watched: Set<NodeAddress>?
        var primaries: Primaries?
        var gaps: [Gap] = []
        var servers: (PostgresServer, [PostgresServer])?
        /// Why the session must end.
        var interruption: String?
        var mustSkipConversion = false
        /// Errors of the stream since a position was last confirmed.
        var streamFailures = 0
        var mustDiscardSlot = false
        var failure: String?
    }

    let options: FollowOptions
    let log: Logger
    let makeClient: @Sendable () -> AdminClient
    let shapes = Mutex(KeyShapes())
    private let state = Mutex(State())

    init(_ options: FollowOptions, log: Logger, makeClient: @escaping @Sendable () -> AdminClient) {
        (self.options, self.log, self.makeClient) = (options, log, makeClient)
    }

    var status: FollowStatus { state.withLock { $0.status } }
    func update(_ change: (inout FollowStatus) -> Void) { state.withLock { change(&$0.status) } }

    func beginSession(with connection: PostgresConnection) {
        let servers = (connection.server, connection.servers)
        state.withLock { ($0.servers, $0.interruption) = (servers, nil) }
    }

    /// PostgreSQL's primary, and all the servers that `--postgres` lists.
    var servers: (PostgresServer, [PostgresServer])? { state.withLock { $0.servers } }

    func beginStreaming(to primaries: Primaries) {
        state.withLock {
            ($0.status.isStreaming, $0.primaries) = (true, primaries)
            $0.watched = primaries.isCluster ? nil : primaries.addresses
        }
    }

    /// Returns whether the session had got as far as streaming.
    func endSession() -> Bool {
        state.withLock {
            ($0.watched, $0.status.errors) = (nil, $0.status.errors + 1)
            $0.gaps = []
            return exchange(&$0.status.isStreaming, with: false)
        }
    }

    var interruption: String? { state.withLock { $0.interruption } }
    func interrupt(_ reason: String) { state.withLock { $0.interruption = reason } }

    /// Returns the new ones.
    func report(_ gaps: [Gap]) -> [Gap] {
        state.withLock {
            let known = exchange(&$0.gaps, with: gaps)
            $0.status.cacheGaps = gaps.count
            return gaps.filter { !known.contains($0) }
        }
    }

    func watchGaps(_ client: AdminClient) {
        if let primaries = state.withLock({ $0.primaries }) {
            client.expect(primaries.nodeIDs, at: primaries.addresses)
        }
        guard
            let gap = state.withLock({ $0.gaps }).first(where: {
                $0.hasClosed(client, database: options.database)
            })
        else { return }
        state.withLock {
            if $0.gaps.contains(gap) { $0.interruption = "\(gap.node) takes invalidations again" }
        }
    }

    /// Notices a promoted replica while the old primary still answers. A cluster says so by itself.
    func watchPrimaries(_ client: AdminClient) {
        guard let watched = state.withLock({ $0.watched }),
            // If no primary answers, the session meets that error too.
            let found = try? Primaries.find(among: options.cache + watched.sorted(), client),
            found.addresses != watched
        else { return }
        state.withLock { if $0.watched == watched { $0.interruption = "the cache has another primary" } }
    }

    /// Finds a way past a change that PostgreSQL cannot send, since the slot would stay before it for ever.
    func noteStreamFailure(code: String) {
        state.withLock {
            if ["22021", "22P05"].contains(code), !$0.mustSkipConversion {
                // A character has no equivalent in UTF-8.
                $0.mustSkipConversion = true
            } else if code == "42704" {
                // The publication did not exist at this point of the log.
                $0.mustDiscardSlot = true
            } else if ["0A", "22", "42", "54", "XX"].contains(code.prefix(2)) {
                // Such as a row above 1 GB, or a row filter that divides by zero.
                $0.streamFailures += 1
                if $0.streamFailures >= 3 { $0.mustDiscardSlot = true }
            }
        }
    }

    func noteConfirmation() { state.withLock { $0.streamFailures = 0 } }
    var mustSkipConversion: Bool { state.withLock { $0.mustSkipConversion } }
    func resumeConversion() { state.withLock { $0.mustSkipConversion = false } }
    func keepSlot() { state.withLock { ($0.mustDiscardSlot, $0.streamFailures) = (false, 0) } }
    var mustDiscardSlot: Bool { state.withLock { $0.mustDiscardSlot } }

    /// Why the program ends.
    var failure: String? {
        get { state.withLock { $0.failure } }
        set { state.withLock { $0.failure = newValue } }
    }
}
