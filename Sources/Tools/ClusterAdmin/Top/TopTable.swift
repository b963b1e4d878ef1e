import Reactor
import Service
import Wire

/// The text of `coronet top`: a pure function of the readings.
struct TopTable {
    struct Line {
        enum Style { case plain, title, heading, problem }

        let text: String
        var style = Style.plain
    }

    private struct Row {
        let address: NodeAddress
        let member: ClusterView.Member?
        let reading: TopReading

        var isPrimary: Bool { reading.now?.isPrimary ?? (member?.primaryID == nil) }
        var isFailing: Bool { member?.flags.isDisjoint(with: ["fail", "fail?"]) == false }
        var acceptsCommands: Bool {
            guard let info = reading.now?.info else { return false }
            return !isFailing && info["cluster_up"] != "0" && info["loading"] != "1"
        }
    }

    private static let findingsMax = 6
    private static let hotKeysMax = 5
    private static let keyBytesShown = 120

    let readings: [NodeAddress: TopReading]
    let members: [ClusterView.Member]
    /// Tables leave out their least important columns to fit.
    var width = Int.max

    /// Every node has been sampled twice, or has failed.
    var isComplete: Bool { readings.values.allSatisfy { $0.before != nil || $0.failure != nil } }

    /// Primaries by address, each followed by its replicas.
    private var rows: [Row] {
        let byAddress = Dictionary(members.map { ($0.address, $0) }) { $0.flags.contains("fail") ? $1 : $0 }
        let addresses = Dictionary(members.map { ($0.id, $0.address) }) { first, _ in first }
        func order(_ row: Row) -> (NodeAddress, Int, NodeAddress) {
            let head = row.member.map { addresses[$0.primaryID ?? $0.id] ?? row.address }
            return (head ?? NodeAddress(host: "", port: 0), row.isPrimary ? 0 : 1, row.address)
        }
        return readings.map { Row(address: $0.key, member: byAddress[$0.key], reading: $0.value) }
            .sorted { order($0) < order($1) }
    }

    /// Printable ASCII only, whatever the nodes have sent.
    var lines: [Line] {
        let rows = rows
        let failures = rows.compactMap { $0.reading.failure }.map {
            Line(text: Self.printable($0.utf8), style: .problem)
        }
        let sections = [
            summary(rows), nodes(rows) + failures, health(rows), keyGroups, curve, hotKeys(rows), cores(rows),
        ]
        return Array(sections.filter { !$0.isEmpty }.joined(separator: [Line(text: "")]))
    }

    private func summary(_ rows: [Row]) -> [Line] {
        // Replicas repeat the writes and the data of their primaries.
        let primaries = rows.filter(\.isPrimary).map(\.reading)
        func total(_ value: (TopReading) -> Double?) -> Double? {
            let values = primaries.compactMap(value)
            return values.isEmpty ? nil : values.reduce(0, +)
        }
        let answering = rows.filter { $0.reading.now != nil }
        let served = rows.filter(\.acceptsCommands).reduce(0) { $0 + ($1.member?.slotCount ?? 0) }
        var title = "coronet top: \(answering.count) of \(counted(rows.count, "node")) up"
        if !members.isEmpty { title += ", \(served) of \(Slot.count) slots served" }
        let all = rows.map(\.reading)
        let figures = [
            "ops/s \(Self.count(total { $0.rate("total_commands_processed") }))",
            "hit rate \(Self.percent(TopReading.hitRate(of: all)))",
            "p99 \(Self.duration(micros: TopReading.p99(of: all)))",
            "keys \(Self.count(total(Self.keys)))",
            "memory \(Self.size(total { $0.now?.number("used_memory") }))",
            "evicted/s \(Self.count(total { $0.rate("evicted_keys") }))",
        ]
        var texts = [figures[0]]
        for figure in figures.dropFirst() {
            let joined = texts[texts.count - 1] + "  " + figure
            if joined.count <= width { texts[texts.count - 1] = joined } else { texts.append(figure) }
        }
        return [Line(text: title, style: .title)] + texts.map { Line(text: $0) }
    }

    private func nodes(_ rows: [Row]) -> [Line] {
        var lags: [String: Double] = [:]
        for link in rows.flatMap({ $0.reading.now?.rows("slave") ?? [] }) {
            lags["\(link["ip"] ?? ""):\(link["port"] ?? "")"] = Double(link["lag_ms"] ?? "")
        }
        let cells = rows.map { row in
            let (reading, sample) = (row.reading, row.reading.now)
            let used = sample?.number("used_memory")
            let limit = sample?.number("maxmemory") ?? 0
            let share = used.flatMap { limit > 0 ? " \(Self.whole($0 * 100 / limit))%" : nil } ?? ""
            let role = sample?.info["proxy_epoch"] != nil ? "proxy" : row.isPrimary ? "primary" : "replica"
            return [
                (row.isPrimary ? "" : " ") + row.address.description,
                sample == nil && row.member == nil ? "-" : role, state(of: row),
                Self.count(reading.rate("total_commands_processed")),
                Self.percent(TopReading.hitRate(of: [reading])),
                Self.duration(micros: TopReading.p99(of: [reading])), Self.size(used) + share,
                Self.duration(micros: lags["\(row.address.host):\(row.address.port)"].map { $0 * 1000 }),
                Self.count(Self.keys(reading)), Self.count(sample?.number("connected_clients")),
                row.isPrimary ? row.member.map { String($0.slotCount) } ?? "-" : "-",
            ]
        }
        var lines = table(
            ["NODE", "ROLE", "STATE", "OPS/S", "HIT", "P99", "MEMORY", "LAG", "KEYS", "CLIENTS", "SLOTS"],
            cells,
            numbers: 3..<11, optional: ["CLIENTS", "KEYS", "ROLE", "SLOTS", "LAG", "P99"])
        for index in cells.indices where cells[index][2] != "ok" { lines[index + 1].style = .problem }
        return lines
    }

    private func state(of row: Row) -> String {
        if row.member?.flags.contains("fail") == true { return "failed" }
        guard let info = row.reading.now?.info else { return row.reading.failure == nil ? "-" : "no-reply" }
        if row.isFailing { return "suspected" }
        if info["loading"] == "1" { return "loading" }
        if info["master_sync_in_progress"] == "1" { return "syncing" }
        if info["master_link_status"] == "down" { return "link-down" }
        if info["cluster_up"] == "0" { return "cluster-down" }
        return HealthFinding.all(in: info).first.map { $0.isFailing ? "refusing" : "warning" } ?? "ok"
    }

    /// Each condition with its remedy, once for all nodes that have it, broken into lines that fit.
    private func health(_ rows: [Row]) -> [Line] {
        var groups: [(nodes: [NodeAddress], finding: HealthFinding)] = []
        for row in rows {
            for finding in HealthFinding.all(in: row.reading.now?.info ?? [:]) {
                if let index = groups.firstIndex(where: { $0.finding == finding }) {
                    groups[index].nodes.append(row.address)
                } else {
                    groups.append(([row.address], finding))
                }
            }
        }
        let findings = groups.map { nodes, finding in
            ("\(nodes[0])" + (nodes.count > 1 ? " and \(nodes.count - 1) more" : ""), finding)
        }
        var texts = findings.filter(\.1.isFailing).map { "Problem: \($0): \($1.message)" }
        for (condition, field, cause) in HealthCondition.comparisons
        where !members.isEmpty && Set(rows.compactMap { $0.reading.now?.info[field] }).count > 1 {
            texts.append("Warning: \(condition.message(cause))")
        }
        texts += findings.filter { !$0.1.isFailing }.map { "Warning: \($0): \($1.message)" }
        let rest = texts.count - Self.findingsMax
        return (texts.prefix(Self.findingsMax) + (rest > 0 ? ["and \(rest) more; see INFO health"] : []))
            .flatMap { text in
                Self.printable(text.utf8).split(separator: " ").reduce(into: [String]()) { lines, word in
                    if let last = lines.last, last.count + 1 + word.count <= width {
                        lines[lines.count - 1] += " \(word)"
                    } else {
                        lines.append((lines.isEmpty ? "" : "  ") + word)
                    }
                }.map { Line(text: $0, style: .problem) }
            }
    }

    private func hotKeys(_ rows: [Row]) -> [Line] {
        let keys = rows.flatMap { row in (row.reading.now?.hotKeys ?? []).map { (row.address, $0) } }
        let cells = keys.sorted { $0.1.perSecond > $1.1.perSecond }.prefix(Self.hotKeysMax).map { node, hot in
            [
                node.description, Self.count(Double(hot.perSecond)), Self.count(Double(hot.writesPerSecond)),
                Self.printable(hot.key.prefix(Self.keyBytesShown))
                    + (hot.key.count > Self.keyBytesShown ? "..." : ""),
            ]
        }
        return table(["NODE", "REQUESTS/S", "WRITES/S", "HOT KEY"], cells, numbers: 1..<3).map { line in
            line.text.count <= width
                ? line : Line(text: line.text.prefix(max(0, width - 3)) + "...", style: line.style)
        }
    }

    private func cores(_ rows: [Row]) -> [Line] {
        let cells = rows.flatMap { row in
            (row.reading.now?.rows("core") ?? []).enumerated().map { core, parts in
                func rate(_ part: String) -> Double? {
                    row.reading.rate { Double(NodeState.parts(of: $0.info["core\(core)"] ?? "")[part] ?? "") }
                }
                let load = rate("cpu_seconds")
                let marks = Self.whole(min(load ?? 0, 1) * 10)
                let bar = String(repeating: "|", count: marks) + String(repeating: " ", count: 10 - marks)
                return [
                    core == 0 ? row.address.description : "", String(core), Self.count(rate("commands")),
                    Self.count(rate("hops")), Self.count(Double(parts["clients"] ?? "")),
                    Self.count(Double(parts["keys"] ?? "")), Self.percent(load), "[\(bar)]",
                ]
            }
        }
        return table(
            ["NODE", "CORE", "OPS/S", "HOPS/S", "CLIENTS", "KEYS", "LOAD", ""], cells, numbers: 1..<7,
            optional: ["", "CLIENTS", "KEYS", "HOPS/S"])
    }

    private static func keys(_ reading: TopReading) -> Double? {
        guard let info = reading.now?.info, info["proxy_epoch"] == nil else { return nil }
        return info.filter { $0.key.hasPrefix("db") }.compactMap {
            Double(NodeState.parts(of: $0.value)["keys"] ?? "")
        }
        .reduce(0, +)
    }
}

// MARK: Formats

extension TopTable {
    /// Empty without rows. The columns in `numbers` are aligned to the right.
    /// - Parameter optional: the headings of the columns that may be left out, in that order.
    func table(_ heading: [String], _ cells: [[String]], numbers: Range<Int>, optional: [String] = [])
        -> [Line]
    {
        guard !cells.isEmpty else { return [] }
        var rows = ([heading] + cells).map { $0.map { Self.printable($0.utf8) } }
        for column in numbers {
            // At least as wide as most values get, so that columns do not jump.
            let width = rows.reduce(5) { max($0, $1[column].count) }
            for index in rows.indices {
                let cell = rows[index][column]
                rows[index][column] = String(repeating: " ", count: width - cell.count) + cell
            }
        }
        var shown = Array(heading.indices)
        func texts() -> [String] { tableLines(rows.map { row in shown.map { row[$0] } }) }
        for name in optional where texts().contains(where: { $0.count > width }) {
            shown.removeAll { heading[$0] == name }
        }
        return texts().enumerated().map { Line(text: $1, style: $0 == 0 ? .heading : .plain) }
    }

    /// Other bytes become `\xNN`, so that no key name or error can control the terminal.
    static func printable(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map {
            (32...126).contains($0)
                ? String(Unicode.Scalar($0)) : "\\x" + String(0x100 | Int($0), radix: 16).dropFirst()
        }.joined()
    }

    private static func whole(_ value: Double) -> Int { value > 0 ? Int(min(value, 1e15).rounded()) : 0 }

    private static func scaled(_ value: Double?, by step: Double, _ units: [String]) -> String {
        guard var value else { return "-" }
        var index = 0
        while value >= 999.5, index < units.count - 1 { (value, index) = (value / step, index + 1) }
        let tenths = whole(value * 10)
        return (index > 0 && tenths < 1000 ? "\(tenths / 10).\(tenths % 10)" : "\(whole(value))")
            + units[index]
    }

    static func count(_ value: Double?) -> String { scaled(value, by: 1000, ["", "k", "M", "G"]) }
    static func size(_ value: Double?) -> String {
        scaled(value, by: 1024, ["B", "K", "M", "G", "T"])
    }

    static func duration(micros: Double?) -> String {
        micros == 0 ? "0" : scaled(micros, by: 1000, ["us", "ms", "s"])
    }

    static func percent(_ share: Double?) -> String {
        share.map { whole($0 * 1000) }.map { $0 == 1000 ? "100%" : "\($0 / 10).\($0 % 10)%" } ?? "-"
    }
}
