import ClusterProtocol
import Hooks
import Keyspace
import Links
import Logging
import Reactor
import Wire

/// One core's part of cluster mode. Lives on that core.
package struct ClusterState: ~Copyable {
    /// Where the request being dispatched runs, as the slot check has decided.
    package enum Target: Equatable {
        /// It has no keys, or is exempt from routing.
        case ordinary
        case core(CoreID)
        /// The core first checks that the keys are there, because their slot is moving.
        case checkedCore(CoreID)
    }

    /// What Node has to follow up when new routes have taken effect.
    package struct RoutesChange {
        package let oldTable: RoutingTable
        /// The source of an import that has ended. It must be disconnected: its delayed writes must not reach slots that this node
        /// serves later.
        package let formerSource: ClientID?
    }

    // Every request reads these.
    package let isOn: Bool
    /// Nil outside cluster mode.
    package let stripeWidth: Int?
    package var target = Target.ordinary
    /// Bitmaps of the slots that are served without further checks: for everybody, and for reads after READONLY.
    package private(set) var servedWords = SlotSet.empty.words
    package private(set) var readableWords = SlotSet.empty.words
    package private(set) var routes = Routes()

    package var actions = ClusterActions()
    /// The open connections that have sent CLUSTER SYNCSLOTS, by client ID.
    package internal(set) var importConnections: [UInt64: ClientID] = [:]
    let coreCount: Int
    /// On core 0 only.
    let bus: ClusterBus?
    /// By slot; empty until something is counted.
    var usage: [SlotUsage] = []
    /// On core 0, from the first invalidation of tags on.
    var courier: TagCourier?
    private var announcedAddress: String
    private var published: PublishedRoutes?
    private var keyJobs = SlotKeyJobs()

    /// - Parameters:
    ///   - context: nil outside cluster mode.
    ///   - firstCorePort: 0 without `core-ports`.
    package init(
        core: CoreID, coreCount: Int, firstCorePort: UInt16, context: ClusterContext?,
        settings: ClusterSettings, logger: Logger
    ) {
        isOn = context != nil
        stripeWidth = context?.stripeWidth
        self.coreCount = coreCount
        announcedAddress = settings.announcedAddress
        published = context?.latestRoutes.withLock { $0 }
        bus = (core == .first ? context : nil).map {
            ClusterBus(
                $0, settings: settings, coreCount: coreCount, firstCorePort: firstCorePort, logger: logger)
        }
    }

    package mutating func apply(_ settings: ClusterSettings) {
        announcedAddress = settings.announcedAddress
        bus?.apply(settings)
    }

    /// `cluster-announce-ip`, or the address that a client has called, which it can certainly reach.
    /// - Parameter descriptor: of the client's socket; nil for a Unix socket.
    package func address(forClientAt descriptor: Int32?) -> String {
        if !announcedAddress.isEmpty { return announcedAddress }
        return descriptor.map { SocketAddress.host(of: SocketAddress.local(of: $0)) } ?? "127.0.0.1"
    }

    /// Takes up what core 0 has published last. Returns nil if no more than the lease has changed. Takes no lock, and adds no action.
    package mutating func refreshRoutes(on shard: inout Shard) -> RoutesChange? {
        guard let latest = published?.latest else { return nil }
        defer { routes.leaseEnd = latest.leaseEnd }
        guard latest.routes.version != routes.version else { return nil }
        let old = routes
        (published, routes) = (latest, latest.routes)
        forgetUsage(ofSlotsLostSince: old.table)
        if routes.hidden != old.hidden { shard.hideGroups(routes.hidden.ranges) }
        servedWords = routes.table.served.subtracting(routes.waiting).words
        readableWords = routes.table.readableWhole.subtracting(routes.waiting).words
        let source = old.importClient == routes.importClient ? nil : old.importClient
        return RoutesChange(oldTable: old.table, formerSource: source.flatMap { importConnections[$0] })
    }

    package mutating func importClosed(client: UInt64) {
        importConnections[client] = nil
        tellBus(.importClosed(client: client))
    }

    package mutating func receive(_ message: ClusterMessage, _ inputs: ClusterInputs, on shard: inout Shard) {
        switch message {
        case .routesChanged: actions.request(.refreshRoutes)
        case .findOccupiedSlots:
            let slots = shard.keyCount == 0 ? [] : (0..<Slot.count).filter { shard.keyCount(inGroup: $0) > 0 }
            tellBus(.occupiedSlots(SlotSet(slots: slots)))
        case .lookForKeys(let command, let slot):
            let count = if let slot { shard.keyCount(inGroup: slot) } else { shard.keyCount }
            tellBus(.foundKeys(command: command, count > 0))
        case .countKeys(let slot, let pending):
            let count = shard.keyCount(inGroup: slot)
            actions.answer(pending) { $0.integer(count) }
        case .listKeys(let slot, let limit, let pending):
            keyJobs.list(slot, atMost: limit, for: pending, at: inputs.moment.instant)
        case .preparePurge(let roleChange):
            actions.request(.refreshRoutes)
            tellBus(.purgePrepared(roleChange: roleChange))
        case .purge(let slots, let roleChange): keyJobs.purge = .init(slots: slots, roleChange: roleChange)
        case .cancelPurge: keyJobs.purge = nil
        case .raiseVersions: shard.raiseVersions(at: inputs.moment.now)
        case .bus(let event): handle(event, inputs)
        case .invalidateTags(let invalidation, let reply, let host):
            submit(invalidation, for: reply, ownHost: host, at: inputs.moment.instant)
        }
    }

    package func deadline(at now: Instant) -> Instant? {
        earlier(
            earlier(keyJobs.deadline(at: now), tagsDeadline), bus.map { $0.hasEvents ? .past : $0.nextTick })
    }

    mutating func tellBus(_ event: BusEvent) { actions.append(.send(.bus(event), to: .first)) }

    // MARK: Keys of slots

    package var hasKeyJobs: Bool { keyJobs.isActive }

    /// The next keys of lost slots. Those that a transaction holds are left for the next pass, and the others go to `purge`.
    package mutating func nextKeysToPurge(on shard: borrowing Shard, isPaused: Bool) -> [[UInt8]] {
        keyJobs.continuePurge(on: shard, isPaused: isPaused, &actions)
    }

    package func purge(_ key: [UInt8], from shard: inout Shard) {
        if let entry = SlotKeyJobs.entry(named: key, in: shard) { shard.drop(entry) }
    }

    /// A slice of GETKEYSINSLOT.
    package mutating func continueListing(on shard: borrowing Shard, at now: Instant) {
        keyJobs.continueListing(on: shard, at: now, &actions)
    }
}
