import ClusterProtocol
import Commands
import Hooks
import Journal
import Keyspace
import Reactor
import Regions
import Synchronization
import Wire

/// One core's part in a region.
struct RegionState {
    /// How often the first core looks at the journal, and every core at its stamp tables.
    static let tickMillis: UInt64 = 10

    var writer: RegionWriter?
    var writeRefusal: String?
    /// On the first core.
    var driver: RegionDriver?
    var nextTick = Instant.past
    /// The slots that this node writes, as of the last turn.
    var slots = SlotSet.empty
    var seenRoutes = -1
    var purge = TombstonePurge()
}

extension Connection.Flags {
    /// Has passed REGION HELLO.
    static var regionLink: Connection.Flags { Connection.Flags(rawValue: 1 << 52) }
}

extension CoreState {
    mutating func prepareRegion(_ context: RegionContext) {
        let identity = context.identity
        regions.writer = RegionWriter(
            prefixes: MergedPrefixes(identity.prefixes), writer: .random(in: 1 ... .max),
            skewMillisMax: identity.skewMillisMax)
        effects.regionWriter = regions.writer
        journaling.spare.regionWriter = regions.writer
        shard.reservesKeys = identity.merges
        regions.purge.beginPass(memoryLimit: 0, at: now.rawValue)
        regions.writeRefusal = context.writeRefusal
        conditions.insert(.region)
        setJournals(true, for: .regions)
        if id == Self.director { regions.driver = RegionDriver(context, node: node) }
    }

    /// Once a turn.
    @inline(never)
    mutating func runRegion() {
        let isDue = instant >= regions.nextTick
        if isDue { regions.nextTick = instant.advanced(byMillis: RegionState.tickMillis) }
        followOwnSlots()
        if let driver = regions.driver { driveLinks(driver, isDue: isDue) }
        if shard.reservesKeys { purgeTombstones(isTick: isDue) }
    }

    var regionDeadline: Instant? { regions.driver != nil || shard.reservesKeys ? regions.nextTick : nil }

    mutating func followOwnSlots() {
        // A restarted primary exports nothing before it knows that its copy is the one that its shard keeps.
        let isIdle =
            replication.isReplica || awaitsStart || conditions.contains(.loading)
            || cluster.routes.table.isRecovering
        let version = isIdle ? -1 : cluster.routes.version
        guard version != regions.seenRoutes else { return }
        if isIdle { node.region?.history.add(1, ordering: .relaxed) }
        regions.seenRoutes = version
        let slots = isIdle ? .empty : cluster.isOn ? cluster.routes.table.owned : SlotSet.all
        if slots != regions.slots { regions.writer?.writer = .random(in: 1 ... .max) }
        regions.slots = slots
    }

    /// Why a connection's write is refused: the region is passive, the key cannot be merged, or the link has been replaced.
    func regionRefusal(_ slot: Int, _ command: CommandID, _ flags: CommandFlags, _ arguments: Arguments)
        -> String?
    {
        guard flags.contains(.write), let context = node.region, let prefixes = regions.writer?.prefixes
        else { return nil }
        if connections[slot].flags.contains(.regionLink) {
            if !prefixes.isEmpty {
                return command == .regionMerge ? nil : "ERR a merging link sends only REGION.MERGE"
            }
            let (keySlot, client) = (
                arguments.count > 1 ? Int(Slot.of(key: arguments[1]).rawValue) : 0, connections[slot].id
            )
            return context.state.withLock { $0.inbox.mayWrite(slot: keySlot, client: client) }
                ? nil : "FENCED another link has taken over this slot"
        }
        if command == .regionApply || command == .regionMerge {
            return "ERR only a region link may send this command"
        }
        // Each region has its own functions.
        if command == .function { return nil }
        // Resharding moves keys inside a passive region too.
        let isResharding =
            command == .migrate || command == .restoreAsking || command == .restorePiece
            || connections[slot].id == cluster.routes.importClient
        if cluster.isOn, isResharding { return nil }
        return regions.writeRefusal ?? (prefixes.isEmpty ? nil : prefixes.refusal(of: command, arguments))
    }

    /// A slice of the walk over this core's stamp tables, sized to keep ahead of the writes.
    private mutating func purgeTombstones(isTick: Bool) {
        guard let writer = regions.writer, isTick || tuning.maxMemory > 0 && regions.purge.isBehind(writer),
            !regions.slots.isEmpty, !pause.isActive, !ordering.locks.isWholeShardLocked
        else { return }
        var budget = regions.purge.takeBudget(writer, hasShare: tuning.maxMemory > 0, isTick: isTick)
        // Tombstones cannot be evicted, so near the limit they go early.
        let isTight = tuning.maxMemory > 0 && pressure.used > tuning.maxMemory / 10 * 9
        let age = isTight ? min(10_000, tuning.region.tombstoneMillis) : tuning.region.tombstoneMillis
        let horizon = max(now.rawValue - age, min(now.rawValue, regions.purge.shareHorizon ?? .min))
        while budget > 0 {
            let (slot, database) = (regions.purge.slot, DatabaseIndex(number: regions.purge.database))
            let isEmpty = shard.count(in: database) == 0
            let isOwn = !isEmpty && regions.slots.contains(slot) && owner(of: Slot(UInt16(slot))) == id
            let step = isOwn ? purgeTable(of: slot, in: database, before: horizon) : (cursor: 0, seen: 0)
            budget -= 1 + step.seen
            if regions.purge.advance(to: step.cursor, skipsDatabase: isEmpty, databaseCount: tuning.databases)
            {
                let limit = (tuning.maxMemory + coreCount - 1) / coreCount
                return regions.purge.beginPass(memoryLimit: limit, at: now.rawValue)
            }
        }
    }

    private mutating func purgeTable(of slot: Int, in database: DatabaseIndex, before horizon: Int64)
        -> (cursor: UInt64, seen: Int)
    {
        func isLocked(_ key: [UInt8]) -> Bool {
            !ordering.locks.isIdle && ordering.locks.isLocked(.init(hash: shard.hash(key.span.raw).rawValue))
        }
        if isLocked(StampTable.names[slot]) { return (0, 0) }
        let found = StampTable.tombstones(
            slot: slot, in: database, from: regions.purge.cursor, count: 64, before: horizon,
            ages: &regions.purge.ages, at: now, on: &shard)
        // The writes of a call that holds its keys may not be in the journal yet.
        let old = found.old.filter { !isLocked($0.key) }
        let peersAreCurrent =
            now.rawValue - horizon >= 10_000 && node.region?.peersAreCurrent.load(ordering: .relaxed) == true
        StampTable.purge(
            old, slot: slot, in: database, peersAreCurrent: peersAreCurrent, at: now, on: &shard,
            effects: &effects)
        return (found.cursor, found.seen)
    }
}
