import Wire

/// What INFO says of a link.
struct RegionLinkStatus: Equatable, Sendable {
    enum State: String, Sendable {
        /// Connected, with nothing to send: a replica, or a node of a passive region.
        case idle
        case streaming
        case syncing
        /// A node of the peer cannot be reached.
        case down
        /// The peer refuses the link.
        case stopped
    }

    var peer: String
    var address: NodeAddress
    var state: State
    var lagMillis: Int64
    /// Keys and writes that the peer has not acknowledged.
    var pending: Int
    var sent: Int
    var conflicts: Int
    var fullSyncs: Int
    var reason: String?
}

extension RegionLink {
    private var hasTargetForEachSlot: Bool { targets.reduce(0) { $0 + $1.slots.count } >= slotsToSend.count }

    /// The time of day before which the peer has acknowledged all writes of this node.
    var sentBefore: Int64 { hasTargetForEachSlot ? targets.map(\.sentBefore).min() ?? 0 : 0 }

    var status: RegionLinkStatus {
        let lack = targets.compactMap(\.missingDatabase).first.map {
            "region \(peer) lacks database \($0), which has keys here"
        }
        let state: RegionLinkStatus.State =
            if isRefused || lack != nil || targets.contains(where: \.isRefused) {
                .stopped
            } else if !hasTargetForEachSlot || targets.contains(where: { $0.open == nil || $0.lacksRoom }) {
                .down
            } else if targets.isEmpty {
                control?.isWelcome == true ? .idle : .down
            } else {
                targets.contains(where: \.isSyncing) ? .syncing : .streaming
            }
        let reason =
            isRefused
            ? problem : lack ?? targets.compactMap(\.problem).first ?? (state == .down ? problem : nil)
        return RegionLinkStatus(
            peer: peer, address: control?.address ?? seeds[0], state: state,
            lagMillis: targets.map { $0.lagMillis(at: context.now) }.max() ?? 0,
            pending: targets.reduce(0) { $0 + $1.pendingCount }, sent: writesSent, conflicts: conflicts,
            fullSyncs: targets.reduce(pastFullSyncs) { $0 + $1.fullSyncs }, reason: reason)
    }
}
