import Hooks
import Service
import Wire

/// Writes INFO: a pure function of a report. Redis's fields stand in Redis's order, since tools read them by place as
/// well as by name; what does not exist here (modules, forks) shows the value of a Redis without it.
package struct InfoText: ~Copyable {
    let report: NodeReport
    private var buffer = ByteBuffer()

    init(_ report: NodeReport) {
        self.report = report
        buffer.reserve(8192)
    }

    package static func write(_ sections: [InfoSection], of report: NodeReport) -> String {
        var info = InfoText(report)
        for section in sections where section != .regions || !report.features.regions.isEmpty {
            info.write(section)
        }
        return info.buffer.bytes.text
    }

    private mutating func write(_ section: InfoSection) {
        let keyGroups = section == .keygroups ? report.features.keyGroups() : InfoLines()
        if section == .keygroups, keyGroups.isEmpty { return }
        buffer.append(buffer.isEmpty ? "# " : "\r\n# " as StaticString)
        add(section.title)
        buffer.append("\r\n" as StaticString)
        switch section {
        case .server: writeServer()
        case .clients: writeClients()
        case .memory: writeMemory()
        case .persistence: writePersistence()
        case .stats: writeStats()
        case .replication: append(report.features.replication)
        case .cpu: writeCPU()
        case .modules: break
        case .commandstats: writeCommands()
        case .errorstats: writeErrors()
        case .latencystats: writeLatencies()
        case .cluster:
            field("cluster_enabled", report.settings.corePorts || report.settings.cluster.isOn ? 1 : 0)
        case .keyspace: writeKeyspace()
        case .coronet: writeCoronet()
        case .compression: append(report.features.compression)
        case .cores: writeCores()
        case .keygroups: append(keyGroups)
        case .regions: append(report.features.regions)
        case .health: writeHealth()
        case .requests: writeRequests()
        }
    }

    mutating func field(_ name: String, _ value: some CustomStringConvertible) {
        add(name)
        buffer.append(UInt8(ascii: ":"))
        add(value.description)
        buffer.append("\r\n" as StaticString)
    }

    /// Most fields are integers, and need no string.
    mutating func field(_ name: String, _ value: some FixedWidthInteger) {
        guard let number = Int64(exactly: value) else { return field(name, value.description) }
        add(name)
        buffer.append(UInt8(ascii: ":"))
        Decimal.append(number, to: &buffer)
        buffer.append("\r\n" as StaticString)
    }

    private mutating func add(_ text: String) { buffer.append(text) }

    /// Fields of features that are not there.
    mutating func zeros(_ names: String...) { for name in names { field(name, 0) } }

    /// The lines of a feature.
    mutating func append(_ lines: InfoLines) { for line in lines.lines { field(line.name, line.value) } }

    /// A number of bytes, and the same for people.
    mutating func bytes(_ name: String, _ value: Int) {
        field(name, value)
        field(name + "_human", FixedText.human(value))
    }
}

// MARK: Sections of few lines

extension InfoText {
    private mutating func writeClients() {
        field("connected_clients", report.sum(\.clients) - report.sum(\.replicas))
        field("cluster_connections", report.features.clusterLinks.count)
        field("maxclients", report.settings.maxClients)
        field("client_recent_max_input_buffer", report.largest(\.inputBufferMax))
        field("client_recent_max_output_buffer", report.largest(\.outputBufferMax))
        field("blocked_clients", report.sum(\.clientsBlocked))
        field("tracking_clients", report.features.trackingClients)
        field("pubsub_clients", report.sum(\.subscribers))
        field("watching_clients", report.sum(\.watching.clients))
        field("clients_in_timeout_table", report.sum(\.clientsTimed))
        field("total_watched_keys", report.sum(\.watching.keys))
        field("total_blocking_keys", report.sum(\.awaitedKeys.all))
        field("total_blocking_keys_on_nokey", report.sum(\.awaitedKeys.endingWithKey))
    }

    private mutating func writePersistence() {
        field("loading", report.cores.contains(where: \.isLoading) ? 1 : 0)
        field("async_loading", 0)
        append(report.features.persistence)
    }

    private mutating func writeCPU() {
        let (all, children) = (report.facts.processTime, report.facts.childrenTime)
        // The cores do what Redis's main thread does.
        let cores = report.cores.reduce(ProcessReport.CPUTime()) { $0 + $1.processorTime }
        field("used_cpu_sys", FixedText.seconds(micros: all.system))
        field("used_cpu_user", FixedText.seconds(micros: all.user))
        field("used_cpu_sys_children", FixedText.seconds(micros: children.system))
        field("used_cpu_user_children", FixedText.seconds(micros: children.user))
        field("used_cpu_sys_main_thread", FixedText.seconds(micros: cores.system))
        field("used_cpu_user_main_thread", FixedText.seconds(micros: cores.user))
    }

    private mutating func writeErrors() {
        for (code, count) in report.errors { field("errorstat_\(code)", "count=\(count)") }
    }

    private mutating func writeKeyspace() {
        for database in report.keyspace {
            field(
                "db\(database.number)",
                "keys=\(database.keys),expires=\(database.expiring),avg_ttl=\(database.averageMillisLeft)"
                    + ",subexpiry=\(database.withFieldDeadlines)")
        }
    }
}
