import Commands
import Hooks
import Keyspace
import Node
import Reactor
import Regions

extension CoreState {
    mutating func regionsFeatureDeadline() -> Instant? { regions.deadline }

    @inline(never)
    mutating func runRegionsFeature() {
        guard regions.isInUse else { return }
        regions.beginTurn(at: base.instant)
        noteSettingsForRegions()
        followOwnSlots()
        if regions.drivesLinks { own.publishEffects(base) }
        if let end = regions.linkWork(links) {
            if cluster.isOn {
                refreshRoutes()
                followOwnSlots()
            }
            regions.driveLinks(
                upTo: end, over: &links, login: base.tuning.replication,
                usesTLS: base.tuning.tls.coversReplication,
                at: base.moment)
            performRegionActions()
        }
        guard own.shard.reservesKeys, !pause.isActive, !own.locks.isWholeShardLocked else { return }
        let (facts, memory) = (regionShardFacts, (base.tuning.maxMemory, own.pressure(base).used))
        regions.purgeTombstones(
            on: &own.shard, effects: &own.effects, facts, olderThanMillis: base.tuning.region.tombstoneMillis,
            memory: memory
        ) { own.locks.isLocked(hash: $0.rawValue) }
    }

    private mutating func noteSettingsForRegions() {
        let policy = base.tuning.eviction.policy
        regions.evictsAnyKey = policy != .noEviction && !policy.isVolatile
        regions.databaseCount = base.tuning.databases
    }

    mutating func followOwnSlots() {
        // A restarted primary exports nothing before it knows that its copy is the one that its shard keeps.
        let isIdle =
            replication.isReplica || awaitsStart || base.conditions.contains(.loading)
            || cluster.routes.table.isRecovering
        regions.followSlots(
            cluster.isOn ? cluster.routes.table.owned : .all,
            routesVersion: isIdle ? nil : cluster.routes.version)
    }

    /// REGION HELLO, REGION ACTIVATE
    mutating func performRegion(_ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let kind: RegionWelcome.Kind = cluster.isOn ? .cluster : replication.isReplica ? .replica : .primary
        noteSettingsForRegions()
        let outcome = regions.perform(
            command, call.arguments, as: kind, now: base.now, reply: &clients.connections[index].reply)
        if let isLink = outcome.isLink { clients.connections[index].choose(.regionLink, isLink) }
        if outcome.needsFirstCore {
            let pending = deferReply(index)
            regions.ask(outcome, client: clients.connections[index].id, pending: pending)
        }
        performRegionActions()
        return outcome.needsFirstCore ? .stopAfter : .goOn
    }

    private var regionShardFacts: RegionShardFacts {
        RegionShardFacts(databaseCount: base.tuning.databases, stripeWidth: base.stripeWidth, now: base.now)
    }

    private mutating func receive(inRegion message: RegionMessage) {
        regions.receive(message)
        performRegionActions()
    }

    private mutating func performRegionActions() {
        while !regions.actions.isEmpty, let action = regions.actions.next() {
            switch perform(action, deliver: { $0.receive(inRegion: $1) }) {
            case nil: break
            case .recheckBlockedClients:
                blocking.routesVersion = .max
                tuneCaching()
            case .continueNextTurn: base.slice.hasLeftWork = true
            case .drive(let sender): drive(sender, for: .regions)
            case .export(let job): journalExport(job)
            }
        }
    }

    private mutating func journalExport(_ job: ExportJob) {
        let (facts, isBeingReplaced) = (
            regionShardFacts, replication.isReplica || base.conditions.contains(.loading)
        )
        let part = regions.readExport(job, on: &own.shard, facts, isBeingReplaced: isBeingReplaced) {
            own.locks.isLocked(hash: $0.rawValue)
        }
        own.publishEffects(base)
        regions.finishExport(part)
    }
}
