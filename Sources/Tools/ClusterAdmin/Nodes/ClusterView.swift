import Wire

/// The cluster as one node sees it.
typealias ClusterView = ClusterNodes

extension ClusterNodes {
    /// Whether both have the same members, with the same roles and slots.
    func agrees(with other: ClusterView) -> Bool {
        members.count == other.members.count
            && zip(members.sorted { $0.id < $1.id }, other.members.sorted { $0.id < $1.id }).allSatisfy {
                (ours: Member, theirs: Member) in
                ours.id == theirs.id && ours.primaryID == theirs.primaryID && ours.slots == theirs.slots
            }
    }
}

extension ClusterNodes.Member {
    var openSlots: [SlotMove] {
        moves.map { SlotMove(source: $0.source, target: $0.target, slots: [$0.slot], isOpen: true) }
    }

    var openSlotCount: Int { moves.count }
}
