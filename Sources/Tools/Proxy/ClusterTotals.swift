import Reactor
import Wire

/// The INFO fields that describe the data, combined from the primaries' replies.
struct ClusterTotals {
    /// The sections that have such fields.
    static let sections = ["memory", "stats", "keyspace"]

    private static let names = [
        "used_memory", "used_memory_peak", "maxmemory", "maxmemory_policy", "expired_keys", "evicted_keys",
        "keyspace_hits",
        "keyspace_misses", "db0",
    ].map { ($0, Array("\($0):".utf8)) }

    private let nodes: [[String: String]]

    /// Errors among the replies are left out.
    init(_ replies: [[UInt8]]) {
        nodes = replies.compactMap { reply in
            switch ReplyMerge.value(reply[...]) {
            case .bulk(let text)?, .verbatim(_, let text)?:
                Self.neededFields(of: text)
            default: nil
            }
        }
    }

    var nodeCount: Int { nodes.count }

    var memory: [String] {
        guard !nodes.isEmpty else { return [] }
        let isLimited = nodes.allSatisfy { $0["maxmemory"] != "0" }
        let sizes = [
            ("used_memory", sum("used_memory")), ("used_memory_peak", sum("used_memory_peak")),
            ("maxmemory", isLimited ? sum("maxmemory") : 0),
        ]
        // Job queues check that nothing is evicted, so one primary that evicts decides.
        let policy = nodes.compactMap { $0["maxmemory_policy"] }.first { $0 != "noeviction" } ?? "noeviction"
        return sizes.flatMap { ["\($0):\($1)", "\($0)_human:\(Self.human($1))"] } + [
            "maxmemory_policy:\(policy)"
        ]
    }

    var stats: [String] {
        guard !nodes.isEmpty else { return [] }
        return ["expired_keys", "evicted_keys", "keyspace_hits", "keyspace_misses"].map { "\($0):\(sum($0))" }
    }

    var keyspace: [String] {
        let databases = nodes.compactMap { $0["db0"] }.map {
            Self.fields(Array($0.utf8), separator: ",", assignment: "=").compactMapValues(Double.init)
        }
        func total(_ value: ([String: Double]) -> Double?) -> Double {
            databases.compactMap(value).reduce(0, +)
        }
        let (keys, expires) = (total { $0["keys"] }, total { $0["expires"] })
        guard keys > 0 else { return [] }
        let ttl = total { ($0["expires"] ?? 0) * ($0["avg_ttl"] ?? 0) } / max(expires, 1)
        let numbers = [keys, expires, ttl].map { Int(exactly: $0.rounded()) ?? 0 }
        return ["db0:keys=\(numbers[0]),expires=\(numbers[1]),avg_ttl=\(numbers[2])"]
    }

    private func sum(_ name: String) -> UInt64 {
        nodes.compactMap { $0[name].flatMap { UInt64($0) } }.reduce(0, &+)
    }

    /// Makes no string of the many other lines.
    private static func neededFields(of text: [UInt8]) -> [String: String] {
        var (fields, start) = ([String: String](), 0)
        while let end = text[start...].firstIndex(of: UInt8(ascii: "\n")) {
            for (name, prefix) in names
            where end - start > prefix.count && text[start + prefix.count - 1] == UInt8(ascii: ":")
                && text[start...].starts(with: prefix)
            {
                fields[name] = String(decoding: text[(start + prefix.count)..<(end - 1)], as: UTF8.self)
            }
            start = end + 1
        }
        return fields
    }

    private static func fields(_ text: [UInt8], separator: Unicode.Scalar, assignment: Unicode.Scalar)
        -> [String: String]
    {
        var fields: [String: String] = [:]
        for item in text.split(whereSeparator: { $0 == UInt8(ascii: separator) || $0 == UInt8(ascii: "\r") })
        {
            let sides = item.split(separator: UInt8(ascii: assignment), maxSplits: 1).map {
                String(decoding: $0, as: UTF8.self)
            }
            if sides.count == 2 { fields[sides[0]] = sides[1] }
        }
        return fields
    }

    /// As Redis writes sizes: `512B`, `1.50K`.
    private static func human(_ bytes: UInt64) -> String {
        guard bytes >= 1024 else { return "\(bytes)B" }
        let power = min((63 - bytes.leadingZeroBitCount) / 10, 5)
        let hundredths = Int((Double(bytes) / Double(1 << (10 * power)) * 100).rounded())
        return "\(hundredths / 100).\(String(100 + hundredths % 100).dropFirst())\(Array("BKMGTP")[power])"
    }
}

/// The totals that a thread has last gathered for a plain INFO of one user.
///
/// Some clients send INFO for every page view, only to read the version. Asking every core of every primary for each would cost more
/// than the pages do, so beyond a burst the totals are reused while they are young.
struct RecentTotals {
    private static let burst = 20
    private static let ageNanosMax: UInt64 = 50_000_000

    private var totals: ClusterTotals?
    private var askedAt = Instant.past
    private var credit = Self.burst
    private var creditedAt = Instant.past

    /// Nil if they are to be gathered.
    mutating func reuse(at now: Instant) -> ClusterTotals? {
        if case let ticks = now.nanoseconds(since: creditedAt) / Self.ageNanosMax, ticks > 0 {
            (credit, creditedAt) = (min(Self.burst, credit + Int(clamping: ticks)), now)
        }
        guard credit > 0 else { return now.nanoseconds(since: askedAt) <= Self.ageNanosMax ? totals : nil }
        credit -= 1
        return nil
    }

    mutating func keep(_ new: ClusterTotals, askedAt instant: Instant) {
        if instant >= askedAt { (totals, askedAt) = (new, instant) }
    }
}
