import Glibc
import Reactor
import Synchronization
import Wire

/// Samples every node on a thread of its own, so that one that hangs delays no other. Shared by those threads.
final class TopPoller: Sendable {
    private struct State {
        var readings: [NodeAddress: TopReading] = [:]
        /// Which thread serves an address. One that finds another number there ends.
        var threads: [NodeAddress: Int] = [:]
        var threadsStarted = 0
        /// From CLUSTER NODES; empty outside cluster mode.
        var members: [ClusterView.Member] = []
        var membersDue = Instant.past
        var cluster = KnownCluster(seeds: [])
        /// Addresses at which another cluster has answered. They are asked for their members each time.
        var strangers: Set<NodeAddress> = []
    }

    private let state = Mutex(State())
    private let seed: NodeAddress
    private let intervalMillis: UInt64
    private let makeClient: @Sendable () -> AdminClient

    /// Throws if the first node cannot be read.
    init(seed: NodeAddress, intervalMillis: UInt64, makeClient: @escaping @Sendable () -> AdminClient) throws
    {
        (self.intervalMillis, self.makeClient) = (intervalMillis, makeClient)
        let client = makeClient()
        let first = try TopSample(of: seed, client: client)
        let corePorts = (first.info["core_ports"] ?? "").split(separator: ",").map { UInt16($0) }
        guard !corePorts.contains(seed.port) else {
            throw AdminError("\(seed): this is a core port; use the node's main port")
        }
        // Numeric, as its peers list it.
        self.seed = NodeAddress(host: try client.ip(of: seed), port: seed.port)
        state.withLock { [seed = self.seed] in $0.cluster = KnownCluster(seeds: [seed]) }
        guard first.isClustered else {
            try watch([self.seed] + first.replicationPeers)
            return
        }
        try readMembers(from: self.seed, client)
    }

    var current: TopTable { state.withLock { TopTable(readings: $0.readings, members: $0.members) } }

    private func readMembers(from node: NodeAddress, _ client: AdminClient) throws {
        let view = try client.view(from: node)
        var members = view.members
        for index in members.indices where members[index].id == view.myself.id {
            if members[index].address.host.isEmpty { members[index].address.host = node.host }
        }
        let addresses = Set(members.map(\.address).filter { !$0.host.isEmpty && $0.port != 0 })
        let isTaken = try state.withLock { state in
            // A node that was reset or removed knows only itself.
            guard
                members.count > 1 || state.members.count <= 1 || state.threads.count <= 1
                    || state.readings.allSatisfy({ $0.key == node || $0.value.now == nil })
            else {
                state.membersDue = .past
                return false
            }
            guard state.cluster.accepts(members.map(\.id), from: node) else {
                state.strangers.insert(node)
                state.membersDue = .past
                throw AdminError("\(node): \(KnownCluster.refusal)")
            }
            state.strangers.remove(node)
            state.members = members
            state.threads = state.threads.filter { addresses.contains($0.key) }
            state.readings = state.readings.filter { addresses.contains($0.key) }
            return true
        }
        if isTaken { try watch(Array(addresses)) }
    }

    private func watch(_ nodes: [NodeAddress]) throws {
        for node in nodes {
            let number: Int? = state.withLock { state in
                guard state.threads[node] == nil, state.threads.count < Top.nodesMax else { return nil }
                state.threadsStarted += 1
                (state.threads[node], state.readings[node]) = (state.threadsStarted, TopReading())
                return state.threadsStarted
            }
            if let number { _ = try PinnedThread(name: "top") { self.poll(node, thread: number) } }
        }
    }

    private func poll(_ node: NodeAddress, thread: Int) {
        let client = makeClient()
        while state.withLock({ $0.threads[node] == thread }) {
            do {
                let sample = try TopSample(of: node, client: client)
                if state.withLock({ $0.strangers.contains(node) }), sample.isClustered {
                    try readMembers(from: node, client)
                }
                state.withLock { $0.readings[node]?.add(sample) }
                if !sample.isClustered {
                    if node == seed { try watch(sample.replicationPeers) }
                } else if sample.info["loading"] != "1", takeTurnToReadMembers() {
                    try readMembers(from: node, client)
                }
            } catch {
                state.withLock {
                    if $0.threads[node] == thread { $0.readings[node] = TopReading(failure: "\(error)") }
                }
            }
            usleep(UInt32(intervalMillis * 1000))
        }
    }

    /// One node per interval is asked for the members: whichever comes first.
    private func takeTurnToReadMembers() -> Bool {
        state.withLock { state in
            let now = SystemClock.monotonic
            guard now >= state.membersDue else { return false }
            state.membersDue = now.advanced(byMillis: intervalMillis)
            return true
        }
    }
}
