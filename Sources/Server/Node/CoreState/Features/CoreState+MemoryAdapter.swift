import Keyspace
import MemoryBudget
import Reactor

extension CoreState {
    mutating func runMemoryFeature() {
        let pace = own.evictFromGroups(mode, base)
        if pace != nil, own.pressure(base).isEvicting, own.memory.needsClientCount(at: base.instant) {
            countClientBytes()
        }
        own.evictAndCompact(at: pace, &base)
    }

    /// Makes room before a connection dispatches a write of so many bytes: reclaims what has expired, compresses, evicts, and only then
    /// refuses. A client's write evicts rather than wait for compression.
    /// - Parameters:
    ///   - isCopy: the data has fitted on another node, so it waits.
    ///   - bytesToFit: the write runs only if so many more bytes are below `maxmemory`. Nothing is evicted for them.
    @inline(never)
    package mutating func makeRoom(
        for bytes: Int, in scope: KeyScope = .all, isCopy: Bool = false, bytesToFit: Int = 0,
        marks: inout WaitingWrites.Marks
    ) -> Room {
        guard own.isOverLimit(of: scope, with: bytesToFit, base) else { return .made }
        // The keys that go are no keys of the step that runs, so their DELs must not wait in its block.
        let isCollecting = own.journaling.isCollecting
        if isCollecting { own.swapCollector(base) }
        defer { if isCollecting { own.swapCollector(base) } }
        let hasMoreExpired = own.reclaimExpired(base)
        if let room = own.roomWithoutEviction(
            in: scope, isCopy: isCopy, bytesToFit: bytesToFit, hasMoreExpired: hasMoreExpired, mode, &base)
        {
            return room
        }
        if scope == .all, own.memory.needsClientCount(at: base.instant) { countClientBytes() }
        return own.evictForWrite(of: bytes, in: scope, marks: &marks, hasMoreExpired: hasMoreExpired, &base)
    }

    /// On the owner, right before a write runs: whether a limit lets it. It never waits, and evicts nothing for a plain write.
    @inline(never)
    mutating func hasRoom(for growth: WriteGrowth, in scope: KeyScope) -> Bool {
        guard own.isOverLimit(of: scope, with: 0, base) else { return true }
        let canEvict = !mode.isImporting && own.memory.hasKeysToEvict(in: scope, with: own.shard)
        if canEvict, growth == .asSent { return true }
        let isCollecting = own.journaling.isCollecting
        if isCollecting { own.swapCollector(base) }
        defer {
            if isCollecting { own.swapCollector(base) }
            own.performMemoryActions(&base)
            base.followTime(to: Cycles.now())
        }
        let hasMoreExpired = own.reclaimExpired(base)
        if scope == .all, own.memory.needsClientCount(at: base.instant) { countClientBytes() }
        return own.keepLimit(for: growth, in: scope, hasMoreExpired: hasMoreExpired, mode, base)
    }
}
