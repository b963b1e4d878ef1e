import Reactor
import Wire

/// What one node reported at one moment.
struct TopSample: Sendable {
    struct HotKey: Sendable {
        let key: [UInt8]
        let perSecond: Int64
        let writesPerSecond: Int64
    }

    var at = SystemClock.monotonic
    var info: [String: String]
    /// Sampled requests by the upper bound of their latency in microseconds. For a server that samples none: all calls of applications,
    /// by their execution time.
    var calls: [Int64: Int64] = [:]
    /// Nil if the node has no HOTKEYS, or refuses it to this user.
    var hotKeys: [HotKey]?

    func number(_ field: String) -> Double? { Double(info[field] ?? "").flatMap { $0.isFinite ? $0 : nil } }

    /// The number in a part of a field such as `keygroup_pages:keys=3,bytes=200`.
    func part(_ name: String, of field: String) -> Double? {
        Double(NodeState.parts(of: info[field] ?? "")[name] ?? "").flatMap { $0.isFinite ? $0 : nil }
    }

    /// Fields such as `core0:a=1,b=2`, in order.
    func rows(_ prefix: String) -> [[String: String]] {
        (0...).lazy.map { info["\(prefix)\($0)"] }.prefix { $0 != nil }.map { NodeState.parts(of: $0 ?? "") }
    }

    /// A standalone node with core ports also calls itself a cluster.
    var isClustered: Bool {
        info["cluster_enabled"] == "1" && (info["core_ports"] == nil || info["slots_owned"] != nil)
    }

    var isPrimary: Bool { info["role"] != "slave" }

    /// Its replicas, or its primary.
    var replicationPeers: [NodeAddress] {
        let pairs =
            [(info["master_host"], info["master_port"])] + rows("slave").map { ($0["ip"], $0["port"]) }
        return pairs.compactMap { host, port in
            guard let host, let port = UInt16(port ?? ""), port != 0 else { return nil }
            return NodeAddress(host: host, port: port)
        }
    }
}

extension TopSample {
    /// Monitoring and replication send these, and on a quiet node they would be all of the p99.
    private static let housekeeping: Set<Substring> = [
        "info", "latency", "hotkeys", "cluster", "config", "auth", "hello", "client", "command", "replconf",
        "psync", "ping",
    ]

    init(of node: NodeAddress, client: AdminClient) throws {
        self.init(info: NodeState.fields(of: try client.run(["INFO", "everything"], on: node)))
        guard info["proxy_epoch"] == nil else { return }
        if isClustered, info["cluster_up"] == nil {
            // Redis says this only in CLUSTER INFO.
            let fields = NodeState.fields(of: try client.request(["CLUSTER", "INFO"], on: node).text)
            info["cluster_up"] = fields["cluster_state"].map { $0 == "ok" ? "1" : "0" }
        }
        // Without the permission, or while the node loads, these two stay empty.
        calls =
            info["request_latency_count"] != nil
            ? Self.calls(inField: info["request_latency_histogram_usec"] ?? "")
            : Self.calls(in: try client.request(["LATENCY", "HISTOGRAM"], on: node))
        guard info["hot_keys"] != nil, case .array(let rows) = try client.request(["HOTKEYS"], on: node)
        else {
            return
        }
        hotKeys = rows.compactMap { row in
            guard case .array(let cells) = row, cells.count >= 5, cells[4] == .integer(1),
                case .bulk(let key) = cells[0],
                case .integer(let rate) = cells[2], case .integer(let writes) = cells[3]
            else { return nil }
            return HotKey(key: key, perSecond: rate, writesPerSecond: writes)
        }
    }

    /// `bound=requests up to it,...`
    static func calls(inField field: String) -> [Int64: Int64] {
        let totals = NodeState.parts(of: field).compactMap { bound, count in
            Int64(bound).map { ($0, Int64(count) ?? 0) }
        }
        var (calls, below) = ([Int64: Int64](), Int64(0))
        for (bound, count) in totals.sorted(by: <) { (calls[bound], below) = (count &- below, count) }
        return calls
    }

    /// LATENCY HISTOGRAM: `command, [calls, n, histogram_usec, [bound, calls up to it, ...]], ...`
    static func calls(in reply: Reply) -> [Int64: Int64] {
        func pairs(_ reply: Reply?) -> [(Reply, Reply)] {
            guard case .array(let items) = reply else { return [] }
            return stride(from: 1, to: items.count, by: 2).map { (items[$0 - 1], items[$0]) }
        }
        var calls: [Int64: Int64] = [:]
        for case (.bulk(let name), let details) in pairs(reply)
        where !housekeeping.contains(String(decoding: name, as: UTF8.self).prefix { $0 != "|" }) {
            var below: Int64 = 0
            for case (.integer(let bound), .integer(let count)) in pairs(pairs(details).last?.1) {
                calls[bound, default: 0] &+= count &- below
                below = count
            }
        }
        return calls
    }
}

/// A node's last two samples, and the rates between them.
struct TopReading: Sendable {
    var before: TopSample?
    var now: TopSample?
    /// Why the last attempt failed.
    var failure: String?

    mutating func add(_ sample: TopSample) {
        (before, now, failure) = (now?.info["run_id"] == sample.info["run_id"] ? now : nil, sample, nil)
    }

    /// Per second. Nil without two samples, and after CONFIG RESETSTAT.
    func rate(_ value: (TopSample) -> Double?) -> Double? {
        guard let before, let now, now.at > before.at, let old = value(before), let new = value(now),
            new >= old
        else { return nil }
        return (new - old) * 1e9 / Double(now.at.nanoseconds(since: before.at))
    }

    func rate(_ field: String) -> Double? { rate { $0.number(field) } }

    static func hitRate(of readings: [TopReading]) -> Double? {
        let hits = readings.compactMap { $0.rate("keyspace_hits") }.reduce(0, +)
        let reads = readings.compactMap { $0.rate("keyspace_misses") }.reduce(hits, +)
        return reads > 0 ? hits / reads : nil
    }

    /// In microseconds, of the calls between the samples. Interpolated within a bucket, whose bounds double.
    static func p99(of readings: [TopReading]) -> Double? {
        var calls: [Int64: Double] = [:]
        for reading in readings {
            guard let before = reading.before, let now = reading.now else { continue }
            for (bound, count) in now.calls {
                calls[bound, default: 0] += max(0, Double(count) - Double(before.calls[bound] ?? 0))
            }
        }
        var rank = calls.values.reduce(0, +) * 0.99
        for (bound, count) in calls.sorted(by: { $0.key < $1.key }) where count > 0 {
            if count >= rank { return Double(bound) * (1 + rank / count) / 2 }
            rank -= count
        }
        return nil
    }
}
