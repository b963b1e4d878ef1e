import Wire

/// `coronet cluster status`: one node's view of the cluster, checked against what every member says itself.
package struct ClusterStatus {
    struct Entry {
        var member: ClusterView.Member
        /// Nil if the node could not be read; `failure` then says why.
        var state: NodeState?
        var failure: (any Error)?

        var isPrimary: Bool { member.primaryID == nil }
        var isMarkedFailing: Bool { !member.flags.isDisjoint(with: ["fail", "fail?"]) }
        /// Neither this program nor the cluster reaches it.
        var isDead: Bool { state == nil && !(failure is NodeIsLoading) && isMarkedFailing }
    }

    let view: ClusterView
    /// Primaries by address, each followed by its replicas.
    let entries: [Entry]
    /// Set by `compareMembers`.
    var differences: [String] = []

    /// Throws only if `node` itself cannot be read.
    ///
    /// - Parameter addresses: By node ID, where to connect instead of the announced address.
    package init(asking node: NodeAddress, client: AdminClient, addresses: [String: NodeAddress] = [:]) throws
    {
        let first = try client.state(of: node)
        self.init(view: first.view, host: node.host) { member in
            member.id == first.view.myself.id
                ? first : try client.state(of: addresses[member.id] ?? member.address)
        }
    }

    /// - Parameter host: Of the node whose view it is. A node learns its own address only from its peers.
    init(view: ClusterView, host: String, read: (ClusterView.Member) throws -> NodeState) {
        func order(_ member: ClusterView.Member) -> (NodeAddress, Int, NodeAddress) {
            let primary = member.primaryID.flatMap { view[$0] }
            return ((primary ?? member).address, primary == nil ? 0 : 1, member.address)
        }
        self.view = view
        entries = view.members.sorted { order($0) < order($1) }.map { listed in
            var member = listed
            if member.id == view.myself.id && member.address.host.isEmpty { member.address.host = host }
            do {
                guard !member.address.host.isEmpty else {
                    throw AdminError("node \(member.id) has no known address")
                }
                let state = try read(member)
                guard state.view.myself.id == member.id else {
                    throw AdminError("\(member.address): another node now answers at this address")
                }
                return Entry(member: member, state: state)
            } catch {
                return Entry(member: member, failure: error)
            }
        }
    }

    /// Slots whose owner answers, claims them and accepts commands. Asking the owners keeps the count right when the
    /// view is out of date.
    var servedSlotCount: Int {
        let ranges = entries.compactMap(\.state).filter(\.isClusterUp).flatMap(\.view.myself.slots)
        var (count, next) = (0, 0)
        for range in ranges.sorted(by: { $0.lowerBound < $1.lowerBound }) where range.upperBound >= next {
            count += range.upperBound + 1 - max(next, range.lowerBound)
            next = range.upperBound + 1
        }
        return count
    }

    package var servesAllSlots: Bool { servedSlotCount == Slot.count }

    /// Whether every member that owns slots could be read.
    var hasAllOwners: Bool { entries.allSatisfy { $0.state != nil || $0.member.slots.isEmpty } }

    /// The node that was asked, as the argument of the commands that messages suggest.
    var askedNode: NodeAddress {
        (entries.first { $0.member.id == view.myself.id }?.member ?? view.myself).address
    }
}
