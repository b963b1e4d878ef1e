import ClusterProtocol

/// What INFO says of a link.
package struct RegionLinkStatus: Equatable, Sendable {
    package enum State: String, Sendable {
        /// Connected, with nothing to send: a replica, or a node of a passive region.
        case idle
        case streaming
        case syncing
        /// A node of the peer cannot be reached.
        case down
        /// The peer refuses the link.
        case stopped
    }

    package var peer: String
    package var address: PeerAddress
    package var state: State
    package var lagMillis: Int64
    /// Keys and writes that the peer has not acknowledged.
    package var pending: Int
    package var sent: Int
    package var conflicts: Int
    package var fullSyncs: Int
    package var reason: String?
}

extension RegionLink {
    package var status: RegionLinkStatus {
        let covered = targets.reduce(0) { $0 + $1.slots.count }
        let state: RegionLinkStatus.State =
            if isRefused || targets.contains(where: \.isRefused) {
                .stopped
            } else if covered < slotsToSend.count || targets.contains(where: { $0.open == nil }) {
                .down
            } else if targets.isEmpty {
                control?.isWelcome == true ? .idle : .down
            } else {
                targets.contains(where: \.isSyncing) ? .syncing : .streaming
            }
        let reason =
            isRefused ? problem : targets.compactMap(\.problem).first ?? (state == .down ? problem : nil)
        return RegionLinkStatus(
            peer: peer, address: control?.address ?? seeds[0], state: state,
            lagMillis: targets.map { $0.lagMillis(at: context.now) }.max() ?? 0,
            pending: targets.reduce(0) { $0 + $1.pendingCount }, sent: writesSent, conflicts: conflicts,
            fullSyncs: targets.reduce(pastFullSyncs) { $0 + $1.fullSyncs }, reason: reason)
    }
}
