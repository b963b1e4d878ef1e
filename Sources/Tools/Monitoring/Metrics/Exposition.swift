/// Writes a snapshot in Prometheus's text format, version 0.0.4.
struct Exposition {
    static let contentType = "text/plain; version=0.0.4; charset=utf-8"

    private(set) var text = ""

    init(_ snapshot: Snapshot) {
        for metric in snapshot.metrics {
            let series = snapshot.fields.series(of: metric)
            write(metric.name, metric.isCounter ? "counter" : "gauge", metric.help, series)
        }
        // By rank, never by name: names are private, and as labels they would have no bound.
        let ranks = snapshot.hotKeys.enumerated().map { (String($0.offset + 1), $0.element.perSecond) }
        write(
            "hot_key_requests_per_second", "gauge", "Request rates of the hottest keys.",
            Series(label: "rank", values: Dictionary(uniqueKeysWithValues: ranks)))
        writeHistogram(
            "command_duration_seconds", "Execution time of a command.", bounds: CommandLatency.boundsMicros,
            snapshot.latencies.map { ("command=\"\(Self.escaped($0.command))\"", $0.counts, $0.seconds) })
        let requests = snapshot.requests.map { [("", $0.counts, $0.seconds)] } ?? []
        if snapshot.isProxy {
            writeHistogram(
                "proxy_request_duration_seconds",
                "Time from a request's arrival to its reply, without blocking commands.", requests)
        } else {
            writeHistogram(
                "request_duration_seconds",
                "Time from a request's arrival to the sending of its reply, for a sample of requests.",
                requests)
        }
        if !snapshot.nodes.isEmpty { write(snapshot.nodes) }
    }

    private mutating func write(_ nodes: [Snapshot.NodeTraffic]) {
        let labelled = nodes.map {
            ("node=\"\(Self.escaped($0.address))\",node_id=\"\(Self.escaped($0.id))\"", $0)
        }
        writeHead(
            "proxy_node_requests_total", "counter",
            "Requests for a node that it has answered or failed to answer.")
        for (labels, node) in labelled {
            text += "coronet_proxy_node_requests_total{\(labels)} \(node.requests)\n"
        }
        writeHead(
            "proxy_node_errors_total", "counter", "Requests that got an error reply from a node, or no reply."
        )
        for (labels, node) in labelled {
            for (kind, count) in [("reply", node.errors), ("unanswered", node.failures)] {
                text += "coronet_proxy_node_errors_total{\(labels),kind=\"\(kind)\"} \(count)\n"
            }
        }
        writeHistogram(
            "proxy_node_duration_seconds", "Time that a node took to answer, without blocking commands.",
            labelled.map { ($0, $1.latency.counts, $1.latency.seconds) })
    }

    private mutating func writeHead(_ name: String, _ type: String, _ help: String) {
        text += "# HELP coronet_\(name) \(help)\n# TYPE coronet_\(name) \(type)\n"
    }

    private mutating func write(_ name: String, _ type: String, _ help: String, _ series: Series) {
        guard !series.values.isEmpty else { return }
        writeHead(name, type, help)
        for (key, value) in series.values.sorted(by: { $0.key < $1.key }) {
            let labels = series.label.map { "{\($0)=\"\(Self.escaped(key))\"}" } ?? ""
            text += "coronet_\(name)\(labels) \(Self.number(value))\n"
        }
    }

    private mutating func writeHistogram(
        _ name: String, _ help: String, bounds boundsMicros: [Double] = RequestLatency.boundsMicros,
        _ all: [(labels: String, counts: [UInt64], seconds: Double)]
    ) {
        guard !all.isEmpty else { return }
        writeHead(name, "histogram", help)
        let bounds = boundsMicros.map { Self.number($0 / 1e6) } + ["+Inf"]
        for (labels, counts, seconds) in all {
            let (leading, alone) = labels.isEmpty ? ("", "") : (labels + ",", "{\(labels)}")
            for (bound, count) in zip(bounds, counts) {
                text += "coronet_\(name)_bucket{\(leading)le=\"\(bound)\"} \(count)\n"
            }
            text += "coronet_\(name)_sum\(alone) \(Self.number(seconds))\n"
            text += "coronet_\(name)_count\(alone) \(counts.last ?? 0)\n"
        }
    }

    static func number(_ value: Double) -> String { Int64(exactly: value).map { String($0) } ?? "\(value)" }

    private static func escaped(_ value: String) -> String {
        var text = String.UnicodeScalarView()
        for scalar in value.unicodeScalars {
            if scalar == "\\" || scalar == "\"" { text.append("\\") }
            text.append(scalar.properties.generalCategory == .control ? "?" : scalar)
        }
        return String(text)
    }
}
