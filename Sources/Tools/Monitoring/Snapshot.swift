/// What a node or a proxy reports at one moment. Every response of the metrics port is a pure function of it.
package struct Snapshot {
    package static let hotKeysMax = 10

    let isProxy: Bool
    let fields: InfoFields
    package var latencies: [CommandLatency] = []
    package var requests: RequestLatency?
    /// A proxy's.
    package var nodes: [NodeTraffic] = []
    /// Hottest first, at most `hotKeysMax`.
    package var hotKeys: [HotKey] = []
    /// Why it should get no clients now.
    package var notReady: String?
    /// Empty on a standalone node.
    package var members: [Member] = []
    package var migrations: [Migration] = []

    /// - Parameter info: The text of `INFO everything`.
    package init(info: String, isProxy: Bool = false) {
        self.isProxy = isProxy
        fields = InfoFields(info)
    }

    var metrics: [Metric] { isProxy ? MetricList.proxy : MetricList.node }
}

extension Snapshot {
    package struct HotKey {
        let key: [UInt8]
        let perSecond: Double

        package init(key: [UInt8], perSecond: Double) { (self.key, self.perSecond) = (key, perSecond) }
    }

    /// A node of the cluster.
    package struct Member {
        let id: String
        let host: String
        let port: UInt16
        let primaryID: String?
        /// Computed on demand: a scrape does not need them.
        let slots: () -> [ClosedRange<Int>]
        package var hostname = ""
        package var zone = ""
        /// 0 if it has none.
        package var metricsPort: UInt16 = 0
        package var isMyself = false
        package var isFailing = false

        package init(
            id: String, host: String, port: UInt16, primaryID: String?,
            slots: @escaping () -> [ClosedRange<Int>]
        ) {
            (self.id, self.host, self.port, self.primaryID) = (id, host, port, primaryID)
            self.slots = slots
        }
    }

    /// What a proxy has exchanged with one node.
    package struct NodeTraffic {
        let id: String
        let address: String
        let requests: UInt64
        /// Of the requests: those answered with an error, and those left without an answer.
        let errors: UInt64
        let failures: UInt64
        let latency: RequestLatency

        package init(
            id: String, host: String, port: UInt16, requests: UInt64, errors: UInt64, failures: UInt64,
            latency: RequestLatency
        ) {
            (self.id, address, self.latency) = (id, Address.text(host: host, port: port), latency)
            (self.requests, self.errors, self.failures) = (requests, errors, failures)
        }
    }

    /// Slots on their way between two nodes, which are named by ID.
    package struct Migration {
        let source: String
        let target: String
        let slots: [ClosedRange<Int>]
        let state: String
        let keysSent: Int

        package init(source: String, target: String, slots: [ClosedRange<Int>], state: String, keysSent: Int)
        {
            (self.source, self.target, self.slots) = (source, target, slots)
            (self.state, self.keysSent) = (state, keysSent)
        }
    }
}

/// One command's execution times, in the buckets that are exported.
package struct CommandLatency {
    package static let boundsMicros: [Double] = [
        1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 10_000, 100_000, 1_000_000,
    ]

    let command: String
    /// The calls up to each bound, and then all calls.
    let counts: [UInt64]
    let seconds: Double

    package init(command: String, counts: [UInt64], seconds: Double) {
        precondition(counts.count == Self.boundsMicros.count + 1, "one count per bound, and the total")
        (self.command, self.counts, self.seconds) = (command, counts, seconds)
    }
}

/// How long requests took, with their waits. A node measures a sample, and a proxy all.
package struct RequestLatency {
    /// From the alert's limit on they double, so a percentile is right within a factor of 2.
    package static let boundsMicros: [Double] = [
        25, 50, 100, 250, 500, 1000, 2000, 4000, 8000, 16_000, 32_000, 64_000, 125_000, 250_000, 500_000, 1e6,
        2e6, 4e6, 8e6,
    ]

    /// The samples up to each bound, and then all of them.
    let counts: [UInt64]
    let seconds: Double

    package init(counts: [UInt64], seconds: Double) {
        precondition(counts.count == Self.boundsMicros.count + 1, "one count per bound, and the total")
        (self.counts, self.seconds) = (counts, seconds)
    }
}

enum Address {
    static func text(host: String, port: some CustomStringConvertible) -> String {
        host.utf8.contains(UInt8(ascii: ":")) ? "[\(host)]:\(port)" : "\(host):\(port)"
    }
}
