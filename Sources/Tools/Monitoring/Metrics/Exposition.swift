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
        write(snapshot.latencies)
        if let requests = snapshot.requests { write(requests) }
    }

    private mutating func write(_ requests: RequestLatency) {
        let name = "coronet_request_duration_seconds"
        text +=
            "# HELP \(name) Time from a request's arrival to the sending of its reply, for a sample of requests.\n"
        text += "# TYPE \(name) histogram\n"
        for (bound, count) in zip(
            RequestLatency.boundsMicros.map { Self.number($0 / 1e6) } + ["+Inf"], requests.counts)
        {
            text += "\(name)_bucket{le=\"\(bound)\"} \(count)\n"
        }
        text += "\(name)_sum \(Self.number(requests.seconds))\n\(name)_count \(requests.counts.last ?? 0)\n"
    }

    private mutating func write(_ name: String, _ type: String, _ help: String, _ series: Series) {
        guard !series.values.isEmpty else { return }
        text += "# HELP coronet_\(name) \(help)\n# TYPE coronet_\(name) \(type)\n"
        for (key, value) in series.values.sorted(by: { $0.key < $1.key }) {
            let labels = series.label.map { "{\($0)=\"\(Self.escaped(key))\"}" } ?? ""
            text += "coronet_\(name)\(labels) \(Self.number(value))\n"
        }
    }

    private mutating func write(_ latencies: [CommandLatency]) {
        guard !latencies.isEmpty else { return }
        let name = "coronet_command_duration_seconds"
        text += "# HELP \(name) Execution time of a command.\n# TYPE \(name) histogram\n"
        let bounds = CommandLatency.boundsMicros.map { Self.number($0 / 1e6) } + ["+Inf"]
        for latency in latencies {
            let label = "command=\"\(Self.escaped(latency.command))\""
            for (bound, count) in zip(bounds, latency.counts) {
                text += "\(name)_bucket{\(label),le=\"\(bound)\"} \(count)\n"
            }
            text += "\(name)_sum{\(label)} \(Self.number(latency.seconds))\n"
            text += "\(name)_count{\(label)} \(latency.counts.last ?? 0)\n"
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
