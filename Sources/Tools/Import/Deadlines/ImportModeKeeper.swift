import ClusterAdmin
import Glibc
import Reactor
import Synchronization
import Wire

/// Keeps all members of a Coronet target in import mode, replicas too, since they may take over. Lives on the `Importer`'s thread.
///
/// Each gets a lease, which ends by itself if the import dies.
final class ImportModeKeeper {
    /// One member, and the thread that renews its mode. A member that is down must not hold up the others.
    private final class Member: Sendable {
        struct State {
            /// Since when its mode has been on without a gap.
            var onSince: Instant?
            var hasTried = false
            var hasRefused = false
        }

        let state = Mutex(State())
        let mustStop = Atomic(false)
    }

    private static let leaseMillis = 10_000
    private static let renewalMillis = 1000

    private let target: Endpoint
    private var members: [NodeAddress: (member: Member, thread: Job)] = [:]
    /// By run ID: a time before the process was a primary with imported keys.
    private var primarySince: [String: Instant] = [:]
    private var last: (layout: Layout, at: Instant)

    /// Nil unless all primaries take the mode, and no replica refuses it.
    init?(_ target: Endpoint, _ layout: Layout) throws {
        self.target = target
        last = (layout, SystemClock.monotonic)
        try add(layout.members)
        while !members.values.allSatisfy({ $0.member.state.withLock(\.hasTried) }) { usleep(1000) }
        last.at = SystemClock.monotonic
        let isRefused = members.values.contains { $0.member.state.withLock(\.hasRefused) }
        guard !isRefused, obstacle(in: layout) == nil else {
            _ = end()
            return nil
        }
    }

    private func add(_ addresses: [NodeAddress]) throws {
        for address in addresses where members[address] == nil {
            let (member, target) = (Member(), target)
            let thread = try Job(name: "import-mode") {
                Self.keep(member, at: address, target.makeClient(timeoutSeconds: 2))
            }
            members[address] = (member, thread)
        }
    }

    /// Follows the target. Returns why it may have expired keys, or lost expired ones.
    func review(_ layout: Layout) throws -> String? {
        try add(layout.members)
        defer { last = (layout, SystemClock.monotonic) }
        // A migration leaves out what has expired.
        guard !layout.isMoving, layout.shards.map(\.slots) == last.layout.shards.map(\.slots) else {
            return "slots of the target have moved"
        }
        return obstacle(in: layout)
    }

    private func obstacle(in layout: Layout) -> String? {
        for shard in layout.shards {
            let since = primarySince[shard.runID] ?? last.at
            primarySince[shard.runID] = since
            guard let on = members[shard.primary]?.member.state.withLock(\.onSince), on <= since else {
                return "the target's primary \(shard.primary) has not been in import mode throughout"
            }
        }
        return nil
    }

    /// Ends the mode. Returns what `review` would now.
    func end() -> String? {
        for (member, _) in members.values { member.mustStop.store(true, ordering: .relaxed) }
        for (_, thread) in members.values { thread.join() }
        defer { members = [:] }
        return obstacle(in: last.layout)
    }

    private static func keep(_ member: Member, at address: NodeAddress, _ client: AdminClient) {
        var isLast = false
        while !isLast {
            isLast = member.mustStop.load(ordering: .relaxed)
            func turn() throws -> Bool? { try lease(!isLast, at: address, client) }
            do {
                // The first attempt may only find a connection that has broken.
                let wasOn: Bool?
                do { wasOn = try turn() } catch { wasOn = try turn() }
                member.state.withLock {
                    $0.hasRefused = wasOn == nil
                    $0.onSince =
                        wasOn == nil
                        ? nil : wasOn == true ? $0.onSince ?? SystemClock.monotonic : SystemClock.monotonic
                }
            } catch {
                // The next answer says whether the mode has lasted.
            }
            member.state.withLock { $0.hasTried = true }
            for _ in 0..<renewalMillis / 10 where !member.mustStop.load(ordering: .relaxed) { usleep(10_000) }
        }
    }

    /// Returns whether the mode was on before; nil if the server refuses.
    private static func lease(_ isOn: Bool, at address: NodeAddress, _ client: AdminClient) throws -> Bool? {
        let reply = try client.request(
            ["CLIENT", "IMPORT-SOURCE", "LEASE", "\(isOn ? leaseMillis : 0)"], on: address)
        if Pipe.isPassing(reply.text) { throw LinkError(reply.text) }
        guard case .integer(let wasOn) = reply else { return nil }
        return wasOn == 1
    }
}
