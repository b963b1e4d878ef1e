import Bounds

/// When memory is worth compacting, and how hard: the directives of `activedefrag`. Pure.
package struct CompactionPlan: Sendable, Equatable {
    /// `activedefrag`.
    package var isActive: Bool
    /// `active-defrag-ignore-bytes`, of the whole node.
    var ignoredBytes: Int
    /// `active-defrag-threshold-lower` and `-upper`: percent of waste.
    var percentMin: Int
    var percentMax: Int
    /// `active-defrag-cycle-min` and `-max`: percent of the core's time.
    var effortMin: Int
    var effortMax: Int

    package init(
        isActive: Bool = false, ignoredBytes: Int = 10 << 20, percentMin: Int = 10, percentMax: Int = 100,
        effortMin: Int = 1, effortMax: Int = 25
    ) {
        (self.isActive, self.ignoredBytes) = (isActive, ignoredBytes)
        (self.percentMin, self.percentMax) = (percentMin, percentMax)
        (self.effortMin, self.effortMax) = (effortMin, effortMax)
    }

    /// Waste as far as moving blocks could win it back.
    struct Waste {
        /// Of all shards, if each has as much as this one.
        var bytes = 0
        /// Of this shard's blocks.
        var percent = 0
        /// `maxmemory` is set.
        var hasLimit = false
        /// The node's pages take more than `maxmemory`, or the core's address space is nearly used up.
        var isOverLimit = false
    }

    /// Waste below which not even a full node is compacted.
    private static var pressedPercentMin: Int { Bound.fixed(2, .scale) }

    /// The percent of a core's time to spend; 0: nothing to do. By the waste between the thresholds; and whatever
    /// `activedefrag` says, all of it where the pages take more than `maxmemory`.
    /// Under `maxmemory` a shard that is more waste than data is compacted too.
    func effort(for waste: Waste) -> Int {
        if waste.isOverLimit, waste.percent >= Self.pressedPercentMin { return max(effortMin, effortMax) }
        guard isActive || waste.hasLimit && waste.percent >= 100, waste.bytes >= ignoredBytes,
            waste.percent >= percentMin
        else { return 0 }
        guard percentMax > percentMin, effortMax > effortMin else { return effortMax }
        let share = min(waste.percent, percentMax) - percentMin
        return effortMin + (effortMax - effortMin) * share / (percentMax - percentMin)
    }
}
