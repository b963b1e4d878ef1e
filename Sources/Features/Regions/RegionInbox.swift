import ClusterProtocol

/// The heartbeats of the links that other regions have opened to this node.
struct RegionInbox: Sendable {
    /// The latest heartbeat of a sending node.
    struct Report: Sendable {
        var region: String
        /// -1 during a full sync.
        var lagMillis: Int64
        var heardAtMillis: Int64
        /// The slots that it writes here.
        var slots = SlotSet.empty
        /// By its own clock, which is that of its stamps: all of its earlier writes have arrived.
        var sentBefore: Int64 = 0
    }

    /// A node that has been silent this much longer than the others of its region has been replaced.
    private static let replacedMillis: Int64 = 10_000
    private static let reportsMax = 4096

    private var reports: [String: Report] = [:]

    mutating func note(_ hello: RegionHello, nowMillis: Int64) {
        guard let lag = hello.lagMillis else { return }
        reports = reports.filter {
            $0.value.region != hello.from || nowMillis - $0.value.heardAtMillis < Self.replacedMillis
        }
        guard reports.count < Self.reportsMax || reports[hello.node] != nil else { return }
        reports[hello.node] = Report(
            region: hello.from, lagMillis: lag, heardAtMillis: nowMillis,
            slots: hello.slots.isEmpty ? reports[hello.node]?.slots ?? .empty : hello.slots,
            sentBefore: lag < 0 ? 0 : max(0, max(0, hello.clockMillis) - lag))
    }

    /// The time before which all of a region's writes to these slots have arrived.
    func receivedBefore(from region: String, in slots: SlotSet) -> Int64 {
        var (unheard, time) = (slots, Int64.max)
        for report in reports.values where report.region == region {
            (unheard, time) = (unheard.subtracting(report.slots), min(time, report.sentBefore))
        }
        return unheard.isEmpty ? time : 0
    }

    /// The worst of a region's reports, with the time of the latest.
    func report(of region: String) -> Report? {
        let all = reports.values.filter { $0.region == region }
        guard let heard = all.map(\.heardAtMillis).max(), let lag = all.map(\.lagMillis).max() else {
            return nil
        }
        return Report(
            region: region, lagMillis: all.contains { $0.lagMillis < 0 } ? -1 : lag, heardAtMillis: heard)
    }
}
