import CacheTables

/// How large one core's tables beside the data may grow. Under `maxmemory` each has a share of it, so that none displaces the keys.
struct TableShares {
    /// One core's part of `maxmemory`.
    private let bytes: Int

    /// - Parameter maxMemory: 0 for no limit.
    init(maxMemory: Int, coreCount: Int) { bytes = maxMemory > 0 ? maxMemory / coreCount : .max }

    /// A 16th.
    var trackingBytes: Int { max(64 << 10, bytes / 16) }
    /// A 16th, at 128 bytes each.
    var leases: Int { max(512, bytes >> 11) }
    /// The leases of plain reads; with their history about a 32nd.
    var implicitLeases: Int { bytes >> 13 }
    /// A 64th, for two generations at 64 bytes each.
    var fencedTags: Int { min(TagFence.namesMax, max(256, bytes >> 13)) }
}
