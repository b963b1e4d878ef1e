import Service

/// The text of INFO, read back as fields. Metrics are computed from it, so the two cannot disagree.
struct InfoFields {
    private var values: [String: String] = [:]
    /// By family prefix.
    private var rows: [String: [(label: String, parts: [String: String])]] = [:]

    init(_ text: String) {
        for line in text.utf8.split(whereSeparator: { $0 == 10 || $0 == 13 }) {
            guard let (name, value) = Self.split(line, at: ":"), values[name] == nil else { continue }
            values[name] = value
            for family in MetricList.rows where name.utf8.starts(with: family.prefix.utf8) {
                let pairs = value[...].utf8.split(separator: UInt8(ascii: ",")).compactMap {
                    Self.split($0, at: "=")
                }
                let parts = Dictionary(pairs) { first, _ in first }
                let suffix = String(decoding: name.utf8.dropFirst(family.prefix.utf8.count), as: UTF8.self)
                guard rows[family.prefix]?.count ?? 0 < family.limit, let label = family.value(suffix, parts)
                else { continue }
                rows[family.prefix, default: []].append((label, parts))
            }
        }
    }

    subscript(name: String) -> String? { values[name] }

    var findings: [HealthFinding] { HealthFinding.all(in: values) }

    var groupPrefixes: [(name: String, prefix: [UInt8])] {
        (rows[MetricList.groupPrefix] ?? []).map { ($0.label, PercentText.decoded($0.parts["prefix"] ?? "")) }
    }

    /// Empty if INFO lacks the field now, as it lacks `master_link_status` on a primary.
    func series(of metric: Metric) -> Series {
        var series = Series()
        var texts = values[metric.field].map { [(label: "", text: $0)] } ?? []
        if let (prefix, part) = Self.split(metric.field[...].utf8, at: "*") {
            let part = String(part.dropFirst())
            series.label = MetricList.rows.first { $0.prefix == prefix }?.label
            texts = (rows[prefix] ?? []).compactMap { row in row.parts[part].map { (row.label, $0) } }
        }
        for (label, text) in texts {
            switch metric.reading {
            case .number(let per):
                guard let number = Double(text), number.isFinite else { continue }
                // Rows can share a label, and Prometheus takes only one value for it.
                let (new, old) = (number / per, series.values[label])
                series.values[label] = old.map { metric.isCounter ? $0 + new : max($0, new) } ?? new
            case .equals(let wanted): series.values[label] = text == wanted ? 1 : 0
            case .label(let name): series = Series(label: name, values: [text: 1])
            }
        }
        return series
    }

    private static func split(_ bytes: Substring.UTF8View, at mark: Unicode.Scalar) -> (String, String)? {
        guard let middle = bytes.firstIndex(of: UInt8(ascii: mark)) else { return nil }
        return (
            String(decoding: bytes[..<middle], as: UTF8.self),
            String(decoding: bytes[middle...].dropFirst(), as: UTF8.self)
        )
    }
}
