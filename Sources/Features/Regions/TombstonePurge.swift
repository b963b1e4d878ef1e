import Keyspace
import Commands
import Wire

/// One core's walk over its stamp tables, which removes old tombstones. Lives on that core.
///
/// Tombstones cannot be evicted, so they have a share of `maxmemory`. Each pass measures their memory by age, and the next removes
/// the oldest beyond a 16th. The walk speeds up with the tables' growth, so that two passes add about another 16th at most.
struct TombstonePurge {
    /// Fields or slots that a tick visits when nothing is written, and while tombstones are above their share.
    private static var visitsWhenIdle: Int { 64 }
    private static var visitsWhenOver: Int { 2048 }
    /// A field takes about 100 bytes of the shard, so the tables grow by a 25th of the shard in a pass.
    private static var grownBytesPerVisit: Int { 4 }
    /// Growth that does not wait for the next tick.
    private static var grownBytesMax: Int { 4 << 10 }

    private(set) var database = 0
    private(set) var slot = 0
    private(set) var cursor: UInt64 = 0
    /// What this pass has kept.
    var ages = TombstoneAges(at: 0)
    /// Tombstones written before this time exceed the share; in Unix milliseconds.
    private(set) var shareHorizon: Int64?
    /// About the memory of the tombstones that the last pass has kept. They take twice their fields' bytes.
    private(set) var keptBytes = 0
    private var stampCount = 0
    private var grownBytes = 0

    func isBehind(_ writer: RegionWriter) -> Bool { writer.grownBytes - grownBytes > Self.grownBytesMax }

    /// How many fields and slots to visit for what has been written since the last call.
    mutating func takeBudget(_ writer: RegionWriter, hasShare: Bool, isTick: Bool) -> Int {
        defer { (stampCount, grownBytes) = (writer.stampCount, writer.grownBytes) }
        let usual = min(Self.visitsWhenOver, Self.visitsWhenIdle + 2 * (writer.stampCount - stampCount))
        guard hasShare else { return usual }
        return (writer.grownBytes - grownBytes) / Self.grownBytesPerVisit
            + (isTick && shareHorizon != nil ? Self.visitsWhenOver : usual)
    }

    /// Goes on at `cursor` in this table, or with 0 in the next. Returns whether that ends the pass.
    mutating func advance(to cursor: UInt64, skipsDatabase: Bool, databaseCount: Int) -> Bool {
        self.cursor = cursor
        if cursor == 0 { slot += 1 }
        guard skipsDatabase || slot >= Slot.count else { return false }
        (database, slot) = ((database + 1) % databaseCount, 0)
        return database == 0
    }

    /// - Parameter memoryLimit: this core's part of `maxmemory`; 0 without a limit.
    mutating func beginPass(memoryLimit: Int, at now: Int64) {
        keptBytes = 2 * ages.byteCount
        shareHorizon =
            memoryLimit > 0 ? ages.horizon(keeping: Thresholds(memoryLimit).tombstones, now: now) : nil
        ages = TombstoneAges(at: now)
    }
}
