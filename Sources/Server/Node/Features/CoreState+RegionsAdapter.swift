import ClusterProtocol
import Commands
import Hooks
import Keyspace
import Reactor
import Regions
import Wire

extension Connection.Flags {
    /// Has passed REGION HELLO.
    static var regionLink: Self { Self(.regionLink) }
}

// A core of a region is in use from its start, so it never leaves `active`.
extension CoreState {
    var isRegionsInUse: Bool { regions.isInUse }

    mutating func regionsFeatureDeadline() -> Instant? { regions.deadline }

    mutating func prepareRegion(_ context: RegionContext) {
        conditions.insert(.region)
        setJournals(true, for: .regions)
        regions = RegionState(
            context, core: id, coreCount: coreCount, runID: node.identity.runID, journal: node.journal,
            logger: node.logger, now: now)
        effects.regionWriter = regions.writer
        journaling.spare.regionWriter = regions.writer
        shard.reservesKeys = regions.merges
    }

    @inline(never)
    mutating func runRegionsFeature() {
        guard regions.isInUse else { return }
        regions.beginTurn(at: instant)
        followOwnSlots()
        if regions.drivesLinks { publishEffects() }
        if let end = regions.linkWork(links) {
            if cluster.isOn {
                refreshRoutes()
                followOwnSlots()
            }
            regions.driveLinks(
                upTo: end, over: &links, login: tuning.replication, usesTLS: tuning.tls.coversReplication,
                at: moment)
            performRegionActions()
        }
        guard shard.reservesKeys, !pause.isActive, !locks.isWholeShardLocked else { return }
        let (facts, memory) = (regionShardFacts, (tuning.maxMemory, pressure.used))
        regions.purgeTombstones(
            on: &shard, effects: &effects, facts, olderThanMillis: tuning.region.tombstoneMillis,
            memory: memory
        ) { !locks.isIdle && locks.isLocked(.init(hash: $0.rawValue)) }
    }

    mutating func followOwnSlots() {
        // A restarted primary exports nothing before it knows that its copy is the one that its shard keeps.
        let isIdle =
            replication.isReplica || awaitsStart || conditions.contains(.loading)
            || cluster.routes.table.isRecovering
        regions.followSlots(
            cluster.isOn ? cluster.routes.table.owned : .all,
            routesVersion: isIdle ? nil : cluster.routes.version)
    }

    func regionRefusal(
        _ index: ConnectionIndex, _ command: CommandID, _ flags: CommandFlags, _ arguments: Arguments
    )
        -> String?
    {
        guard flags.contains(.write), conditions.contains(.region) else { return nil }
        let client = connections[index].id
        let sender = RegionSender(
            id: client, isLink: connections[index].flags.contains(.regionLink), isInCluster: cluster.isOn,
            isImporting: client == cluster.routes.importClient)
        return regions.refusal(of: command, arguments, from: sender)
    }

    /// REGION HELLO, REGION ACTIVATE
    mutating func performRegion(_ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let kind: RegionWelcome.Kind = cluster.isOn ? .cluster : replication.isReplica ? .replica : .primary
        let outcome = regions.perform(
            command, call.arguments, as: kind, now: now, reply: &connections[index].reply)
        if outcome.isLink == true { connections[index].flags.insert(.regionLink) }
        if outcome.isLink == false { connections[index].flags.remove(.regionLink) }
        if outcome.needsFirstCore {
            let pending = deferReply(index)
            regions.ask(outcome, client: connections[index].id, pending: pending)
        }
        performRegionActions()
        return outcome.needsFirstCore ? .stopAfter : .goOn
    }

    private var regionShardFacts: RegionShardFacts {
        RegionShardFacts(databaseCount: tuning.databases, stripeWidth: stripeWidth, now: now)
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
            case .continueNextTurn: slice.hasLeftWork = true
            case .drive(let sender): drive(sender, for: .regions)
            case .export(let job): journalExport(job)
            }
        }
    }

    private mutating func journalExport(_ job: ExportJob) {
        let (facts, isBeingReplaced) = (
            regionShardFacts, replication.isReplica || conditions.contains(.loading)
        )
        let part = regions.readExport(job, on: &shard, facts, isBeingReplaced: isBeingReplaced) {
            !locks.isIdle && locks.isLocked(.init(hash: $0.rawValue))
        }
        publishEffects()
        regions.finishExport(part)
    }
}
