import Wire

// Operators paste the commands of `check` without much thought. So a command may give up only the data of nodes that all members miss.
extension ClusterStatus {
    /// The outages, each with its commands only if those are safe.
    func advice(client: AdminClient) throws -> [Outage] {
        var all: [Outage] = []
        for primary in entries {
            guard var outage = outage(of: primary) else { continue }
            if !outage.commands.isEmpty, try !mayAdvise(on: primary, client) { outage.commands = [] }
            all.append(outage)
        }
        guard var unowned = unownedSlots else { return all }
        unowned.commands = try returningUnownedSlots(client)
        return all + [unowned]
    }

    private var views: [ClusterView] { entries.compactMap(\.state?.view) }

    private func mayAdvise(on primary: Entry, _ client: AdminClient) throws -> Bool {
        let replicas = entries.filter { $0.member.primaryID == primary.member.id }
        let ids = Set(replicas.map(\.member.id))
        let lost = (replicas + [primary]).filter { $0.state == nil }.map(\.member.id)
        let isAgreed = views.allSatisfy { view in
            view[primary.member.id]?.slots == primary.member.slots
                && Set(view.members.filter { $0.primaryID == primary.member.id }.map(\.id)) == ids
                && lost.allSatisfy { view[$0]?.flags.isDisjoint(with: ["fail", "fail?"]) == false }
        }
        guard isAgreed else { return false }
        // A replica that was sent here from another shard has that shard's keys and offset until it has synced.
        let slots = Array(primary.member.slots.joined())
        for replica in replicas where replica.state?.keyCount ?? 0 > 0 {
            if try !client.hasKeys(in: slots, on: replica.member.address) { return false }
        }
        return true
    }

    /// Slots go back to the primary that has dropped them. Where nothing shows which one that is, they may belong to a primary that all have
    /// forgotten, which would delete its keys on hearing of a new owner.
    private func returningUnownedSlots(_ client: AdminClient) throws -> [(node: NodeAddress, words: [String])]
    {
        let ids = Set(entries.map(\.member.id))
        guard views.count == entries.count,
            views.allSatisfy({ Set($0.members.map(\.id)) == ids && $0.myself.openSlotCount == 0 })
        else { return [] }
        let claimed = Set(views.flatMap(\.myself.slots).joined())
        let free = (0..<Slot.count).filter { !claimed.contains($0) }
        var owners = Set(
            views.flatMap(\.members).filter { !claimed.isSuperset(of: $0.slots.joined()) }.map(\.id))
        let holders = try entries.filter {
            try $0.state?.keyCount != 0 && client.hasKeys(in: free, on: $0.member.address)
        }
        for holder in holders {
            // A replica's keys are safe only if its primary has them too.
            let isCopy = holders.contains { $0.member.id == holder.member.primaryID }
            if !isCopy { owners.insert(holder.member.id) }
        }
        guard owners.count == 1, let owner = entries.first(where: { owners.contains($0.member.id) }),
            let view = owner.state?.view, view.myself.flags.contains("master"),
            view.members.reduce(free.count, { $0 + $1.slotCount }) == Slot.count
        else { return [] }
        return [(owner.member.address, ["CLUSTER", "ADDSLOTSRANGE"] + free.rangeArguments)]
    }
}

extension AdminClient {
    fileprivate func hasKeys(in slots: [Int], on node: NodeAddress) throws -> Bool {
        try keyCounts(in: slots, on: node).contains { $0 > 0 }
    }
}
