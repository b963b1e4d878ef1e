import Monitoring
import Reactor
import Synchronization

/// A histogram with the bounds of `RequestLatency`.
struct Durations: Sendable {
    private static let boundsNanos = RequestLatency.boundsMicros.map { UInt64($0 * 1000) }

    /// By bucket. The last is for those above all bounds.
    private var counts = [UInt64](repeating: 0, count: RequestLatency.boundsMicros.count + 1)
    private var nanos: UInt64 = 0

    mutating func add(nanos duration: UInt64, times: UInt64) {
        counts[Self.boundsNanos.firstIndex { duration <= $0 } ?? Self.boundsNanos.count] += times
        nanos &+= duration &* times
    }

    /// Moves the other's counts here.
    mutating func take(from other: inout Durations) {
        for index in counts.indices { counts[index] += exchange(&other.counts[index], with: 0) }
        nanos &+= exchange(&other.nanos, with: 0)
    }

    var latency: RequestLatency {
        RequestLatency(
            counts: counts.indices.map { counts[...$0].reduce(0, +) }, seconds: Double(nanos) / 1e9)
    }
}

/// Collects durations for a `Durations`. The clock is read once a turn, so most are the same as the one before.
struct DurationRun {
    private var durations = Durations()
    private var last = (nanos: UInt64(0), times: UInt64(0))

    @inline(__always)
    mutating func add(nanos: UInt64) {
        if nanos != last.nanos { begin(nanos) }
        last.times &+= 1
    }

    mutating func move(to total: inout Durations) {
        begin(0)
        total.take(from: &durations)
    }

    private mutating func begin(_ nanos: UInt64) {
        durations.add(nanos: last.nanos, times: last.times)
        last = (nanos, 0)
    }
}

/// What one thread has exchanged with one node since the last tick.
final class NodeTraffic {
    fileprivate var requests: UInt64 = 0
    fileprivate var errors: UInt64 = 0
    fileprivate var failures: UInt64 = 0
    fileprivate var durations = DurationRun()

    /// The node has answered a request.
    @inline(__always)
    func note(_ request: Request, error: String?, at now: Instant) {
        requests &+= 1
        if let error, !error.hasPrefix("MOVED "), !error.hasPrefix("ASK ") { errors += 1 }
        if !request.state.mayBlock { durations.add(nanos: now.nanoseconds(since: request.state.sentAt)) }
    }

    /// These requests got no answer, because their connection failed or timed out.
    func note(failures count: Int) {
        requests += UInt64(count)
        failures += UInt64(count)
    }
}

/// One thread's counts for the metrics.
struct Traffic {
    /// From a request's arrival to its reply.
    var durations = DurationRun()
    /// By node ID.
    private var nodes: [String: NodeTraffic] = [:]

    mutating func node(_ id: String) -> NodeTraffic {
        let traffic = nodes[id] ?? NodeTraffic()
        nodes[id] = traffic
        return traffic
    }

    mutating func forgetNodes(except members: Set<String>) {
        nodes = nodes.filter { members.contains($0.key) }
    }

    /// Every tick.
    mutating func report(to context: ProxyContext) {
        context.traffic.withLock { totals in
            durations.move(to: &totals.durations)
            for (id, node) in nodes where node.requests > 0 { totals.nodes[id]?.take(from: node) }
        }
    }
}

/// The counts of all threads.
struct TrafficTotals: Sendable {
    struct Node: Sendable {
        private(set) var requests: UInt64 = 0
        private(set) var errors: UInt64 = 0
        private(set) var failures: UInt64 = 0
        private(set) var durations = Durations()

        fileprivate mutating func take(from node: NodeTraffic) {
            requests += exchange(&node.requests, with: 0)
            errors += exchange(&node.errors, with: 0)
            failures += exchange(&node.failures, with: 0)
            node.durations.move(to: &durations)
        }
    }

    fileprivate(set) var durations = Durations()
    /// By node ID, of the map's nodes.
    fileprivate(set) var nodes: [String: Node] = [:]

    mutating func follow(members: [String]) {
        nodes = Dictionary(members.map { ($0, nodes[$0] ?? Node()) }) { first, _ in first }
    }
}
