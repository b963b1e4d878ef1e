import ClusterProtocol

/// What a node knows of the links that other regions have opened to it.
package struct RegionInbox: Sendable {
    /// The latest heartbeat of a sending node.
    package struct Report: Sendable {
        package var region: String
        /// -1 during a full sync.
        package var lagMillis: Int64
        package var heardAtMillis: Int64
    }

    /// A node that has been silent this much longer than the others of its region has been replaced.
    private static let replacedMillis: Int64 = 10_000
    private static let reportsMax = 4096

    /// By client ID: the slots that a connection from the active region may write. A slot belongs to the connection that claimed it
    /// last, so what a former owner still has in flight cannot overwrite its successor's writes.
    private var claims: [UInt64: SlotSet] = [:]
    private var reports: [String: Report] = [:]

    package init() {}

    package mutating func claim(_ slots: SlotSet, for client: UInt64) {
        claims = claims.mapValues { $0.subtracting(slots) }.filter { !$0.value.isEmpty }
        claims[client] = slots
    }

    package func mayWrite(slot: Int, client: UInt64) -> Bool { claims[client]?.contains(slot) ?? false }

    package mutating func dropClaims() { claims = [:] }

    package mutating func note(_ hello: RegionHello, nowMillis: Int64) {
        guard let lag = hello.lagMillis else { return }
        reports = reports.filter {
            $0.value.region != hello.from || nowMillis - $0.value.heardAtMillis < Self.replacedMillis
        }
        guard reports.count < Self.reportsMax || reports[hello.node] != nil else { return }
        reports[hello.node] = Report(region: hello.from, lagMillis: lag, heardAtMillis: nowMillis)
    }

    /// The worst of a region's reports, with the time of the latest.
    package func report(of region: String) -> Report? {
        let all = reports.values.filter { $0.region == region }
        guard let heard = all.map(\.heardAtMillis).max(), let lag = all.map(\.lagMillis).max() else {
            return nil
        }
        return Report(
            region: region, lagMillis: all.contains { $0.lagMillis < 0 } ? -1 : lag, heardAtMillis: heard)
    }
}
