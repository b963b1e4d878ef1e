/// A slot that CLUSTER SETSLOT has marked as migrating or importing.
struct OpenSlot: Equatable {
    /// With more, a primary tells its replicas none.
    static let announcedMax = 64

    let slot: Int
    let isImporting: Bool
    /// The other side of the move.
    let peer: NodeID
}

// A slot that moves key by key has keys on both sides. So that clients still find them after a failover of either side, the
// promoted replica takes over its primary's marks, and the other side points its marks at the new primary.
// A replica also redirects reads by its primary's marks.
extension ClusterMachine {
    var openSlots: [OpenSlot] {
        guard (1...OpenSlot.announcedMax).contains(config.migrating.count + config.importing.count) else {
            return []
        }
        let all =
            config.migrating.map { OpenSlot(slot: $0.key, isImporting: false, peer: $0.value) }
            + config.importing.map { OpenSlot(slot: $0.key, isImporting: true, peer: $0.value) }
        return all.sorted { $0.slot < $1.slot }
    }

    /// This node has taken over the slots of `head`.
    func inheritOpenSlots(of head: Member) {
        for open in head.openSlots where myself.slots.contains(open.slot) != open.isImporting {
            guard let known = byID[open.peer] else { continue }
            let peer = primary(of: known) ?? known
            guard peer !== myself, peer !== head else { continue }
            if open.isImporting {
                config.importing[open.slot] = peer.id
            } else {
                config.migrating[open.slot] = peer.id
            }
        }
        head.openSlots = []
    }

    /// - Parameter replaced: the claimant's primary, if it was a replica until this claim.
    func redirectOpenSlots(to claimant: Member, whichWon won: SlotSet, from replaced: NodeID?) {
        for slot in config.importing.keys where won.contains(slot) { config.importing[slot] = claimant.id }
        for (slot, target) in config.migrating where target == replaced {
            config.migrating[slot] = claimant.id
        }
    }
}
