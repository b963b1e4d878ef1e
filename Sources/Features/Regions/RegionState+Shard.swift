import Commands
import Keyspace
import Synchronization
import Wire

/// What a region's work on a shard depends on, as of this turn.
package struct RegionShardFacts {
    let databaseCount: Int
    let stripeWidth: Int?
    let now: UnixMillis

    package init(databaseCount: Int, stripeWidth: Int?, now: UnixMillis) {
        (self.databaseCount, self.stripeWidth, self.now) = (databaseCount, stripeWidth, now)
    }
}

/// One shard's part of an export, between reading it and putting it into the journal.
package struct ExportPart: ~Copyable {
    fileprivate let number: Int
    fileprivate var exporter: RegionExporter
    fileprivate var position: RegionExporter.Position?
}

// `isLocked` says whether a call holds a key. Its writes to that key may not be in the journal yet.
extension RegionState {
    /// - Parameter isBeingReplaced: the node is a replica, or loads. It must not report its keys as deleted while it is being emptied.
    package func readExport(
        _ job: ExportJob, on shard: inout Shard, _ facts: RegionShardFacts, isBeingReplaced: Bool,
        isLocked: (KeyHash) -> Bool
    ) -> ExportPart {
        guard let member, let writer else { preconditionFailure("only the cores of a region get exports") }
        var position = job.export.scan.flatMap {
            $0.positions.isEmpty ? RegionExporter.Position() : $0.positions[member.core.index]
        }
        var exporter = RegionExporter(
            job.export, for: job.peer, prefixes: writer.prefixes, databaseCount: facts.databaseCount,
            now: facts.now)
        if !isBeingReplaced {
            exporter.run(
                on: &shard, position: &position, owns: { member.owns($0, facts) }, isLocked: isLocked)
        }
        return ExportPart(number: job.number, exporter: exporter, position: position)
    }

    /// Appends the part to the journal, which must hold all of this core's earlier writes, and reports where the shard's walk stands.
    package mutating func finishExport(_ part: borrowing ExportPart) {
        guard let member else { return }
        if let database = part.exporter.lastDatabase {
            member.journal.append(
                part.exporter.records.buffer.bytes, for: .regions, databases: (database, database))
        }
        actions.append(.send(.exported(number: part.number, by: member.core, part.position), to: .first))
    }

    /// A slice of the walk over this core's stamp tables, sized to keep ahead of the writes.
    /// - Parameter memory: `maxmemory` (0 for none), and what the node uses.
    package mutating func purgeTombstones(
        on shard: inout Shard, effects: inout EffectLog, _ facts: RegionShardFacts, olderThanMillis: Int64,
        memory: (limit: Int, used: Int), isLocked: (KeyHash) -> Bool
    ) {
        guard let writer, isTick || memory.limit > 0 && purge.isBehind(writer), !slots.isEmpty, let member
        else { return }
        var budget = purge.takeBudget(writer, hasShare: memory.limit > 0, isTick: isTick)
        // Tombstones cannot be evicted, so near the limit they go early.
        let isTight =
            memory.limit > 0
            && memory.used > Thresholds(memory.limit).bytes(atPercent: Thresholds.Percent.tight)
        let (age, now) = (isTight ? min(10_000, olderThanMillis) : olderThanMillis, facts.now.rawValue)
        let kept = member.context.deliveries.keepsTombstones(evictsAnyKey: evictsAnyKey)
        let horizon = min(max(now - age, min(now, purge.shareHorizon ?? .min)), kept ?? .max)
        // A DEL of a missing key leaves a tombstone too, so deletions alone could grow the node without a bound.
        refusesDeletions =
            kept != nil && memory.limit > 0 && memory.used > memory.limit
            && tombstoneBytes > 2 * Thresholds(memory.limit).tombstones
        while budget > 0 {
            let isEmpty = shard.count(in: DatabaseIndex(number: purge.database)) == 0
            let step =
                !isEmpty && slots.contains(purge.slot) && member.owns(purge.slot, facts)
                ? purgeTable(
                    before: horizon, at: facts.now, on: &shard, effects: &effects, isLocked: isLocked)
                : (cursor: 0, seen: 0)
            budget -= 1 + step.seen
            if purge.advance(to: step.cursor, skipsDatabase: isEmpty, databaseCount: facts.databaseCount) {
                let share = (memory.limit + member.coreCount - 1) / member.coreCount
                let before = purge.keptBytes
                purge.beginPass(memoryLimit: share, at: now)
                member.context.tombstoneBytes.add(purge.keptBytes - before, ordering: .relaxed)
                return
            }
        }
    }

    private mutating func purgeTable(
        before horizon: Int64, at now: UnixMillis, on shard: inout Shard, effects: inout EffectLog,
        isLocked: (KeyHash) -> Bool
    ) -> (cursor: UInt64, seen: Int) {
        func isHeld(_ key: [UInt8]) -> Bool { isLocked(shard.hash(key.span.raw)) }
        let (slot, database) = (purge.slot, DatabaseIndex(number: purge.database))
        if isHeld(StampTable.names[slot]) { return (0, 0) }
        let found = StampTable.tombstones(
            slot: slot, in: database, from: purge.cursor, count: 64, before: horizon, ages: &purge.ages,
            at: now, on: &shard)
        let old = found.old.filter { !isHeld($0.key) }
        let peersAreCurrent = member?.context.deliveries.hasSent(before: horizon) == true
        StampTable.purge(
            old, slot: slot, in: database, peersAreCurrent: peersAreCurrent, at: now, on: &shard,
            effects: &effects)
        return (found.cursor, found.seen)
    }
}

extension RegionState.Membership {
    fileprivate func owns(_ slot: Int, _ facts: RegionShardFacts) -> Bool {
        Slot(UInt16(slot)).owner(amongCores: coreCount, stripeWidth: facts.stripeWidth) == core.index
    }
}
