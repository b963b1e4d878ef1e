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
        followFlight()
    }

    /// Asks the limits that a write is under, one after the other, until one does not let it go.
    mutating func askLimits(for write: PendingWrite, marks: inout WaitingWrites.Marks) -> Admission {
        if let limit = write.tooSmallLimit,
            WriteVerdict(for: write, at: .hopeless, under: base.tuning.eviction.policy, with: Relief())
                == .refuse
        {
            return .lacksMemory(MemoryRefusal(by: limit, isHopeless: true))
        }
        for place in 0...write.groups.count {
            let limit = place < write.groups.count ? KeyScope.group(write.groups[place]) : .all
            switch askLimit(limit, for: write, marks: &marks) {
            case .go: continue
            case .wait: return .later()
            case .refuse: return .lacksMemory(MemoryRefusal(by: limit))
            }
        }
        return .admitted
    }

    /// Asks one limit: reclaims what has expired, compresses, evicts, and only then refuses.
    @inline(never)
    mutating func askLimit(
        _ scope: KeyScope, for write: PendingWrite, marks: inout WaitingWrites.Marks
    ) -> WriteVerdict {
        guard own.isOverLimit(of: scope, base) else { return .go }
        // Nothing is freed for it, and a full cache has many.
        if write.kind == .asSent, !mode.isImporting,
            own.memory.verdict(for: .asSent, above: scope, on: own.shard) == .go
        {
            return .go
        }
        // The keys that go are no keys of the step that runs, so their DELs must not wait in its block.
        own.leaveBlock(base)
        let isCollecting = own.journaling.isCollecting
        if isCollecting { own.swapCollector(base) }
        defer { if isCollecting { own.swapCollector(base) } }
        var write = write
        (write.hasExpiredKeys, write.keepsKeys) = (
            own.reclaimExpired(base), write.keepsKeys || mode.isImporting
        )
        if scope == .all, own.memory.needsClientCount(at: base.instant) { countClientBytes() }
        return own.admit(write, in: scope, marks: &marks, &base)
    }
}
