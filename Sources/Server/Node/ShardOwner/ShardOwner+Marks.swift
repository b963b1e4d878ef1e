import Commands
import Hooks
import Journal

// Which requests of a batch join its `WaveBlock`. The reply to such a request waits until the block is in the journal.
//
// 1. A write joins if its origin has made the block. Any request joins if it meets a mark, and makes a block if the batch has none.
// 2. A write that joins marks all its keys, also those that it only reads.
// 3. A request that is set aside stays in the block, and so does a script until it ends.
// 4. Steps wait for marks. The DEL of a marked key that expires or is evicted goes into its block.
extension ShardOwner {
    /// Returns false if none of its requests can join a block. Those of a transaction that holds its keys never do.
    @inline(__always)
    mutating func beginServing(_ batch: HopBatch, hasWaited: Bool) -> Bool {
        guard batch.block != nil || !locks.marks.isEmpty, batch.timeOfHolders == nil else { return false }
        blocks.batch = .init(
            block: batch.block, takesAllWrites: batch.block != nil, hasWaited: hasWaited, origin: batch.origin
        )
        if let block = batch.block { locks.marks.select(block) }
        return true
    }

    mutating func endServing(_ batch: HopBatch, _ base: borrowing CoreBase) {
        leaveBlock(base)
        batch.block = exchange(&blocks.batch, with: .init()).block
        if let block = batch.block { noteServed(block) }
    }

    /// This core has done one of the things that a block awaits.
    mutating func noteServed(_ block: WaveBlock) {
        block.address(to: journaling.audience)
        blocks.served.append(block)
    }

    /// The block of the batch awaits one more request or script, which ends with `endStay`.
    mutating func beginStay() -> WaveBlock? {
        blocks.batch.block?.awaitOneMore()
        if blocks.batch.block != nil { blocks.unservedCount += 1 }
        return blocks.batch.block
    }

    mutating func endStay(in block: WaveBlock?) {
        guard let block else { return }
        blocks.unservedCount -= 1
        noteServed(block)
    }

    // MARK: Requests

    /// Before a request runs. Returns false if `endRead` may have to follow.
    @inline(__always)
    mutating func joinBlock(at index: Int, _ body: inout HopBatch.Body, _ base: borrowing CoreBase) -> Bool {
        let (key, profile) = (
            LockKey(hash: body.requests[index].hash.rawValue),
            base.commands.profile(of: body.requests[index].command)
        )
        let isWrite = body.requests[index].writes || profile.flags.contains(.write)
        guard blocks.batch.takesAllWrites, case .firstKey = profile.route else {
            return joinBlock(at: index, isWrite: isWrite, &body, base)
        }
        enterBlock(base)
        if isWrite { locks.mark(key) }
        if isWrite || locks.marks.read(key) || body.requests[index].asker.client == blocks.batch.client {
            holdReply(at: index, &body)
        }
        return isWrite
    }

    @inline(never)
    private mutating func joinBlock(
        at index: Int, isWrite: Bool, _ body: inout HopBatch.Body, _ base: borrowing CoreBase
    ) -> Bool {
        let request = body.requests[index]
        // A watch shows nothing, and a script joins when it begins.
        guard request.attachment == nil || request.command == .exec else {
            leaveBlock(base)
            return true
        }
        var keys = borrowKeys()
        defer { giveBack(&keys) }
        let isListed = listLockKeys(of: body.group(at: index), in: body, WatchList(), to: &keys, base)
        precondition(isListed || !isWrite || base.coreCount == 1, "a write to a whole shard is a step")
        guard
            isWrite && blocks.batch.takesAllWrites || locks.marks.contains(anyOf: isListed ? keys : nil)
                || blocks.batch.client != nil && request.asker.client == blocks.batch.client
        else {
            if isWrite { leaveBlock(base) }
            return isWrite
        }
        makeBlock(base)
        enterBlock(base)
        if !isListed { locks.marks.readAll() }
        for key in keys { if isWrite { locks.mark(key) } else { locks.marks.read(key) } }
        holdReply(at: index, &body)
        return isWrite
    }

    /// A connection's later replies could not leave before this one anyway.
    @inline(__always)
    private mutating func holdReply(at index: Int, _ body: inout HopBatch.Body) {
        (body.requests[index].isHeld, blocks.batch.client) = (true, body.requests[index].asker.client)
    }

    /// A read has found keys expired, or has changed a key as PFCOUNT does.
    @inline(never)
    mutating func endRead(
        at index: Int, _ body: inout HopBatch.Body, hasRecords: Bool, _ base: borrowing CoreBase
    ) {
        if hasRecords {
            var keys = borrowKeys()
            _ = listLockKeys(of: body.group(at: index), in: body, WatchList(), to: &keys, base)
            for key in keys { locks.mark(key) }
            giveBack(&keys)
            holdReply(at: index, &body)
        }
        let removals = takeRemovals()
        leaveBlock(base)
        record(removals, base)
    }

    /// Follows all that may expire or evict keys, before any command runs.
    @inline(__always)
    mutating func recordRemovals(_ base: borrowing CoreBase) {
        if shard.hasRemovals, !locks.marks.isEmpty { record(takeRemovals(), base) }
    }

    private mutating func record(_ removals: [Removal], _ base: borrowing CoreBase) {
        for removal in removals where !addToBlock(removal, base) {
            effects.remove(removal.key, field: removal.field, in: removal.database, at: base.now)
        }
    }

    /// False unless the key is marked by a block that is still open.
    func addToBlock(_ removal: Removal, _ base: borrowing CoreBase) -> Bool {
        guard let block = locks.marks.block(of: LockKey(hash: shard.hash(removal.key.span.raw).rawValue))
        else {
            return false
        }
        var log = EffectLog.blockPart()
        log.remove(removal.key, field: removal.field, in: removal.database, at: base.now)
        return block.add(log, from: sourceOfRecords([], base))
    }

    /// Gives the batch a block if it has none.
    mutating func makeBlock(_ base: borrowing CoreBase) {
        guard blocks.batch.block == nil else { return }
        let origin = blocks.batch.origin
        let block = WaveBlock(of: origin == base.id ? [origin] : [origin, base.id], awaiting: 1)
        blocks.batch.block = block
        locks.marks.select(block)
    }

    /// Until `leaveBlock`, records are collected for the block of the batch.
    @inline(__always)
    private mutating func enterBlock(_ base: borrowing CoreBase) {
        guard effects.isOn, !blocks.batch.isCollecting else { return }
        swapCollector(base)
        blocks.batch.isCollecting = true
    }

    mutating func leaveBlock(_ base: borrowing CoreBase) {
        guard blocks.batch.isCollecting, let block = blocks.batch.block else { return }
        blocks.batch.isCollecting = false
        endCollecting(for: block, base)
    }

    mutating func endCollecting(for block: WaveBlock, _ base: borrowing CoreBase) {
        guard journaling.isCollecting else { return }
        swapCollector(base)
        if journaling.spare.count > 0 {
            if ordersRecords { blocks.endRecords(in: journaling.spare) }
            let pieces = blocks.takePieces()
            block.add(journaling.spare, from: sourceOfRecords(pieces, base))
        }
        journaling.spare.removeAll()
    }

    /// A replica's subscribers hear of the writes in the order of their records.
    @inline(__always) private var ordersRecords: Bool { journaling.audience.contains(.replicas) }

    /// Before a request of a batch, or a command of a transaction's share.
    @inline(__always)
    mutating func beginRecords(of request: UInt16) {
        guard ordersRecords else { return }
        if blocks.batch.isCollecting { blocks.endRecords(in: effects) }
        blocks.request = request
    }

    func sourceOfRecords(_ pieces: [JournalBlock.Piece], _ base: borrowing CoreBase)
        -> JournalBlock.Source?
    {
        ordersRecords ? JournalBlock.Source(core: base.id.index, pieces: pieces) : nil
    }

    // MARK: Scripts and blocked clients

    mutating func mark(_ keys: [LockKey], in block: WaveBlock) {
        locks.marks.select(block)
        for key in keys { locks.mark(key) }
    }

    /// Whether a blocked client may change these keys now. It has no place in their queues, so it could break the order in which
    /// blocks mark a key: it must not pass anything that is queued, nor make a request that has waited follow a later block.
    func mayServeWaiter(of keys: [LockKey]) -> Bool {
        guard locks.marks.contains(anyOf: keys) else { return true }
        return keys.allSatisfy { key in
            guard let mark = locks.marks.block(of: key) else { return !locks.mustQueue(key) }
            return mark === blocks.batch.block || !locks.mustQueue(key) && !blocks.batch.hasWaited
        }
    }

    /// Begins to collect for the block that a blocked client's command joins; nil if it meets no mark. `noteServed` has to follow.
    mutating func joinBlock(forWaiterOf keys: [LockKey], _ base: borrowing CoreBase) -> WaveBlock? {
        guard locks.marks.contains(anyOf: keys) else { return nil }
        blocks.batch.block?.awaitOneMore()
        let block = blocks.batch.block ?? WaveBlock(of: [base.id], awaiting: 1)
        mark(keys, in: block)
        if effects.isOn { swapCollector(base) }
        return block
    }

    // MARK: Steps

    /// Puts the requests that may run now into the order of their arrival, and the steps behind them. Otherwise a client that one
    /// of them wakes could mark a key ahead of an earlier request.
    func inOrderOfArrival(_ grants: [Locks.Grant]) -> [Locks.Grant] {
        guard grants.count > 1, !locks.marks.isEmpty || blocks.unservedCount > 0 else { return grants }
        func arrival(_ grant: Locks.Grant) -> UInt64 {
            if case .request(let batch) = grant { batch.arrival } else { .max }
        }
        return grants.sorted { arrival($0) < arrival($1) }
    }

    /// Whether a step that has its keys must wait until their writes are in the journal. If so it is kept in `blocks.steps`.
    mutating func awaitsMarks(_ step: Step, _ base: borrowing CoreBase) -> Bool {
        guard !locks.marks.isEmpty, step.work.heldLocks?.block == nil,
            let place = step.part(of: base.id).place,
            locks.marks.contains(anyOf: locks.keys(of: place))
        else { return false }
        locks.setUnused(true, place)
        blocks.steps.append(step)
        return true
    }
}
