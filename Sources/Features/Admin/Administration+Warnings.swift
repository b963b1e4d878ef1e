import Configuration
import Service

/// The values of a core's counters that it has already warned of.
struct WarnedCounts {
    var connectionsRejected: UInt64 = 0
    var acceptsFailed: UInt64 = 0
    var outputLimitDisconnections: UInt64 = 0
    var stallDisconnections: UInt64 = 0
}

extension Administration {
    /// Leaves one rejected connection out of the next warning.
    package mutating func excuseRejection() { warned.connectionsRejected += 1 }

    /// Log lines about what went wrong since the last call. Called once a second, so that a flood of clients is one line.
    /// The files that `INFO health` reports on are probed by the same clock.
    package mutating func takeWarnings(
        _ statistics: borrowing CoreStatistics, maxClients: Int, isProtected: Bool
    ) -> [String] {
        // A simulation has no files.
        if core == .first, ringFeatures != nil { shared.probeFilesIfDue() }
        let counters = statistics.counters
        let rejected = Self.growth(of: counters.connectionsRejected, since: &warned.connectionsRejected)
        let failed = Self.growth(of: counters.acceptsFailed, since: &warned.acceptsFailed)
        let closed = Self.growth(
            of: counters.outputLimitDisconnections, since: &warned.outputLimitDisconnections)
        var lines: [String] = []
        if rejected > 0 {
            let mode = isProtected ? "on" : "off"
            lines.append(
                "\(rejected) connections refused: maxclients is \(maxClients), protected mode \(mode)")
        }
        if failed > 0 {
            let reason = ConfigFiles.Refusal.last(statistics.acceptErrnoLast).text
            lines.append("\(failed) connections could not be accepted: \(reason)")
        }
        if closed > 0 { lines.append("\(closed) clients closed: see client-output-buffer-limit") }
        let stalled = Self.growth(of: counters.stallDisconnections, since: &warned.stallDisconnections)
        if stalled > 0 {
            lines.append(
                "\(stalled) clients closed: they stalled in a large request or reply while others waited for room"
            )
        }
        return lines
    }

    /// How much a counter has grown; CONFIG RESETSTAT may have set it back.
    private static func growth(of counter: UInt64, since known: inout UInt64) -> UInt64 {
        defer { known = counter }
        return counter >= known ? counter - known : counter
    }
}
