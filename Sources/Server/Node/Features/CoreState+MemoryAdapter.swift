import Hooks
import Reactor

extension CoreState {
    var isMemoryInUse: Bool { true }

    mutating func runMemoryFeature() {
        if tuning.maxMemory > 0 {
            followMemory()
            // What is being loaded was within its limit once; as in Redis it comes in whole, and goes afterwards.
            // And where clients are paused, nothing changes.
            if !conditions.contains(.loading), !pause.isTimed { relieveMemory() }
        }
        compactIfDue()
        showMemory()
    }

    mutating func memoryFeatureDeadline() -> Instant? {
        if mustEvict { return .past }
        var deadline = Instant?.none
        if mayEvict, let deal = eviction.nextDeal { deadline = max(deal, instant.advanced(byMillis: 1)) }
        if compaction.effort > 0 { deadline = earlier(deadline, compaction.nextSlice) }
        return deadline
    }

    /// Eviction is behind, here or for others. Not where nothing is evicted any more: who has not heard of that yet may still
    /// hand over debts.
    private var mustEvict: Bool {
        guard mayEvict else { return false }
        return eviction.isBehind
            || coreCount > 1
                && panel.evictionDebt.load(ordering: .relaxed) >= debtWorthWaking
    }

    var mayEvict: Bool {
        tuning.maxMemory > 0 && tuning.eviction.policy != .noEviction && !pause.isTimed
    }
}
