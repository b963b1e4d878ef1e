/// Every size that follows from a memory limit, in the order in which a filling node meets them. Pure.
///
/// The limit is `maxmemory` or a key group's `max`, and in the last section a shard's address space. Sizes are in bytes.
@usableFromInline @frozen package struct Thresholds {
    @usableFromInline package let limit: Int
    /// The cores that share the limit.
    @usableFromInline let cores: Int

    @inlinable package init(_ limit: Int, cores: Int = 1) { (self.limit, self.cores) = (limit, cores) }

    // MARK: At any time

    /// One core's tables beside the data, which must not displace the keys. A lease takes 128 bytes, and a tag 64 in each of two generations.
    package var trackedKeys: Int { max(64 << 10, limit / cores / 16) }
    package var leaseCount: Int { max(512, limit / cores / 2048) }
    package var implicitLeaseCount: Int { limit / cores / 8192 }
    package var fencedTagCount: Int { max(256, limit / cores / 8192) }
    package var tombstones: Int { limit / cores / 16 }
    /// Every core holds the read copies of every other.
    package var readCopies: Int { limit / 32 / (cores * cores) }
    package var dictionaries: Int { max(1 << 20, limit / 16) }
    /// A core's free pages, and its unused messages. They are resident, but do not count as used.
    @inlinable package var spare: Int { max(64 << 10, limit / 64 / cores) }
    /// What a core may store before it looks at the other cores again. Without that each would take the same free room.
    @inlinable package var growthStep: Int { min(1 << 20, max(256, limit / 64 / cores)) }
    /// What a core may load before compression has its turn.
    package var loadStep: Int { max(1, limit / 64 / cores) }
    /// What all cores together keep out of the shared total, so that its cache line is rarely written.
    @inlinable package var unpublished: Int { limit / 1024 }
    /// A smaller value fits into a key group whatever its block is rounded to.
    package var surelyFittingValue: Int { limit / 4 * 3 - 512 }

    /// The largest value that an otherwise empty node holds, in a block of its size and beside tables and clients. Smaller limits
    /// still let 1 MiB in. A larger value is refused, or it would cost every other key and then go itself.
    package var largestValue: Int {
        let room = limit - limit / 64
        guard room > 2 << 20 else { return max(limit, 1 << 20) }
        // The largest block that is no larger than the room, less the longest header and a short key.
        let eighth = 1 << (Int.bitWidth - 4 - room.leadingZeroBitCount)
        return room / eighth * eighth - 512
    }

    // MARK: Compression, which comes before eviction

    /// Percents of the limit.
    package enum Percent {
        /// Below it a value that becomes plain is not soon compressed again.
        package static var roomy: Int { 70 }
        /// All values are compressed from `pressed` on, until `relieved`. Each onset costs a sweep, so they lie apart.
        package static var relieved: Int { 80 }
        package static var pressed: Int { 85 }
        /// Tombstones go early, `MEMORY DOCTOR` warns, and a key group unpacks only its hottest values.
        package static var tight: Int { 90 }
        /// Hot values become plain up to here without causing eviction.
        package static var plain: Int { 94 }
        /// A node that had nothing to evict counts as full down to here, so that it does not change its mind with every write.
        package static var stillFull: Int { 97 }
        /// A replica follows its primary's eviction, so it is often a little above. From here its stream waits for compression.
        package static var replicaWaits: Int { 103 }
        /// On a replica, hot values become plain up to here.
        package static var plainOnReplica: Int { 110 }
    }

    @inlinable package func bytes(atPercent percent: Int) -> Int { limit / 100 * percent }

    // MARK: Eviction ahead of the limit

    /// Where eviction begins, so that a write rarely has to wait for it.
    @inlinable package var evictionStart: Int { limit - limit / 20 }
    /// Pages beyond this are compacted at full effort. The 2 MiB are for partly filled slabs.
    @inlinable package var compactionStart: Int { limit - limit / 64 + (2 << 20) }
    /// A turn that stores more has keys evicted only down to the limit, since the next victim could be the new value itself.
    @inlinable package var hugeGrowth: Int { limit / 2 }
    /// The most debt that is dealt to a core at a time. Each core holds back less than that.
    @inlinable package var portion: Int { max(1, min(16 << 10, limit / 256 / cores)) }
    /// The debt for which a sleeping core is woken.
    @inlinable package var debtWorthWaking: Int { max(1, min(64 << 10, limit / 128 / cores)) }
    /// Keys go whole, so a core may free this much more than it owes. A write never evicts a larger key than this or itself, or
    /// large keys would go sooner on the cores that get the most writes.
    @inlinable package var overpayment: Int { limit / 256 }
    /// The most that is remembered of such payments, and that one huge key counts for in a core's mean.
    @inlinable package var credit: Int { limit / 64 }
    /// That mean covers about the last so many bytes of victims.
    @inlinable package var recentVictims: Int { limit / 16 }
    /// A busy node rests a hundredth below the limit, so this much may count twice while a script copies it.
    package var headroom: Int { limit / 128 }

    // MARK: Above the limit

    /// What writes may have added above the limit before the next ones wait. It also bounds the results that a connection has on their
    /// way between cores, and what a reserved group owes for its own writes.
    @inlinable package var lag: Int { limit / 64 }
    /// How far writes that were under way can exceed a limit. A slot that brings so much is still let in.
    package var usualExcess: Int { limit / 32 }
    /// Writes that cannot wait have added this much: each core now evicts its own keys to keep its size.
    @inlinable package var overrun: Int { limit / 16 }
    /// Such a write is refused if its core has grown by this much all the same.
    package var overgrowth: Int { limit / 16 }
    /// The same for a result from another core. Those that queue behind it lock the keys that could go.
    package var overgrowthByResults: Int { limit / 4 }
    /// Without keys to evict, such a write is refused at this excess.
    package var excessWithoutEviction: Int { limit / 8 }

    /// With more pages resident, free ones go back in long slices.
    package var residentMax: Int { limit + limit / 16 }
    /// A core keeps so much in unused buffers for large requests, beside the limit: at least what two values of 2 MiB need.
    package var unusedBuffers: Int { max(limit / 16 / cores, min(limit / 12, 5 << 20)) }

    // MARK: A shard's address space

    /// Below this a shard no longer counts as full.
    package var nearlyEmptyShard: Int { limit / 4 }
    /// Refused writes have keys evicted down to here. Gaps of several slabs are rare until then.
    package var halfShard: Int { limit / 2 }
    /// Health reports a shard that holds more. Eviction keeps it there at most, once its gaps have been too short for new values.
    package var wellFilledShard: Int { limit / 4 * 3 }
    /// Eviction keeps any shard here.
    package var fullShard: Int { limit / 8 * 7 }
    /// How far eviction takes a shard below the level at which it has refused a write.
    package var marginAfterRefusal: Int { limit / 16 }
    /// With less room, a write of several keys asks first.
    package var safeRoom: Int { max(limit / 8, 4 << 20) }
    /// With less room, the shard is compacted.
    package var tightRoom: Int { limit / 32 }
    /// How far a value that replaces one of its size, and a write that must not stop halfway, may go beyond the limit.
    package var reserveForOverwrites: Int { limit / 32 }
    package var reserveForWholeWrites: Int { limit / 16 }
}
