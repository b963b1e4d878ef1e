import Service

// The key groups and the hit-ratio curve in `coronet top`. As in the summary, reads count on every node, and the rest on primaries.
extension TopTable {
    private static let groupsMax = 10
    private static let groupField = "keygroup_"
    /// In percent of `maxmemory`.
    private static let curveSizes = [25, 50, 100, 200, 400]

    private var primaries: [TopReading] { readings.values.filter { $0.now?.isPrimary == true } }

    /// The largest groups. Empty unless some node has a `key-group`.
    var keyGroups: [Line] {
        let fields = Set(
            readings.values.flatMap { $0.now?.info.keys.filter { $0.hasPrefix(Self.groupField) } ?? [] })
        guard fields.count > 1 else { return [] }
        let bySize = fields.map { (field: $0, bytes: total($0, "bytes")) }
            .sorted { ($1.bytes, $0.field) < ($0.bytes, $1.field) }
        let cells = bySize.prefix(Self.groupsMax).map { field, bytes in
            let all = Array(readings.values)
            let (hits, misses) = (rate(field, "hits", of: all) ?? 0, rate(field, "misses", of: all) ?? 0)
            func limit(_ part: String) -> String {
                total(field, part) > 0 ? Self.size(total(field, part)) : "-"
            }
            let evicted = rate(field, "evicted", of: primaries)
            let idle = primaries.compactMap { $0.now?.part("evicted_idle_seconds", of: field) }.max()
            let prefix = all.lazy.compactMap { $0.now?.info[field] }.first.flatMap {
                NodeState.parts(of: $0)["prefix"]
            }
            return [
                String(field.dropFirst(Self.groupField.count)), Self.count(total(field, "keys")),
                Self.size(bytes),
                limit("max"), limit("reserved"),
                Self.percent(hits + misses > 0 ? hits / (hits + misses) : nil),
                Self.count(rate(field, "writes", of: primaries)), Self.count(evicted),
                total(field, "evicted") > 0 ? Self.duration(micros: idle.map { $0 * 1e6 }) : "-",
                Self.printable(PercentText.decoded(prefix ?? "").prefix(40)),
            ]
        }
        let lines = table(
            ["GROUP", "KEYS", "MEMORY", "MAX", "RESERVED", "HIT", "WRITES/S", "EVICTED/S", "IDLE", "PREFIX"],
            cells,
            numbers: 1..<9, optional: ["PREFIX", "RESERVED", "KEYS", "IDLE", "WRITES/S"])
        let rest = fields.count - Self.groupsMax
        return lines + (rest > 0 ? [Line(text: "and \(rest) more; see INFO keygroups")] : [])
    }

    /// Each node counts by its reads. Empty unless some node has a curve, or will have one.
    var curve: [Line] {
        let nodes = primaries.compactMap(\.now).filter { $0.info["curve_status"] == "ok" }
        let early = primaries.count { $0.now?.info["curve_status"] == "too_little_traffic" }
        let note =
            early > 0
            ? [
                Line(
                    text:
                        "\(early) of \(primaries.count) primaries: too little traffic so far for a hit-ratio curve"
                )
            ] : []
        let reads = nodes.map { $0.number("curve_reads_per_sec") ?? 0 }
        guard case let all = reads.reduce(0, +), all > 0 else { return note }
        let points = Self.curveSizes.map { size in
            let field = "curve_size_\(size)"
            let hits = zip(nodes, reads).reduce(0) { $0 + ($1.0.part("hit_ratio", of: field) ?? 0) * $1.1 }
            return (bytes: nodes.reduce(0) { $0 + ($1.part("bytes", of: field) ?? 0) }, ratio: hits / all)
        }
        return table(
            ["MEMORY"]
                + zip(Self.curveSizes, points).map { Self.size($1.bytes) + ($0 == 100 ? " (now)" : "") },
            [["estimated hit rate"] + points.map { Self.percent($0.ratio) }], numbers: 1..<1 + points.count)
            + note
    }

    private func total(_ field: String, _ part: String) -> Double {
        primaries.reduce(0) { $0 + ($1.now?.part(part, of: field) ?? 0) }
    }

    private func rate(_ field: String, _ part: String, of readings: [TopReading]) -> Double? {
        let rates = readings.compactMap { $0.rate { $0.part(part, of: field) } }
        return rates.isEmpty ? nil : rates.reduce(0, +)
    }
}
