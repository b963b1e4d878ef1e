import ClusterProtocol

/// What decides whether a write is admitted. The first core changes it, and every core checks requests against a copy of its own.
package struct RegionView: Sendable {
    /// Grows with each change, so that a core never goes back to an older copy.
    var version = 0
    var role: RegionRole
    /// An active region takes no writes until it has asked its peers whether another was promoted meanwhile.
    var isStarting: Bool
    /// By client ID: the slots that a connection from the active region may write. A slot belongs to the connection that claimed it
    /// last, so what a former owner still has in flight cannot overwrite its successor's writes.
    var claims: [UInt64: SlotSet] = [:]

    mutating func claim(_ slots: SlotSet, for client: UInt64) {
        claims = claims.mapValues { $0.subtracting(slots) }.filter { !$0.value.isEmpty }
        claims[client] = slots
    }

    func mayWrite(slot: Int, client: UInt64) -> Bool { claims[client]?.contains(slot) ?? false }

    /// The error for a client's write, if the region with this name takes none.
    func writeRefusal(in name: String) -> String? {
        guard role.active == name else {
            return "READONLY region \(name) is passive; write to "
                + (role.active.map { "the active region, \($0)" } ?? "the active region")
        }
        return isStarting
            ? "LOADING region \(name) is asking its peers whether it is still the active one" : nil
    }
}
