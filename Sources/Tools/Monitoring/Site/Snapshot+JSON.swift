import Configuration
import Service
import Wire

// What the page reads. The format is private to it.
extension Snapshot {
    private static let keyBytesShown = 200

    func status(_ access: KeyAccess) -> JSON {
        var values: [String: JSON] = [:]
        for metric in metrics where !metric.name.hasPrefix("command_") {
            let series = fields.series(of: metric)
            values[metric.name] =
                series.label == nil
                ? series.values[""].map(JSON.number) : .object(series.values.mapValues(JSON.number))
        }
        let counts = (0...CommandLatency.boundsMicros.count).map { index in
            JSON.integer(latencies.reduce(0) { $0 &+ $1.counts[index] })
        }
        let keys = hotKeys.map { hot in
            JSON.object([
                "name": access.allows(hot.key) ? .text(Self.displayed(hot.key)) : .null,
                "rate": .number(hot.perSecond),
            ])
        }
        // A prefix is a part of key names, and is shown to the same users.
        let prefixes = fields.groupPrefixes.map { name, prefix in
            JSON.array([
                .text(name), prefix.isEmpty || access.allows(prefix) ? .text(Self.displayed(prefix)) : .null,
            ])
        }
        let moves = migrations.map { move in
            JSON.object([
                "source": .text(move.source), "target": .text(move.target), "slots": .ranges(move.slots),
                "state": .text(move.state), "keys": .integer(move.keysSent),
            ])
        }
        let findings = fields.findings.map {
            JSON.object(["failing": .flag($0.isFailing), "message": .text($0.message)])
        }
        let comparisons = HealthCondition.comparisons.map { condition, field, cause in
            JSON.object([
                "value": fields[field].map(JSON.text) ?? .null, "message": .text(condition.message(cause)),
            ])
        }
        return .object([
            "findings": .array(findings), "comparisons": .array(comparisons),
            "id": members.first { $0.isMyself }.map { .text($0.id) } ?? .null,
            "proxy": .flag(isProxy), "port": .text(fields["tcp_port"] ?? ""),
            "micros": Double(fields["server_time_usec"] ?? "").map(JSON.number) ?? .null,
            "notReady": notReady.map(JSON.text) ?? .null, "metrics": .object(values),
            "bounds": .array(CommandLatency.boundsMicros.map(JSON.number)), "counts": .array(counts),
            "requestBounds": .array(RequestLatency.boundsMicros.map(JSON.number)),
            "requestCounts": .array((requests?.counts ?? []).map(JSON.integer)),
            "hotKeys": .array(keys), "keyAccess": .text(access.name), "migrations": .array(moves),
            "groupPrefixes": .array(prefixes),
        ])
    }

    var topology: JSON {
        let nodes = members.map { member in
            JSON.object([
                "id": .text(member.id), "host": .text(member.host), "hostname": .text(member.hostname),
                "port": .integer(member.port), "metricsPort": .integer(member.metricsPort),
                "primary": member.primaryID.map(JSON.text) ?? .null, "myself": .flag(member.isMyself),
                "failing": .flag(member.isFailing), "slots": .ranges(member.slots()),
                "zone": .text(member.zone),
            ])
        }
        let coreCount = members.isEmpty ? Int(fields["cores"] ?? "") ?? 0 : 0
        let cores = (0..<coreCount).map { core in
            let slots = Slot.owned(by: core, of: coreCount)
            return JSON.ranges([Int(slots.lowerBound)...Int(slots.upperBound)])
        }
        return .object(["nodes": .array(nodes), "cores": .array(cores)])
    }

    /// A key as text. Bytes that are not UTF-8, and characters that are invisible or reorder text, become `\xNN`.
    static func displayed(_ key: [UInt8]) -> String {
        func escaped(_ bytes: some Sequence<UInt8>) -> String {
            bytes.map { "\\x" + String(0x100 | Int($0), radix: 16).dropFirst() }.joined()
        }
        let shown = key.prefix(keyBytesShown)
        let scalars =
            String(validating: shown, as: UTF8.self).map { text in
                text.unicodeScalars.map { scalar in
                    switch scalar.properties.generalCategory {
                    case .control, .format, .lineSeparator, .paragraphSeparator: escaped(scalar.utf8)
                    default: String(scalar)
                    }
                }
            } ?? shown.map { (32...126).contains($0) ? String(Unicode.Scalar($0)) : escaped([$0]) }
        return scalars.joined() + (shown.count < key.count ? "…" : "")
    }
}

extension JSON {
    fileprivate static func ranges(_ ranges: [ClosedRange<Int>]) -> JSON {
        .array(ranges.map { .array([.integer($0.lowerBound), .integer($0.upperBound)]) })
    }

    /// Without `<`, so that a browser cannot take a key's name for HTML.
    var encodedForBrowser: String {
        let bytes = encoded.utf8.split(separator: UInt8(ascii: "<"), omittingEmptySubsequences: false)
        return String(decoding: Array(bytes.joined(separator: "\\u003c".utf8)), as: UTF8.self)
    }
}
