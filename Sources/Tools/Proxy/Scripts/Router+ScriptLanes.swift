import Reactor
import Wire

// A node answers the requests of a connection in order, so nothing behind an endless script gets even BUSY. Scripts therefore have
// shared connections of their own, the lanes, and a lane that has stalled gets no more of them. A core port has one lane.
// The others lead to the main port, so that a stall adds only a few connections.
extension Router {
    static let scriptLanesMax = 4
    static let corePortLane = scriptLanesMax
    private static let stalledAfterNanos: UInt64 = 5_000_000

    /// The first lane that has not stalled, or else the last to have done so, which is most likely only waiting for another.
    /// - Parameter connection: Gives a lane's connection to the request's node, and makes it if there is none.
    func scriptLane(for request: Request, hasCorePort: Bool, connection: (_ lane: Int) -> Backend) -> Backend
    {
        // Only reads of one slot are under way together, and they must stay in order.
        if request.state.isRepeatable,
            let lane = request.client?.pending.first(where: {
                $0 !== request && $0.state.scriptLane != nil && $0.state.slot == request.state.slot
                    && !$0.state.isDone
            })?.state.scriptLane, hasCorePort || lane != Self.corePortLane
        {
            return connection(Int(lane))
        }
        if hasCorePort, case let direct = connection(Self.corePortLane), !isStalled(direct),
            direct.requests.first.map({ $0.goesWithReads == request.goesWithReads }) != false
        {
            return direct
        }
        var chosen = connection(0)
        let core = map.owner(of: request.state.slot).flatMap { map.mainPorts[$0] == $0 ? nil : $0 }
        var lanesOfCore = 0
        for lane in 1..<Self.scriptLanesMax where isStalled(chosen) {
            // One lane has a core's long script, and one the scripts that wait for it. The others stay free for the other cores.
            if let core, chosen.requests.first.flatMap({ map.owner(of: $0.state.slot) }) == core {
                lanesOfCore += 1
            }
            if lanesOfCore == 2 { break }
            let next = connection(lane)
            if !isStalled(next) || next.lastProgress >= chosen.lastProgress { chosen = next }
        }
        return chosen
    }

    private func isStalled(_ lane: Backend) -> Bool {
        lane.isReady && !lane.requests.isEmpty
            && now.nanoseconds(since: lane.lastProgress) > Self.stalledAfterNanos
    }

    /// Whether a BUSY may be due to an earlier script of the same client. On one server, the request would have waited for that.
    func isBehindOwnScript(_ request: Request) -> Bool {
        guard let client = request.client else { return false }
        let whole = request.detailsIfAny?.parent ?? request
        let first = client.pending.first { $0 === whole || $0.state.scriptUse != nil && !$0.state.isDone }
        if let first, first !== whole { return true }
        guard request.state.started < client.scriptEndedAt else { return false }
        request.state.started = now
        return true
    }
}

extension Request {
    /// Reads share no lane with writes, so that they go on while the node holds those.
    var goesWithReads: Bool { state.isRepeatable && !state.goesWithWrites }
}
