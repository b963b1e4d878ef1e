import Commands
import Keyspace
import Wire

// A write that holds locks reaches the journal as one block. Each key's commands stay in order because:
//
// 1. A participant publishes its earlier writes before its first answer leaves, so they precede the block.
// 2. Whatever happens to a key while the step holds it, expiry included, goes into the block. Eviction skips such keys, and what it removes
//    for the step goes into the core's batch (`makeRoom`).
// 3. The origin appends the block before it releases any lock, so later writes follow it.
extension ShardOwner {
    /// Decides, on arrival, whether this core's part of a step goes into a block.
    func joinBlock(of step: Step, _ part: Part) {
        let holder = step.parent ?? step
        guard holder.isWrite, holder.dependence != .alone else { return }
        (part.audience, part.isTracked) = (journaling.audience, shard.observation.tracking.hasClients)
    }

    /// Until `endCollecting`, effects are collected apart from the core's batch, if the part has joined a block.
    package mutating func beginCollecting(for part: Part, _ base: borrowing CoreBase) {
        if effects.isOn, !part.audience.isEmpty { swapCollector(base) }
    }

    /// Changes between the core's batch and the commands for a block. What the shard has removed so far stays with the former one.
    mutating func swapCollector(_ base: borrowing CoreBase) {
        effects.noteRemovals(of: &shard, at: base.now)
        swap(&effects, &journaling.spare)
        journaling.isCollecting.toggle()
    }

    /// Moves what was collected into the step's block.
    package mutating func endCollecting(for step: Step, _ base: borrowing CoreBase) {
        guard journaling.isCollecting else { return }
        swapCollector(base)
        moveSpare(to: step, base)
    }

    mutating func moveSpare(to step: Step, _ base: borrowing CoreBase) {
        guard journaling.spare.count > 0 else { return }
        let holder = step.parent ?? step
        let databases = journaling.spare.databases
        let isAdded = holder.block.add(
            journaling.spare.writer.buffer.bytes, count: journaling.spare.commandCount, databases: databases)
        if !isAdded {
            // A key has expired between the block's append and the release of its lock.
            base.node.journal.append(
                journaling.spare.writer.buffer.bytes, for: journaling.audience, databases: databases)
        }
        journaling.spare.removeAll()
    }

    /// Runs a command while effects are on.
    @inline(__always)
    mutating func executeJournaled(
        _ call: borrowing Call, reply: inout ReplyWriter, _ base: borrowing CoreBase
    ) {
        let holder = call.flags.contains(.holdsKeys) ? beginCollecting(forTransactionOf: call, base) : nil
        Executor.execute(call, on: &shard, reply: &reply, effects: &effects)
        if let holder { endCollecting(for: holder, base) }
    }

    /// For a command of a transaction that its connection executes: returns the step that holds the command's keys.
    mutating func beginCollecting(forTransactionOf call: borrowing Call, _ base: borrowing CoreBase) -> Step?
    {
        guard !journaling.isCollecting, !effects.isInTransaction else { return nil }
        var list = borrowKeys()
        defer { giveBack(&list) }
        let key = listLockKeys(of: call, to: &list, base) ? list.first : nil
        guard let holder = locks.holder(of: key) else { return nil }
        beginCollecting(for: holder.part(of: base.id), base)
        return holder
    }

    typealias Removal = (database: DatabaseIndex, key: [UInt8], field: [UInt8]?)

    mutating func takeRemovals() -> [Removal] {
        var removals: [Removal] = []
        shard.takeRemovals {
            removals.append(($0, $1.copied(), nil))
        } fields: {
            removals.append(($0, $1.copied(), $2.copied()))
        }
        return removals
    }

    /// A slice of active expiry while keys are held or marked. The DEL of a held key goes into its holder's block.
    mutating func expireBesideLocks(at time: UnixMillis, atMost count: Int, _ base: borrowing CoreBase) -> Int
    {
        effects.noteRemovals(of: &shard, at: base.now)
        let reclaimed = shard.expire(at: time, atMost: count)
        for (database, key, field) in takeRemovals() where !addToBlock((database, key, field), base) {
            let holder = locks.holder(of: Locks.Key(hash: shard.hash(key.span.raw).rawValue))
            if let holder, !holder.part(of: base.id).audience.isEmpty {
                journaling.spare.remove(key, field: field, in: database, at: base.now)
                moveSpare(to: holder, base)
            } else {
                effects.remove(key, field: field, in: database, at: base.now)
            }
        }
        return reclaimed
    }

}
