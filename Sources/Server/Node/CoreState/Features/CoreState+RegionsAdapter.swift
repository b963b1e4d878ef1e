import Commands
import Hooks
import Keyspace
import MemoryBudget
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

    /// Why a link's transaction may not run any more: another link has taken over a slot since its commands were queued.
    func regionRefusal(_ index: ConnectionIndex, queued: borrowing HopBatch.Body) -> String? {
        for place in queued.requests.indices {
            let request = queued.requests[place]
            let flags = base.commands.profile(of: request.command).flags
            if let refusal = regionRefusal(index, request.command, flags, queued.arguments(of: request)) {
                return refusal
            }
        }
        return nil
    }

    /// Whether a link's writes find room above a limit. Only `maxmemory` holds them up, since a full key group would stop all other keys
    /// too. Tombstones and buffers do not count against them: those go only once the link's writes have arrived.
    func hasRoomForLink(_ index: ConnectionIndex) -> Bool {
        guard clients.connections[index].flags.contains(.regionLink) else { return false }
        return base.tuning.maxMemory == 0
            || own.pressure(base).used - own.memory.clientBytes - regions.tombstoneBytes
                < base.tuning.maxMemory
    }
}
