/// What to tell the service manager, and when. Pure: the time and what the cores show are given.
///
/// The protocol is sd_notify(3)'s: lines of `NAME=value`. `WATCHDOG=1` says that every core is alive, not merely that
/// this process still runs: it is withheld when a core has shown no tick of bookkeeping (there is one a second) for
/// half of the watchdog's time, and the manager then does what its unit says.
package struct ServiceReport {
    /// What the cores show.
    package struct Vitals: Equatable {
        /// Clients connected, and keys stored, over all cores.
        package var connections: Int
        package var keys: Int
        /// Ticks of bookkeeping by core.
        package var ticks: [Int]

        package init(connections: Int, keys: Int, ticks: [Int]) {
            (self.connections, self.keys, self.ticks) = (connections, keys, ticks)
        }
    }

    /// Between two looks at the vitals, when there is no watchdog that wants to hear sooner.
    static let statusSeconds: UInt64 = 5
    /// A core that has shown a tick so lately is alive, however impatient the watchdog.
    static let silenceNanosMin: UInt64 = 2_500_000_000

    /// The watchdog's time; nil: there is none.
    private let watchdogNanos: UInt64?
    private var ticksSeen: [Int]
    private var seenAt: [UInt64]
    private var statusTold = ""

    /// A report that begins now.
    ///
    /// - Parameter watchdogMicros: how long the manager waits for a sign of life.
    package init(watchdogMicros: UInt64?, coreCount: Int, nowNanos: UInt64) {
        let nanos = watchdogMicros.map { $0.multipliedReportingOverflow(by: 1000) }
        watchdogNanos = nanos.map { $0.overflow ? .max : $0.partialValue }
        ticksSeen = Array(repeating: -1, count: coreCount)
        seenAt = Array(repeating: nowNanos, count: coreCount)
    }

    /// How long to sleep between two reports: half of the watchdog's time at most.
    package var intervalNanos: UInt64 {
        let status = ServiceReport.statusSeconds * 1_000_000_000
        return watchdogNanos.map { max(1_000_000, min(status, $0 / 2)) } ?? status
    }

    /// The lines that are due now; none when nothing has changed and nobody waits.
    package mutating func lines(_ vitals: Vitals, nowNanos: UInt64) -> [String] {
        note(vitals.ticks, nowNanos)
        var lines: [String] = []
        if let watchdogNanos, silentCores(nowNanos, limit: watchdogNanos / 2).isEmpty {
            lines.append("WATCHDOG=1")
        }
        let status = ServiceReport.status(vitals)
        if status != statusTold {
            statusTold = status
            lines.append("STATUS=\(status)")
        }
        return lines
    }

    /// Somebody has shown another line: the next report has one again.
    package mutating func forgetStatus() { statusTold = "" }

    /// Cores without a sign of life for too long.
    func silentCores(_ nowNanos: UInt64, limit: UInt64) -> [Int] {
        let limit = max(limit, ServiceReport.silenceNanosMin)
        return seenAt.indices.filter { nowNanos - min(nowNanos, seenAt[$0]) > limit }
    }

    /// One line for people.
    package static func status(_ vitals: Vitals) -> String {
        "serving \(count(vitals.connections, "client")), \(count(vitals.keys, "key")) on "
            + count(vitals.ticks.count, "core")
    }

    private mutating func note(_ ticks: [Int], _ nowNanos: UInt64) {
        for core in ticks.indices where ticks[core] != ticksSeen[core] {
            ticksSeen[core] = ticks[core]
            seenAt[core] = nowNanos
        }
    }

    private static func count(_ number: Int, _ noun: String) -> String {
        "\(number) \(noun)\(number == 1 ? "" : "s")"
    }
}
