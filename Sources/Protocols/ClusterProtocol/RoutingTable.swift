/// Where each slot is served, as of one moment. Immutable, so every core can read it.
package struct RoutingTable: Sendable {
    /// What routing needs to know of a request whose keys share a slot.
    package struct Request: Sendable {
        package let slot: Int
        package var isWrite = false
        /// The connection has said READONLY.
        package var acceptsReplica = false
        package var isAsking = false
        package var isOnCorePort = false
        /// The client uses TLS and the bus does not, or the reverse.
        package var usesOtherPort = false

        package init(slot: Int) { self.slot = slot }
    }

    package enum Verdict: Equatable, Sendable {
        case serve
        /// The slot is migrating or importing: `redirection` decides once the keys have been looked up.
        case checkKeys
        /// The error to reply with.
        case refuse(String)
    }

    struct Endpoint {
        let host: String
        let port: UInt16
        let otherPort: UInt16
        let layout: MemberLayout?
        let slots: SlotSet

        func redirect(_ code: String, _ request: Request) -> String {
            var port = Int(request.usesOtherPort && otherPort != 0 ? otherPort : port)
            if request.isOnCorePort, let layout {
                let base = request.usesOtherPort ? layout.otherCorePortBase : layout.corePortBase
                if base != 0 { port = Int(base) + layout.core(of: request.slot) }
            }
            return "\(code) \(request.slot) \(host):\(port)"
        }
    }

    package static let clusterDown = "CLUSTERDOWN The cluster is down"
    package static let tryAgain = "TRYAGAIN Multiple keys request during rehashing of slot"
    package static let crossSlot = "CROSSSLOT Keys in request don't hash to the same slot"

    /// Slots in which any request is served.
    package internal(set) var served = SlotSet.empty
    /// Slots in which this replica serves reads after READONLY.
    package internal(set) var readable = SlotSet.empty
    package internal(set) var owned = SlotSet.empty
    /// This primary has restarted, and a replica may have better data.
    package internal(set) var isRecovering = false
    var owners: [Endpoint] = []
    /// On a replica, those of its primary.
    var migrating: [Int: Endpoint] = [:]
    var importing = SlotSet.empty
    var isUp = false
    var allowsReadsWhenDown = false

    /// Slots in which any key may be read here.
    package var servedInPart: SlotSet { owned.union(readable).union(importing) }

    /// Slots in which this replica serves reads after READONLY without a look at the keys.
    package var readableWhole: SlotSet { readable.subtracting(SlotSet(slots: migrating.keys)) }

    /// The slots of each primary.
    package var partition: [SlotSet] { owners.map(\.slots) }

    /// Serves nothing.
    package init() {}

    /// Whether the slot's keys are on their way to or from this node, one by one.
    package func isMoving(_ slot: Int) -> Bool {
        !served.contains(slot) && (migrating[slot] != nil || importing.contains(slot))
    }

    package func verdict(on request: Request) -> Verdict {
        guard let owner = owners.first(where: { $0.slots.contains(request.slot) }) else {
            return .refuse("CLUSTERDOWN Hash slot not served")
        }
        if !isUp {
            guard allowsReadsWhenDown else { return .refuse(Self.clusterDown) }
            if request.isWrite { return .refuse(Self.clusterDown + " and only accepts read commands") }
        }
        if owned.contains(request.slot)
            || request.acceptsReplica && !request.isWrite && readable.contains(request.slot)
        {
            return migrating[request.slot] == nil ? .serve : .checkKeys
        }
        if request.isAsking, importing.contains(request.slot) { return .checkKeys }
        return .refuse(owner.redirect("MOVED", request))
    }

    /// The error for a request that got `.checkKeys`, given how many of its distinct keys are here; nil if it is served.
    package func redirection(of request: Request, present: Int, missing: Int) -> String? {
        if case .refuse(let error) = verdict(on: request) { return error }
        guard missing > 0 else { return nil }
        if let target = migrating[request.slot] {
            return present > 0 ? Self.tryAgain : target.redirect("ASK", request)
        }
        return importing.contains(request.slot) && present + missing > 1 ? Self.tryAgain : nil
    }
}

extension ClusterMachine {
    /// Valid until `viewVersion` changes.
    package func routingTable() -> RoutingTable {
        func endpoint(_ member: Member) -> RoutingTable.Endpoint {
            .init(
                host: options.host(of: member) ?? "", port: member.address.port, otherPort: member.otherPort,
                layout: member.layout,
                slots: member.slots)
        }
        var table = RoutingTable()
        table.isUp = isUp
        table.allowsReadsWhenDown = options.allowsReadsWhenDown && recovery == nil
        table.owned = myself.slots
        table.isRecovering = recovery != nil
        table.owners = members.filter { $0.isVoter }.map(endpoint)
        table.migrating = config.migrating.compactMapValues { byID[$0].map(endpoint) }
        for open in primary(of: myself)?.openSlots ?? [] where !open.isImporting {
            table.migrating[open.slot] = byID[open.peer].map { endpoint(primary(of: $0) ?? $0) }
        }
        table.importing = SlotSet(slots: config.importing.keys)
        if isUp { table.served = myself.slots.subtracting(SlotSet(slots: config.migrating.keys)) }
        if isUp || table.allowsReadsWhenDown, !awaitsSync {
            table.readable = primary(of: myself)?.slots ?? .empty
        }
        if !formerOwners.isEmpty, members.count == 1, myself.slots.isEmpty {
            (table.owners, table.isUp) = (formerOwners, true)
        }
        return table
    }
}
