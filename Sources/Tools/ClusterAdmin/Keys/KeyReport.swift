import Configuration
import Service
import Wire

/// `coronet keys`: what a node or a cluster holds, by prefix.
package struct KeyReport {
    private struct Row {
        let kind: KeyPrefixes.Kind
        let keys: [SampledKey]
        let memory: Double
    }

    private let sample: [SampledKey]
    /// The largest first.
    private let rows: [Row]

    package static func run(
        _ node: NodeAddress, samples: Int, top: Int, client: AdminClient, say: (String) -> Void
    )
        throws
    {
        let sampler = KeySampler(client: client)
        let nodes = try sampler.primaries(around: node)
        let keys = try nodes.flatMap {
            try sampler.sample(max(1, samples / nodes.count), valueBytes: (3 << 20) / nodes.count, from: $0)
        }
        for line in KeyReport(keys).lines(top: top, nodeCount: nodes.count) { say(line) }
    }

    init(_ sample: [SampledKey]) {
        self.sample = sample
        rows = KeyPrefixes.sort(sample).map { Row(kind: $0, keys: $1, memory: KeyPrefixes.memory(of: $1)) }
            .sorted { ($1.memory, Self.title($0.kind)) < ($0.memory, Self.title($1.kind)) }
    }

    func lines(top: Int, nodeCount: Int) -> [String] {
        guard !sample.isEmpty else { return ["There are no keys."] }
        let total = KeyPrefixes.memory(of: sample)
        let (count, nodes) = (Self.count(of: sample), counted(nodeCount, "node"))
        let summary =
            sample.allSatisfy(\.isCertain)
            ? "\(counted(count, "key")) in \(Self.size(total)) on \(nodes). All were read."
            : "About \(count) keys in \(Self.size(total)) on \(nodes), from a sample of \(sample.count). "
                + "Margins are at 95 % confidence."
        var cells = rows.prefix(top).map { self.cells(Self.title($0.kind), $0.keys, of: total) }
        if rows.count > top {
            cells.append(
                self.cells("(\(rows.count - top) more)", rows.dropFirst(top).flatMap(\.keys), of: total))
        }
        let table = tableLines([["PREFIX", "MEMORY", "MARGIN", "SHARE", "KEYS", "NO TTL"]] + cells)
        let groups = suggestions(top: top)
        return [summary, ""] + table + compressionLines(of: total)
            + (groups.isEmpty ? [] : ["", "To count these exactly, configure:"] + groups)
    }

    private func compressionLines(of total: Double) -> [String] {
        guard let forecast = CompressionForecast(sample) else { return [] }
        return [
            "",
            "value-compression would save about \(Self.size(forecast.savedBytes)) "
                + "(\(Self.percent(forecast.savedBytes / total))) once these keys are idle, "
                + "judging by \(counted(forecast.valueCount, "value")).",
        ]
    }

    private func cells(_ title: String, _ keys: [SampledKey], of total: Double) -> [String] {
        let memory = KeyPrefixes.memory(of: keys)
        let lasting = KeyPrefixes.memory(of: keys.filter { !$0.expires })
        return [
            title, Self.size(memory), "+/-" + Self.size(margin(of: keys)), Self.percent(memory / total),
            String(Self.count(of: keys)), Self.percent(lasting / memory),
        ]
    }

    /// Two standard deviations of the estimated bytes, each draw taken as independent. That errs on the safe side.
    private func margin(of keys: [SampledKey]) -> Double {
        let squares = keys.filter { !$0.isCertain }.map { $0.weight * Double($0.bytes) }.reduce(0) {
            $0 + $1 * $1
        }
        return 1.96 * squares.squareRoot()
    }

    /// Lines for a configuration file. A name is made of the prefix's last words.
    private func suggestions(top: Int) -> [String] {
        var names: Set<String> = []
        return rows.prefix(top).compactMap { row in
            guard case .prefix(let prefix) = row.kind, let text = String(validating: prefix, as: UTF8.self)
            else {
                return nil
            }
            let words = text.split { !($0.isASCII && ($0.isLetter || $0.isNumber)) }.drop {
                $0.allSatisfy(\.isNumber)
            }
            let stem = String(words.suffix(3).joined(separator: "_").prefix(56))
            let base = KeyGroupText.isName(stem) ? stem : "group"
            let name =
                (1...).lazy.map { $0 == 1 ? base : "\(base)_\($0)" }.first { !names.contains($0) } ?? base
            names.insert(name)
            // Such a prefix is quoted, and then `\xNN` means that byte in a configuration file too.
            return "key-group " + TopTable.printable("\(name) \(ConfigLine.quoted(text))".utf8)
        }
    }

    private static func title(_ kind: KeyPrefixes.Kind) -> String {
        switch kind {
        case .prefix(let bytes), .pattern(let bytes): TopTable.printable(bytes)
        case .unsorted: "(no common prefix)"
        case .hidden: "(not readable by this user)"
        }
    }

    private static func count(of keys: [SampledKey]) -> Int {
        Int(keys.reduce(0) { $0 + $1.weight }.rounded())
    }
    private static func size(_ bytes: Double) -> String { FixedText.size(Int(min(bytes, 1e18).rounded())) }
    private static func percent(_ share: Double) -> String {
        FixedText.decimals(share.isFinite ? 100 * share : 0, 1) + "%"
    }
}
