import Commands
import Hooks
import Regions
import Wire

// A core of a region is in use from its start, so it never leaves `active`.
extension CoreState {
    mutating func prepareRegion(_ context: RegionContext) {
        base.conditions.insert(.region)
        own.setJournals(true, for: .regions, &base)
        regions = RegionState(
            context, core: base.id, coreCount: base.coreCount, runID: base.node.identity.runID,
            journal: base.node.journal,
            logger: base.node.logger, now: base.now)
        own.effects.regionWriter = regions.writer
        own.journaling.spare.regionWriter = regions.writer
        own.shard.reservesKeys = regions.merges
    }

    func regionRefusal(
        _ index: ConnectionIndex, _ command: CommandID, _ flags: CommandFlags, _ arguments: Arguments
    )
        -> String?
    {
        guard flags.contains(.write), base.conditions.contains(.region) else { return nil }
        let client = clients.connections[index].id
        let sender = RegionSender(
            id: client, isLink: clients.connections[index].flags.contains(.regionLink),
            isInCluster: cluster.isOn,
            isImporting: client == cluster.routes.importClient)
        return regions.refusal(of: command, arguments, from: sender)
    }
}
